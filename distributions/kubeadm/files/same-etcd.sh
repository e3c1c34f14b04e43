# Whether this kubeadm would write the manifest that etcd has. A member that has data ignores the flags for its first start.
folder=$(mktemp -d) || exit
trap 'rm -rf "$folder"' EXIT
KUBEADM_INIT_DRYRUN_DIR=$folder kubeadm init phase etcd local --config @CONFIG@ --dry-run >/dev/null 2>&1 || exit
in_effect() { grep -vE '^ *(- --initial-cluster(-state)?=|sloth\.dev/restarted:)' "$1"; }
wanted=$(in_effect "$folder/etcd.yaml") && [ "$wanted" = "$(in_effect @MANIFEST@)" ]
