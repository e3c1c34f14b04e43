# shellcheck shell=sh
# Waits until the kubelet has written the pods' tokens again, and prints the pods that keep an old one.
# Those do not fail the step: a pod that hangs while it ends must not keep a leaked key valid.
list_stale() {
  for token in @PODS@/*/volumes/kubernetes.io~projected/kube-api-access-*/token; do
    find -L "$token" -type f ! -newer @SINCE@ 2>/dev/null
  done
}
for _ in $(seq @SECONDS@); do
  [ -n "$(list_stale)" ] || exit 0
  sleep 1
done
list_stale | while read -r token; do
  uid=$(basename "${token%/volumes/*}")
  # The folder of a pod's logs is NAMESPACE_NAME_UID.
  for logs in @LOGS@/*_"$uid"; do
    [ ! -d "$logs" ] || basename "${logs%_*}" | tr _ /
  done
done
