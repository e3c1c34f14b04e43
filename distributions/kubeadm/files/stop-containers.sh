# shellcheck shell=sh
# Ends the kubelet and all pods without containerd's help. A database that kept running would get a second writer.
systemctl stop kubelet @UNIT@ || exit
shims=$(pgrep -d, --ns 1 --nslist pid -f '^@PROGRAMS@/containerd-shim-runc-v2 -namespace k8s.io ')
if [ -n "$shims" ]; then
  spaces=$(pgrep -P "$shims" | xargs -rn1 ip netns identify | sort -u)
  pkill -TERM -P "$shims"
  for _ in $(seq 30); do pgrep -P "$shims" >/dev/null && sleep 1; done
  pkill -KILL -P "$shims"
  echo "$shims" | tr , ' ' | xargs kill -KILL
  for name in $spaces; do ip netns delete "$name"; done
fi
systemctl stop kubepods.slice 2>/dev/null
unmount_pods @STATE@ @ROOT@ || exit
rm -rf /run/containerd/runc/k8s.io @STATE@/io.containerd.*
