# Whether Kubernetes shows the static pods that the kubelet has now, and not the ones that they replace.
# Not through the API server: it refuses a kubelet whose serving certificate has expired, which an upgrade renews only at its end.
client=/etc/kubernetes/pki/apiserver-kubelet-client
has=$(curl -sSkf -m 10 --noproxy '*' --cert $client.crt --key $client.key https://127.0.0.1:10250/pods) || exit
shown=$(kubectl get pods -n kube-system @NAMES@ @QUICK@ \
  -o jsonpath='{range .items[*]}{.metadata.name}={.metadata.annotations.kubernetes\.io/config\.hash} {end}') || exit
for pod in $shown; do
  case $has in
    *"\"kubernetes.io/config.hash\":\"${pod#*=}\""*) ;;
    *) # If the API server was away at its first try, the kubelet looks again after 60 to 90 s, or when the mirror pod changes.
      kubectl annotate pod -n kube-system "${pod%=*}" --overwrite "sloth.dev/outdated=$(date +%s)" @QUICK@ >/dev/null 2>&1
      echo "the kubelet has not replaced ${pod%=*} yet" >&2
      exit 1 ;;
  esac
done
[ -n "$shown" ]
