# Installs the packages named in $missing, and nothing that is there already. Notes them where the host has an inventory.
command -v apt-get >/dev/null || { echo 'this host has no apt-get: only Debian and Ubuntu are supported' >&2; exit 1; }
export DEBIAN_FRONTEND=noninteractive NEEDRESTART_SUSPEND=1 # Ubuntu's hook would restart the host's services
# DPkg::Lock::Timeout covers neither the lock of the lists nor that of the archives, which the daily update holds.
apt_get() {
  until said=$(apt-get -q -o Acquire::Retries=3 "$@" 2>&1); do
    case $said in
    *'Could not get lock'*) # said once: output counts as progress
      held=$(printf '%s\n' "$said" | sed -n 's/^E: Could not get lock/waiting for/p')
      [ "$held" = "${last:-}" ] || echo "$held" >&2
      last=$held
      sleep 3 ;;
    *) printf '%s\n' "$said" >&2 && return 100 ;;
    esac
  done
}
# What an interrupted run has begun is finished first.
if [ -e @BEGUN@ ]; then
  missing="$missing $(cat @BEGUN@)"
  dpkg --configure -a >/dev/null
fi
apt_get update # a package source that is broken need not be one of ours
set -- install -y --no-install-recommends --no-remove --no-upgrade $missing
if [ -e @LIST@ ]; then
  apt_get --simulate "$@" || exit
  for name in $(printf '%s\n' "$said" | sed -n 's/^Inst \([^ ]*\) (.*/\1/p'); do
    [ "$(dpkg-query -W -f '${db:Status-Status}' "$name" 2>/dev/null)" = config-files ] && kind=reinstalled || kind=package
    grep -qx "$kind $name" @LIST@ || echo "$kind $name" >>@LIST@
  done
fi
mkdir -p "$(dirname @BEGUN@)" && echo "$missing" >@BEGUN@ && apt_get "$@" || exit
# sloth runs haproxy in a unit of its own.
case " $missing " in *' haproxy '*) systemctl disable -q --now haproxy || exit ;; esac
rm @BEGUN@
