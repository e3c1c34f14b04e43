# Whether Kubernetes shows the static pods that the kubelet has now, and not the ones that they replace.
has=$(kubectl get --raw /api/v1/nodes/@NODE@/proxy/pods @QUICK@) || exit
shown=$(kubectl get pods -n kube-system @NAMES@ @QUICK@ \
  -o jsonpath='{range .items[*]}{.metadata.name}={.metadata.annotations.kubernetes\.io/config\.hash} {end}') || exit
for pod in $shown; do
  case $has in
    *"\"kubernetes.io/config.hash\":\"${pod#*=}\""*) ;;
    *) echo "the kubelet has not replaced ${pod%=*} yet" >&2; exit 1 ;;
  esac
done
[ -n "$shown" ]
