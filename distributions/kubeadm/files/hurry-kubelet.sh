# Runs a command that replaces manifests, and exits as it does. Restarts the kubelet once for each, when the old process is gone.
began=$(mktemp) || exit
trap 'rm -f "$began"' EXIT
(
@COMMAND@
) &
command=$! hurried='' over=''
until [ -n "$over" ]; do
  sleep 0.2
  kill -0 "$command" 2>/dev/null || over=yes
  changed=$(find @MANIFESTS@ -type f -newer "$began" 2>/dev/null)
  for pair in @PROCESSES@; do
    case $hurried in *"$pair"*) continue ;; esac
    case $changed in *"/${pair%=*}.yaml"*) ;; *) continue ;; esac
    pgrep -x "${pair#*=}" >/dev/null
    [ $? = 1 ] || continue
    hurried="$hurried $pair"
    systemctl restart kubelet
  done
done
wait "$command"
