#!/bin/bash
# Lets pods talk to those of neighbours on a trusted network without the tunnel. Usage:
#   sloth-mesh-trusted run      send probes, and keep rules and routes
#   sloth-mesh-trusted clear    wait until the neighbours are back in the tunnel, then undo everything
#   sloth-mesh-trusted state    print `mesh.KEY=VALUE` lines; changes nothing
# The mesh's routes stay. Only marked packets take the LAN, and they are marked only while the neighbour's probes say that ours
# arrive. So whatever fails, this program included, packets take the tunnel.
# A node is known here by the first address of its pod range, which no pod gets. Probes go from one such address to another.
set -u
export LC_ALL=C
ADDRESS='' PODS='' MTU=0 NEIGHBOURS=() # a neighbour is `NAME ADDRESS PODS`
# shellcheck disable=SC1091
[ ! -e @SETTINGS@ ] || . @SETTINGS@
own=${PODS%/*}
table='ip sloth_trusted'
routes=9090 # the number of our routing table
mark=0x20 # a bit that kube-proxy, kube-router, portmap and Tailscale do not use
probe='sloth-probe'
selectors=("fwmark $mark/$mark" "iif $probe")
hello=51821 confirm=51822 # the ports of probes: the second one says that the sender hears the receiver
changed=/run/sloth/trusted.sysctls # the files in /proc/sys that were 0

list_targets() {
  local neighbour
  for neighbour in "${NEIGHBOURS[@]}"; do neighbour=${neighbour##* } && echo "${neighbour%/*}"; done
}

# Runs in a network namespace of its own, so that probes are forwarded and filtered as the packets of a pod are.
send_probes() {
  local target targets size=$((MTU - 28)) both=(address 02:73:6c:6f:74:68 mtu "$MTU") # without ARP, a link sends to its own address
  mapfile -t targets < <(list_targets)
  ip link add eth0 "${both[@]}" type veth peer name $probe "${both[@]}" netns "$PPID" &&
    ip address add "$own/32" dev eth0 && ip link set eth0 arp off up && ip route add default dev eth0 || return
  while sleep 1; do
    for target in "${targets[@]}"; do
      # printf needs no process, but would split a jumbo packet.
      if ((size < 1500)); then printf "%${size}s" ''; else dd if=/dev/zero bs=$size count=1; fi >"/dev/udp/$target/$hello"
    done 2>/dev/null
  done
}

# LINK. Keys are declared by `typeof`: see sloth-mesh-watch.
load_rules() {
  nft -f - <<NFT
table $table {}
delete table $table
table $table {
  set neighbours { typeof ip saddr; elements = { $(list_targets | paste -sd,) } }
  set heard { typeof ip saddr; flags dynamic; timeout 3500ms; size 65535; }
  set direct { typeof ip saddr; flags dynamic; timeout 3500ms; size 65535; }
  chain arrive {
    type filter hook prerouting priority raw;
    # The mark lets it pass a strict rp_filter. Addresses that end in 1 and 255 lead to the node, not to a pod.
    iifname "$1" ip daddr $PODS ip daddr != { ${own%0}1, ${own%0}255 } ip saddr & 255.255.255.0 @neighbours meta mark set mark | $mark accept
    iifname "$probe" ip daddr @heard udp dport $hello udp dport set $confirm
  }
  chain depart {
    type filter hook prerouting priority -80;
    iifname "cni0" ip saddr $PODS ip daddr & 255.255.255.0 @direct ip daddr & 0.0.0.255 > 0.0.0.1 goto choose
  }
  # What leaves with a node's address stays in the tunnel. Whether a call to a Service will, is known only after its first packet.
  chain choose {
    ct status snat accept
    ct status dnat ct direction reply accept
    ct status & (dnat | confirmed) == dnat accept
    meta mark set mark | $mark
  }
  # After the host's firewall has let it through.
  chain leave {
    type filter hook postrouting priority mangle;
    ip daddr $own goto hear
    ip saddr $own oifname != "$1" drop
  }
  chain hear {
    meta mark & $mark == 0 drop
    ip length != $MTU drop
    ip saddr != @neighbours drop
    udp dport $hello update @heard { ip saddr } delete @direct { ip saddr }
    udp dport $confirm update @heard { ip saddr } update @direct { ip saddr }
    drop
  }
}
NFT
}

# LINK: a strict rp_filter stays strict, but looks the way back up with the packet's mark.
admit_marked() {
  local folder=/proc/sys/net/ipv4/conf all here uses_mark
  read -r all <$folder/all/rp_filter && read -r here <"$folder/$1/rp_filter" && read -r uses_mark <"$folder/$1/src_valid_mark" || return
  (((all > here ? all : here) == 1 && uses_mark == 0)) || return 0
  echo "$folder/$1/src_valid_mark" >>$changed && echo 1 >"$folder/$1/src_valid_mark"
}

# LINK: prints commands for ip(8). The kernel refuses a rule that exists, and a neighbour that is behind a router.
# systemd-networkd deletes no routes and rules of the protocol `kernel`.
list_routes() {
  local neighbour selector
  echo "route replace $own dev $probe proto kernel"
  echo "route replace $own dev cni0 proto kernel table $routes" # a firewall may tell by the interface what goes to pods
  for neighbour in "${NEIGHBOURS[@]}"; do
    neighbour=${neighbour#* }
    echo "route replace ${neighbour#* } via ${neighbour% *} dev $1 proto kernel table $routes"
  done
  for selector in "${selectors[@]}"; do echo "rule add priority 5180 $selector lookup $routes protocol kernel"; done
}

# A link that goes down loses its routes, and a reload of the firewall deletes the table.
repair() {
  local link
  read -r _ link _ < <(ip -4 -o address show to "$ADDRESS/32") || return 0
  [[ $(nft "list chain $table arrive" 2>/dev/null) = *"\"$link\""* ]] || load_rules "$link" || return
  admit_marked "$link"
  ip link set $probe up || return
  # Batches end at a link that does not exist, and cni0 comes with the first pod.
  if [ -e /sys/class/net/cni0 ]; then list_routes "$link"; else list_routes "$link" | grep -vw cni0; fi | ip -4 -force -batch - 2>/dev/null
  return 0
}

run() {
  mkdir -p "${changed%/*}"
  unshare --net "$0" send &
  local sender=$!
  while kill -0 $sender && [ ! -e /sys/class/net/$probe ]; do sleep 0.1; done
  while kill -0 $sender && repair; do sleep 2; done
  return 1
}

clear_all() {
  local selector file
  ip link delete $probe
  # Neighbours go on sending here until our last probe has expired.
  ! nft "flush chain $table depart" || { sleep 4 && nft "delete table $table"; }
  for selector in "${selectors[@]}"; do echo "rule delete priority 5180 $selector lookup $routes protocol kernel"; done | ip -4 -force -batch -
  ip -4 route flush table $routes proto kernel
  while read -r file; do echo 0 >"$file"; done <$changed
  rm -f $changed
} 2>/dev/null

# SET: prints its addresses between blanks.
list_set() { echo " $(nft "list set $table $1" 2>/dev/null | grep -oE '([0-9]+\.){3}0' | tr '\n' ' ')"; }

state() {
  local neighbour pods verdict heard direct routed
  if ! systemctl is-active -q sloth-mesh-trusted || ! systemctl is-enabled -q sloth-mesh-trusted; then echo mesh.trusted=stopped
  else echo mesh.trusted=running
  fi
  heard=$(list_set heard) direct=$(list_set direct) routed=$(ip -4 route show table $routes 2>/dev/null)
  for neighbour in "${NEIGHBOURS[@]}"; do
    pods=${neighbour##* }
    if [[ $routed != *"$pods via"* ]]; then verdict=no-route
    elif [[ $direct = *" ${pods%/*} "* ]]; then verdict=direct
    elif [[ $heard = *" ${pods%/*} "* ]]; then verdict=heard
    else verdict=unheard
    fi
    echo "mesh.lan.${neighbour%% *}=$verdict"
  done
}

case ${1-} in
run) run ;;
send) send_probes ;;
clear) clear_all ;;
state) state ;;
*) echo 'usage: sloth-mesh-trusted run | clear | state' >&2; exit 2 ;;
esac
