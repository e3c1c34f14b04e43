# Stops the container of a static pod, which the kubelet then starts again. Fails if the pod must be replaced instead.
# Found by the kubelet's labels, because somebody's workload can have a process of the same name.
label='labels."io.kubernetes'
filter="$label.pod.namespace\"==kube-system,$label.pod.name\"==\"@POD@-@NODE@\",$label.container.name\"==@POD@"
running() { ctr -n k8s.io tasks ls | awk '$3 == "RUNNING" {print $1, $2}'; }
touch -c @MANIFEST@ || exit # the wait that follows takes no process that is older than this file
ids=$(ctr -n k8s.io containers ls -q "$filter") && [ -n "$ids" ] || exit
# shellcheck disable=SC2046
set -- $(running | grep -F "$ids")
[ $# = 2 ] || exit
# The kubelet delays restarts by 0, 10, 20, ... 300 s until a container has run for ten minutes. Its logs are named by their count.
if ! [ "$(ps -o etimes= -p "$2")" -gt 600 ]; then
  for log in @LOGS@/kube-system_@POD@-@NODE@_*/@POD@/*.log; do
    case ${log##*/} in [012].log) ;; *) exit 1 ;; esac
  done
fi
ctr -n k8s.io tasks kill -s SIGTERM "$1" || exit
# One that outlasts the pod's grace period is left to the kubelet, which ends it with its pod.
timeout @GRACE@ tail -s 0.1 --pid="$2" -f /dev/null
