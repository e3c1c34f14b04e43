# What decides whether a host can become a node (new_host.py). Only reads. An empty value means that it could not be read.
if [ -d /run/systemd/system ]; then echo init=systemd; else echo init=other; fi
if [ -e /sys/fs/cgroup/cgroup.controllers ]; then
  controllers=$(cat /sys/fs/cgroup/cgroup.controllers) && echo "cgroups=v2 $controllers" || echo cgroups=
else
  controllers=$(awk '$4 == 1 {printf " %s", $1}' /proc/cgroups) && echo "cgroups=v1$controllers" || echo cgroups=
fi
[ -c /dev/kmsg ] && head -c 0 /dev/kmsg || echo kmsg=missing

module_state() {
  # One that is built in need not appear in /sys/module.
  if [ -d "/sys/module/$1" ] || grep -qw "$1" /proc/filesystems || grep -q "/$1\.ko" "$modules/modules.builtin"; then echo present
  elif [ "$1" = br_netfilter ] && [ -d /proc/sys/net/bridge ]; then echo present
  elif ! command -v modprobe >/dev/null || [ ! -e "$modules/modules.dep" ]; then echo
  elif ! actions=$(modprobe -nv "$1"); then echo missing
  elif grep -qx 1 /proc/sys/kernel/modules_disabled; then echo blocked
  elif echo "$actions" | grep -Eq '^install +[^ ]*(true|false) *$'; then echo blocked
  else echo present
  fi
}
modules=/lib/modules/$(uname -r)
for module in @MODULES@; do echo "module.$module=$(module_state "$module")"; done

for folder in @FOLDERS@; do
  existing=$folder
  while [ ! -e "$existing/" ]; do existing=${existing%/*}; done
  # Of mounts on top of each other, the last one counts.
  mount=$(findmnt -rnb -o FSTYPE,AVAIL,OPTIONS,TARGET -T "$existing/" | tail -n 1)
  printf 'mount.%s=%s\n' "$folder" "$mount"
  case $mount in
  xfs\ *) echo "ftype.$folder=$(xfs_info "${mount##* }" | sed -n 's/.*ftype=\([01]\).*/\1/p')" ;;
  zfs\ *) echo "zfs=$(cat /sys/module/zfs/version)" ;;
  esac
done

if grep -qx Y /sys/module/apparmor/parameters/enabled; then
  [ -e /sbin/apparmor_parser ] || echo apparmor.parser=missing
  ! grep -qx 'wg (enforce)' /sys/kernel/security/apparmor/profiles || echo apparmor.wg=enforce
fi
