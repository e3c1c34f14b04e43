uname -s -r -m | {
  read -r _ kernel arch
  case $arch in x86_64) arch=amd64 ;; aarch64) arch=arm64 ;; esac
  echo "kernel=$kernel"
  echo "arch=$arch"
}
( . /etc/os-release; echo "os=${ID:-unknown} ${VERSION_ID:-}" ) 2>/dev/null || echo os=
echo "hostname=$(hostname)"
echo "user=$(id -u)"
echo "cpus=$(nproc)"
memory=''
while read -r word size _; do
  [ "$word" != MemTotal: ] || { memory=$((size / 1024)); break; }
done </proc/meminfo
echo "memory=$memory"
# The df of uutils has no -m.
echo "disk_free=$(df -Pk /var | awk 'NR == 2 && $4 ~ /^[0-9]+$/ {printf "%.0f", int($4 / 1024)}')"

links=$(ip -4 route show default 2>/dev/null | sed -n 's/.* dev \([^ ]*\).*/\1/p')
number=0
ip -4 -o address show 2>/dev/null | grep -vw sloth-vip | { # the virtual IP is not the host's own
  while read -r _ dev _ address _; do
    address=${address%/*}
    [ "$address" != @ADDRESS@ ] || links="$links $dev"
    case $dev in lo | @INTERFACE@) ;; *) number=$((number + 1)); echo "ip.$number=$address" ;; esac
  done
  [ -n "$links" ] || links=$(ip -6 route show default 2>/dev/null | sed -n 's/.* dev \([^ ]*\).*/\1/p'
    ip -6 -o address show to @ADDRESS@ 2>/dev/null | awk '{print $2}')
  for dev in $links; do
    read -r mtu <"/sys/class/net/$dev/mtu" && echo "link.$dev=$mtu"
  done
}

if [ -d /sys/module/wireguard ] || modprobe -qn wireguard 2>/dev/null; then echo wireguard=kernel
elif [ -c /dev/net/tun ]; then echo wireguard=userspace
else echo wireguard=none
fi
[ ! -x /usr/local/sbin/sloth-mesh ] || /usr/local/sbin/sloth-mesh state
mesh=/etc/wireguard/sloth/sloth-mesh.env
[ -e $mesh ] || mesh=/etc/wireguard/sloth-mesh.env
[ ! -e $mesh ] || sed -n 's/^MTU=/mesh.mtu=/p' $mesh
[ ! -x /usr/local/lib/sloth/guests ] || /usr/local/lib/sloth/guests state
[ ! -x /usr/local/sbin/sloth-mesh-trusted ] || /usr/local/sbin/sloth-mesh-trusted state
[ ! -x /usr/local/sbin/sloth-tailnet ] || /usr/local/sbin/sloth-tailnet state
[ ! -e /usr/local/lib/sloth/virtual-ip ] || sed -n 's/^address=/vip.installed=/p' /usr/local/lib/sloth/virtual-ip
@STAMPS@
seen=$(
@PROBE@
)
printf '%s\n' "$seen"
firewall() { # what one of the host's own does not let in of all that mesh and pods need
  shut=
  if grep -qs '^ENABLED=yes' /etc/ufw/ufw.conf; then
    rules=$(LC_ALL=C ufw status verbose 2>/dev/null) || echo firewall=
    case $rules in *'deny (incoming)'* | *'reject (incoming)'*)
      printf '%s\n' "$rules" | grep -Eq '^@MESH@(/udp)? +ALLOW' || shut=@MESH@/udp
      for dev in @INTERFACE@ cni0; do
        printf '%s\n' "$rules" | grep -q "^Anywhere on $dev  *ALLOW" || shut="$shut $dev"
      done ;;
    esac
    [ -z "$shut" ] || echo firewall.ufw=$shut
  elif command -v firewall-cmd >/dev/null && firewall-cmd -q --state 2>/dev/null; then
    if [ "$(firewall-cmd --get-default-zone)" != trusted ]; then
      firewall-cmd -q --query-port=@MESH@/udp || shut=@MESH@/udp
      for dev in @INTERFACE@ cni0; do firewall-cmd -q --zone=trusted --query-interface=$dev || shut="$shut $dev"; done
    fi
    [ -z "$shut" ] || echo firewall.firewalld=$shut
  fi
}
[ ! -d /run/sloth/early-filter ] || echo early_filter=attached
# Only until the host has the script that limits forwarding, so that the warning does not come with every command.
if ! grep -qs print_pod_limits /usr/local/lib/sloth/pod-network; then
  if iptables -w 2 -S FORWARD 2>/dev/null | grep -Eq '^-(P FORWARD DROP|A FORWARD -j (DROP|REJECT))( |$)'; then echo forwarding=dropped
  elif command -v firewall-cmd >/dev/null && firewall-cmd -q --state 2>/dev/null; then echo forwarding=firewalld
  fi
fi
# The scripts of earlier releases set no limits on a host without a firewall.
if [ -e /usr/local/lib/sloth/pod-network ] && ! grep -q is_forward_closed /usr/local/lib/sloth/pod-network; then
  nft list chain ip sloth_pods forward >/dev/null 2>&1 || echo unfiltered=pods
fi
case $seen in
*kube.state=joined*)
  for script in kernel cloud-filter pod-network; do [ ! -x /usr/local/lib/sloth/$script ] || /usr/local/lib/sloth/$script state; done
  for timer in history metrics; do
    [ ! -e /usr/local/lib/sloth/$timer ] || { systemctl is-active -q sloth-$timer.timer && systemctl is-enabled -q sloth-$timer.timer; } ||
      echo $timer=stopped
  done
  backup=''
  for unit in sloth-backup.timer sloth-backup-volumes.service sloth-backup-wal.timer; do
    [ -e /etc/systemd/system/$unit ] || continue
    systemctl is-active -q $unit && systemctl is-enabled -q $unit && backup=${backup:-active} || backup=stopped
  done
  [ -z "$backup" ] || echo backup=$backup
  # When the first process began, a little early: a container has the uptime of its host.
  read -r up _ </proc/uptime
  echo "booted=$(date -u -d "$((${up%.*} - $(cut -d' ' -f22 /proc/1/stat) / 100 + 1)) seconds ago" +%FT%TZ)" ;;
*) firewall
  (
@NEW_HOST@
  ) 2>/dev/null
  sockets=$(ss -Hltunp 2>/dev/null) || echo ports=
  printf '%s\n' "$sockets" | while read -r proto _ _ _ socket _ who; do
    for port in @PORTS@; do
      [ "$proto:${socket##*:}" = "$port" ] || continue
      [ "$proto" = tcp ] || [ "$(wg show @INTERFACE@ listen-port 2>/dev/null)" != @MESH@ ] || continue
      who=${who#*\"}
      [ -n "$who" ] || [ "$proto" = tcp ] || who="the kernel's WireGuard"
      [ "$proto" = tcp ] || echo udp_port=@MESH@
      echo "port.${port#*:}=${who%%\"*}"
    done
  done ;;
esac
@HOST@
@MORE@
echo "clock=$(date +%s.%N)"
