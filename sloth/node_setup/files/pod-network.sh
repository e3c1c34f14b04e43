#!/bin/sh
# Usage: pod-network up|down|watch|repair|state|scan. Pod traffic that leaves the cluster gets the host's address; pods, services and
# mesh see the pod's own. A host whose FORWARD policy is DROP (Docker, ufw) would eat pod traffic, so it is accepted there by name.
# A reload of the host's firewall deletes these rules and those of Kubernetes: `watch` brings them back, `state` names them.
set -u
pods=@PODS@ services=@SERVICES@
seen=/run/sloth/rules # what other programs have written since the boot
first_pause=120 max_pause=3600 # seconds between restarts for the same loss
@FORWARDING@
is_filter_bypassed() { @BYPASS_TEST@; }
has_firewalld() { case $tables$forward in *'inet firewalld'* | *FORWARD_ZONES* | *FORWARD_POLICIES*) ;; *) false ;; esac; }
# Whether iptables refuses forwarded traffic, by its policy or by a rule for all.
is_forward_closed() { printf '%s\n' "$forward" | grep -Eq '^-(P FORWARD DROP|A FORWARD -j (DROP|REJECT))( |$)'; }
# A FelixConfiguration turns on Calico's eBPF, whatever the spec says. Felix then creates this interface and this map.
has_calico_ebpf() { [ -e /sys/class/net/bpfin.cali ] || ls /sys/fs/bpf/tc/globals/cali_v4_nat_fe* >/dev/null 2>&1; }
@OUTER_DEVICES@
# Keeps other machines away from pods and ClusterIPs, except through published ports. A rule in FORWARD would not do:
# before it, kube-router accepts everything for pods that no NetworkPolicy forbids. `accept` ends only this table's part, so
# policies still apply.
print_limits() {
  cat <<NFT
  chain admit {
    ct state established,related accept
    iifname { "lo", "@INTERFACE@", "tailscale0", "sloth-probe" } accept # both meshes carry traffic while spec.mesh.kind changes
    meta mark & 0x20 != 0 accept # set by sloth-mesh-trusted, or by the host's owner
    @POD_RULES@
  }
  chain forward {
    type filter hook forward priority filter - 1; policy accept;
    jump admit
    ct original ip daddr @SERVICES@ drop
    oifname "@INTERFACE@" ip daddr 240.0.0.0/5 ip daddr != { $pods, @MESH@ } drop # where the aliases of linked Services lead
    oifname "@INTERFACE@" ip saddr @MESH@ drop # FORWARD accepts the mesh's clients by their addresses
$(print_pod_limits)
  }
  chain input {
    type filter hook input priority filter - 1; policy accept;
    ip daddr @SERVICES@ meta l4proto { tcp, udp } th dport 53 goto only_cluster # node-local-dns accepts it in INPUT
    ct status dnat ct original ip daddr @SERVICES@ goto only_cluster # a ClusterIP can lead to the host, as that of the API does
  }
  chain only_cluster { jump admit; drop; }
NFT
}
print_pod_limits() {
  published='ct status dnat accept' # host ports, NodePorts and load balancers
  if is_filter_bypassed; then
    # eBPF translates before every hook of netfilter, so a NodePort looks like a call to one of this node's pods. It sends calls
    # for other nodes' pods there itself (cilium, bpf/lib/nodeport.h), and may leave pods' calls to other hosts unmasqueraded.
    echo "$published; ip saddr $pods drop; oifname != { \"@INTERFACE@\", \"tailscale0\" } accept"
  else
    echo "ip saddr $pods drop; $published"
  fi
  # No rule of sloth's or of a pod network overrules firewalld's table, so its zones decide.
  if is_forward_closed || ! has_firewalld; then echo "ip daddr $pods drop"; fi
}
# LIMITS: the name of an empty chain that tells which limits are loaded.
name_limits() { echo "limits_$(echo "$1" | cksum | cut -d' ' -f1)"; }
has_current_limits() { nft list chain ip sloth_pods "$(name_limits "$(print_limits)")" >/dev/null 2>&1; }
# kube-proxy translates a Service's address only after the host has found a route to it, and a host may lack a default route.
route_services() {
  ! ip -4 route get "${services%/*}" >/dev/null 2>&1 || return 0
  ip -4 -o address show to @ADDRESS@ | { read -r _ dev _ && ip -4 route replace "$services" dev "$dev" src @ADDRESS@ proto 91; }
}
up() {
  route_services
  tables=$(nft list tables) forward=$(iptables -w -S FORWARD 2>/dev/null)
  limits=$(print_limits)
  nft -f - <<NFT || return
table ip sloth_pods {}
delete table ip sloth_pods
table ip sloth_pods {
  chain postrouting {
    type nat hook postrouting priority srcnat; policy accept;
    # kube-proxy has no rule for it yet. Once let out, the connection would stay untranslated; dropped, its next try works.
    ip daddr @SERVICES@ oifname != lo drop
    ip saddr @NODE_PODS@ ip daddr != { @PODS@, @SERVICES@, @MESH@, 224.0.0.0/4 } masquerade
  }
  chain $(name_limits "$limits") {}
$limits
}
NFT
  allow_forwarding "$pods"
}
# Calico has a table of its own or, in mode iptables, a comment on each rule.
has_calico() { case $tables$forward in *'ip calico'* | *'"cali:'*) ;; *) false ;; esac; }
# Sets `lost` to what is missing, and `tables`, `forward` and `ports` to what is there.
look() {
  lost='' tables=$(nft list tables) forward=$(iptables -w -S FORWARD 2>/dev/null)
  ports=$(iptables -w -t nat -S 2>/dev/null | grep -e ' CNI-HOSTPORT-' -e ' CNI-DN-')
  case $tables in *sloth_pods*) ;; *) lost=masquerading ;; esac
  case $tables in @SERVICES_INTACT@) ;; *) [ ! -e $seen.services ] || lost="$lost services" ;; esac
  case $forward in *KUBE-ROUTER-FORWARD*) ;; *) [ ! -e $seen.policies ] || lost="$lost policies" ;; esac
  has_calico || [ ! -e $seen.calico ] || lost="$lost calico"
  has_current_limits && [ -z "$(printf '%s\n' "$forward" | plan_forwarding "$pods")" ] || lost="$lost forwarding"
  case $ports in *'-A PREROUTING'*) ;; *) [ ! -s $seen.ports ] || lost="$lost ports" ;; esac
}
# Restarts kube-proxy or kube-router, which would write their rules again only after up to an hour. Fails if it does not run.
restart() {
  # Calico's Felix would take three minutes. Its container starts it again (calico v3.32.1, node/filesystem/etc/service).
  [ "$1" != felix ] || { pkill --ns 1 --nslist net -xf 'calico-node -felix|calico component felix'; return; }
@RESTART@  pkill --ns 1 --nslist net -x "$1" # its pod uses the host's network, and the kubelet starts it again
}
# Has the program $2 write the rules $1 again. They count as lost until they are back; the pause between attempts doubles.
rewrite() {
  now=$(cut -d. -f1 /proc/uptime) last=0 pause=0
  [ ! -s $seen.$1 ] || read -r last pause <$seen.$1
  [ $((now - last)) -ge $((pause < max_pause ? pause : max_pause)) ] || return 0
  echo "$now $((pause == 0 ? first_pause : pause < max_pause ? pause * 2 : pause))" >$seen.$1
  echo "restarting $2 for the rules of $1"
  # A program that is absent for longer than the kubelet's back-off of five minutes was removed.
  restart "$2" || [ "$pause" -le $first_pause ] || rm $seen.$1
}
# The rules for pods' host ports are written once, when a pod starts. Naming a chain empties it.
restore_ports() { { echo '*nat' && sed 's/^-N \(.*\)/:\1 - [0:0]/' $seen.ports && echo COMMIT; } | iptables-restore -w --noflush; }
# Without Calico's rules, its pods would be open to all. Felix and the kubelet's probes use the host's network, so they still work.
block_calico_pods() {
  nft -f - <<NFT
table ip sloth_no_policies {}
delete table ip sloth_no_policies
table ip sloth_no_policies {
  chain forward {
    type filter hook forward priority filter; policy accept;
    iifname "cali*" ct state new drop
    oifname "cali*" ct state new drop
  }
  chain input {
    type filter hook input priority filter; policy accept;
    iifname "cali*" ct state new drop
  }
}
NFT
}
repair() {
  route_services
@WAKE@  look
  case $lost in
  *calico*) block_calico_pods ;;
  *) case $tables in *sloth_no_policies*) nft delete table ip sloth_no_policies ;; esac ;;
  esac
  [ -z "$lost" ] || [ "$lost" = "${announced:-}" ] || echo "restoring the rules for:" $lost
  announced=$lost restarted=''
  case $lost in *masquerading* | *forwarding*) up || return ;; esac
  case $lost in *services*) rewrite services kube-proxy ;; esac
  case $lost in *policies*) rewrite policies kube-router ;; esac
  case $lost in *services*) ;; *calico*) rewrite calico felix ;; esac # to start, it needs the API's Service
  ! has_calico || : >$seen.calico
  case $tables in *'ip kube-proxy'*) : >$seen.services ;; esac
  case $forward in *KUBE-ROUTER-FORWARD*) : >$seen.policies ;; esac
  case $lost:$ports in *ports:*) restore_ports ;; *'-A PREROUTING'*) printf '%s\n' "$ports" >$seen.ports ;; esac
}
case "$1" in
up) mkdir -p /run/sloth; up ;;
repair) max_pause=$((first_pause * 2)) && repair ;; # somebody waits for it
watch) while :; do repair; sleep 5; done ;;
state) look && [ -z "$lost" ] || echo "drift.rules=${lost# }" ;;
scan) if is_filter_bypassed || has_calico_ebpf; then echo ebpf bypass; fi ;;
down)
  ip -4 route del "$services" proto 91 2>/dev/null
  nft delete table ip sloth_pods 2>/dev/null
  nft delete table ip sloth_no_policies 2>/dev/null
  forget_forwarding "$pods"
  ;;
esac
