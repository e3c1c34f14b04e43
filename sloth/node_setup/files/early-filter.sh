# shellcheck shell=sh disable=SC2034,SC2154 # pod-network reads this file, and they share variables
# Says which interfaces lead out of the cluster, and keeps early-filter.pl on them while eBPF serves Services on a closed host.
cni=@CNI@
list_route_devices() { ip -4 route show "$@" | sed -n 's/.* dev \([^ ]*\).*/\1/p'; }
list_pod_devices() { list_route_devices table all root "$pods" | sort -u; }
# The interfaces of the user's own pod network can have any name, so there only these count: those with the default route or
# with a network card below them (bridge, VLAN, bond), Docker's bridges, and VPNs.
list_outer_devices() {
  {
    list_route_devices default
    for card in /sys/class/net/*/device /sys/class/net/*/lower_*/device /sys/class/net/*/lower_*/lower_*/device \
      /sys/class/net/*/lower_*/lower_*/lower_*/device; do
      [ ! -e "$card" ] || echo "$card"
    done | cut -d/ -f5
    ip -o -d link show | awk -F '[:@] ?' '/\\ +(tun|wireguard|ovpn|ovpn-dco) / { print $2 }'
    ip -o link show type bridge | awk -F ': ' '{ print $2 }' | grep -Ex 'docker0|docker_gwbridge|br-[0-9a-f]{12}'
    [ "$cni" = none ] || ip -o -4 address show | awk '{ print $2 }'
  } | grep -Evx 'lo|@INTERFACE@|tailscale0|sloth-probe|cilium_.*|cali.*|.*\.cali(co)?' | sort -u
}
join_names() { sed '/^$/d; s/.*/"&"/' | paste -sd, -; }
print_all_but_outer() {
  names=$(list_outer_devices | grep -vxF -e "$(list_pod_devices)" | join_names)
  if [ -n "$names" ]; then echo "iifname != { $names } accept"; else echo accept; fi
}
# The filter runs before the owner's rules, so it has to know whom they admit. A rule with any other condition admits nobody.
list_exceptions() {
  list_pod_devices | sed 's|$| 0.0.0.0/0 0.0.0.0/0|'
  {
    iptables -w -t mangle -S | sed -En 's/ -m comment --comment ("[^"]*"|[^ ]*)//
      s/^-A (FORWARD|PREROUTING) /-i + /; s/^-A PRE_[^ ]*_allow //
      s/ -j MARK --set-xmark 0x[0-9a-f]*[2367abef][0-9a-f]\/.*//p'
    ! has_firewalld || nft list table inet firewalld | sed -En 's/"//g; s/iifname/-i/; s/ip saddr/-s/; s/ip daddr/-d/
      s/ meta mark set 0x00000020$//p; s# (goto|jump) filter_FWD_trusted$# -d '"$pods"'#p'
  } 2>/dev/null | awk '{
    of["-i"] = "+"; of["-s"] = of["-d"] = "0.0.0.0/0"
    for (word = 1; word <= NF; word += 2) {
      if ($word != "-i" && !($word ~ /^-[sd]$/ && $(word + 1) ~ /^[0-9.]+(\/[0-9]+)?$/)) next
      of[$word] = $(word + 1)
    }
    if (/-[is] /) print of["-i"], of["-s"], of["-d"]
  }'
}
# A FelixConfiguration turns on Calico's eBPF, whatever the spec says. Felix then creates this interface and this map.
has_calico_ebpf() { [ -e /sys/class/net/bpfin.cali ] || ls /sys/fs/bpf/tc/globals/cali_v4_nat_fe* >/dev/null 2>&1; }
needs_early_filter() { [ -n "$(name_firewall)" ] && { is_filter_bypassed || has_calico_ebpf; }; }
# attach|check|remove. Sets `filter_problems`, and the conditions `if_filtered` and `unless_unfiltered` for nftables.
filter_early() {
  outer='' report='' action=attach
  [ "$1" != check ] || action=check
  [ "$1" = remove ] || ! needs_early_filter || outer=$(list_outer_devices)
  if [ -n "$outer" ] || [ -d /run/sloth/early-filter ]; then
    # shellcheck disable=SC2086
    report=$(list_exceptions | perl @PROGRAM@ $action "$pods" @SERVICES@ $outer) ||
      report=$(echo "$outer" | sed '/./s/$/ early-filter.pl failed/')
  fi
  filter_problems=$(echo "$report" | grep -v '^[^ ]* ok$')
  if_filtered="iifname { $(printf 'lo ok\n%s\n' "$report" | sed -n 's/^\([^ ]*\) ok$/\1/p' | join_names) }" # a set cannot be empty
  names=$(echo "$filter_problems" | cut -d' ' -f1 | join_names)
  unless_unfiltered=${names:+"iifname != { $names }"}
}
# On a bridge, br_netfilter translates before the filter runs: replies and calls to host ports already have a pod's address.
print_bridge_marks() {
  [ -n "$outer" ] || return 0
  bridged="iifname { $(echo "$outer" | join_names) } meta iifkind \"bridge\" ip daddr $pods ip saddr != { $pods, @MESH@ }"
  cat <<NFT
  chain bridged {
    type filter hook prerouting priority dstnat + 10; policy accept;
    $bridged ct direction reply meta mark set meta mark | 0x20
    $bridged ct status dnat ct original ip daddr != @SERVICES@ meta mark set meta mark | 0x20
  }
NFT
}
# Fails, with the reason and a way forward, unless the filter is first on every interface that needs it.
require_early_filter() {
  up || return
  [ -n "$filter_problems" ] || return 0
  echo "$filter_problems" | while read -r name problem; do
    echo "$name: neighbours cannot be kept from the pods: $problem"
    echo "Correct that, or admit everybody on $name: iptables -t mangle -A FORWARD -i $name -j MARK --or-mark 0x20"
  done >&2
  return 1
}
