"""Who reaches a host's pods, with and without a firewall. tests/e2e/long/test_lan.py has kube-router and kube-proxy."""

from dataclasses import replace

import pytest

from sloth.node_setup.pod_network import pod_network_steps
from tests.mesh.firewalls import start_firewalld, unpack_firewalls
from tests.mesh.lab import Lab, install, until

HOST, NEIGHBOUR, BALANCER = "192.168.77.1", "192.168.77.2", "192.168.77.200"
POD, CLUSTER_IP = "10.42.1.2", "10.43.0.20"
PUBLISHED = {HOST, BALANCER}
EVERYTHING = {*PUBLISHED, POD, CLUSTER_IP}
SCRIPT = "/usr/local/lib/sloth/pod-network"
API_SERVICE, EBPF_BALANCER, FAR_POD = "10.43.0.1", "192.168.88.1", "10.42.2.2"
# Not in iptables, which firewalld empties.
KUBE_PROXY = f"""table ip proxy {{ chain in {{ type nat hook prerouting priority dstnat
  ip daddr {{ {HOST}, {BALANCER}, {CLUSTER_IP} }} tcp dport 80 dnat to {POD}
  ip daddr {API_SERVICE} tcp dport 80 dnat to {HOST}:6443; }}; }}
"""
# As a program at tc does: on the interface, and unknown to connection tracking (cilium, bpf/lib/nodeport.h).
EBPF = f"""table netdev ebpf {{
  chain in {{ type filter hook ingress device eth1 priority 0; ip daddr {EBPF_BALANCER} ip daddr set {POD} tcp dport set 81; }}
  chain out {{ type filter hook egress device eth1 priority 0; tcp sport 81 ip saddr set {EBPF_BALANCER} tcp sport set 80; }}
}}
"""


def serve(host, port=80):
    host.start(f"exec socat TCP4-LISTEN:{port},fork,reuseaddr /dev/null")
    until(lambda: host(f"ss -Hltn sport {port}"))


def list_reached(caller, addresses=EVERYTHING, port=80):
    calls = (f"socat -u TCP4:{address}:{port},connect-timeout=2 - 2>/dev/null && echo {address} &" for address in addresses)
    return set(caller(f"{' '.join(calls)} wait").split())


def with_network(cluster, cni, *, kube_proxy):
    network = cluster.spec.network
    network = replace(network, cni=cni, kube_proxy=replace(network.kube_proxy, enabled=kube_proxy))
    return replace(cluster, spec=replace(cluster.spec, network=network))


def start_pod_network(host, cni="mesh", *, kube_proxy=True):
    for step in pod_network_steps(host.node, with_network(host.lab.cluster(), cni, kube_proxy=kube_proxy)):
        if getattr(step, "path", "") == SCRIPT:
            host.put(step.path, step.content, step.mode)
    host(f"{SCRIPT} up")
    assert host(f"{SCRIPT} state") == ""


def rename_link(host, old, new):
    host(f"ip link set {old} down; ip link set {old} name {new}; ip link set {new} up")


@pytest.fixture
def hosts():
    """A closed host with a pod, and a neighbour that routes everything to it."""
    install()
    with Lab() as lab:
        switch = lab.switch("switch")
        host = lab.member(lab.host("a").plug(switch, HOST))
        neighbour = lab.host("neighbour").plug(switch, NEIGHBOUR)
        neighbour(f"ip route add default via {HOST}; ip route add {BALANCER} via {HOST}")
        serve(host.pod)
        serve(neighbour)
        host(f"ip route add default via {NEIGHBOUR}; nft -f -", stdin=KUBE_PROXY)
        until(lambda: list_reached(neighbour) == EVERYTHING)
        host("iptables -P FORWARD DROP")
        yield host, neighbour


@pytest.mark.parametrize("policy", ["DROP", "ACCEPT"])
@pytest.mark.parametrize(("cni", "link"), [("mesh", "cni0"), ("calico", "cali12ab"), ("cilium", "lxc12ab"), ("none", "any0")])
def test_a_neighbour_reaches_only_published_ports(hosts, cni, link, policy):
    host, neighbour = hosts
    host(f"iptables -P FORWARD {policy}")
    rename_link(host, "cni0", link)
    start_pod_network(host, cni)
    host(f"iptables -I FORWARD -d {POD} -j ACCEPT")  # as kube-router does for a pod without a NetworkPolicy
    assert host(f"{SCRIPT} scan") == ""
    assert list_reached(neighbour) == PUBLISHED
    assert list_reached(host.pod, {NEIGHBOUR}) == {NEIGHBOUR}


def test_a_host_without_a_firewall_still_routes_for_its_containers_and_other_networks(hosts):
    host, neighbour = hosts
    host("iptables -P FORWARD ACCEPT")
    container, address = host.lab.host("container"), "172.17.0.2"
    container._link(host, "", "docker0")
    host("ip address add 172.17.0.1/24 dev docker0")
    container(f"ip address add {address}/24 dev eth0; ip route add default via 172.17.0.1")
    host(f"iptables -t nat -A PREROUTING -d {HOST} -p tcp --dport 8080 -j DNAT --to {address}:80")
    serve(container)
    start_pod_network(host)
    assert list_reached(neighbour, {address}) == {address}
    assert list_reached(neighbour, {HOST}, 8080) == {HOST}
    assert list_reached(container, {*EVERYTHING, NEIGHBOUR}) == {*PUBLISHED, NEIGHBOUR}
    assert list_reached(host, {POD}) == {POD}


def test_an_address_of_the_pod_range_does_not_make_a_pod(hosts):
    host, neighbour = hosts
    neighbour(f"ip address add 10.42.9.9/32 dev eth1; ip route replace default via {HOST} src 10.42.9.9")
    start_pod_network(host)
    assert list_reached(neighbour, {POD, CLUSTER_IP}) == set()


@pytest.mark.parametrize(("link", "reached"), [("sloth0", EVERYTHING), ("tailscale0", EVERYTHING), ("wg0", PUBLISHED)])
def test_the_mesh_passes_and_another_network_only_with_the_mark(hosts, link, reached):
    host, neighbour = hosts
    rename_link(host, "eth1", link)
    start_pod_network(host)
    assert list_reached(neighbour) == reached
    host(f"iptables -t mangle -A FORWARD -i {link} -j MARK --or-mark 0x20")
    assert list_reached(neighbour) == EVERYTHING


def add_far_pod(host):
    """Put a pod behind the mesh's interface. Unlike WireGuard, this link carries every source address."""
    far = host.lab.host("far")
    far._link(host, "", "sloth0")
    host("ip address add 10.42.2.1/24 dev sloth0")
    far(f"ip address add {FAR_POD}/24 dev eth0; ip route add default via 10.42.2.1")
    serve(far)
    return far


CILIUM_HEADER = "mkdir -p /run/cilium/state/globals; echo '#define DSR_ENCAP_NONE 2' >/run/cilium/state/globals/node_config.h"
CALICO_MARK = "ip link add bpfin.cali type veth peer name bpfout.cali; nft insert rule netdev ebpf in meta mark set 0x1000000"


@pytest.mark.parametrize(
    ("cni", "kube_proxy", "link", "start"),
    [
        ("cilium", False, "lxc1", ":"),
        ("cilium", True, "lxc1", CILIUM_HEADER),
        ("calico", True, "cali1", CALICO_MARK),
        ("none", False, "any0", ":"),
        ("none", True, "lxc1", "ip link add cilium_host type veth peer name cilium_net"),
        ("none", True, "cali1", CALICO_MARK),
    ],
    ids=["cilium", "cilium-rolled-back", "calico", "own", "own-cilium", "own-calico"],
)
def test_ports_that_ebpf_translates_pass_and_other_nodes_pods_do_not(hosts, cni, kube_proxy, link, start):
    host, neighbour = hosts
    rename_link(host, "cni0", link)
    add_far_pod(host)
    serve(host.pod, 81)
    start_pod_network(host, cni, kube_proxy=kube_proxy)
    host(f"nft -f -; {start}; {SCRIPT} repair", stdin=EBPF)
    assert host(f"{SCRIPT} scan") == "ebpf bypass"
    assert list_reached(neighbour, {*PUBLISHED, EBPF_BALANCER, FAR_POD}) == {*PUBLISHED, EBPF_BALANCER}
    host("iptables -t raw -A PREROUTING -s 10.42.0.0/16 -j NOTRACK; iptables -t raw -A PREROUTING -d 10.42.0.0/16 -j NOTRACK")
    assert list_reached(neighbour, {EBPF_BALANCER}) == {EBPF_BALANCER}
    assert list_reached(host.pod, {NEIGHBOUR, FAR_POD}) == {NEIGHBOUR, FAR_POD}


def test_an_address_of_the_mesh_passes_only_in_calicos_tunnel(hosts):
    host, neighbour = hosts
    node, client = "10.90.0.2", "10.90.255.9"
    add_far_pod(host)(f"ip address add {node}/32 dev eth0")
    host(f"ip route add {node} dev sloth0; for side in -s -d; do iptables -A FORWARD $side {client} -j ACCEPT; done")
    neighbour(f"ip address add {client}/32 dev eth1; ip route replace default via {HOST} src {client}")
    start_pod_network(host, "calico")
    assert list_reached(neighbour, {node}) == set()
    host("iptables -t raw -A PREROUTING -i eth1 -j MARK --set-mark 0x3300000")
    assert list_reached(neighbour, {node}) == {node}


def test_an_own_pod_network_is_limited_on_network_cards_that_lead_to_no_pods(hosts):
    host, neighbour = hosts
    host("ip route delete default; mount -t tmpfs none /sys/class/net")
    start_pod_network(host, "none")
    assert list_reached(neighbour) == EVERYTHING
    host(f"mkdir -p /sys/class/net/eth1/lower_bond0/lower_eno1/device; {SCRIPT} repair")
    assert list_reached(neighbour) == PUBLISHED
    host(f"ip route add 10.42.7.0/24 via {NEIGHBOUR}; {SCRIPT} repair")
    assert list_reached(neighbour) == EVERYTHING


def move_to_bridge(host, name):
    host(f"ip link add {name} type bridge; ip address flush dev eth1; ip link set eth1 master {name}")
    host(f"ip address add {HOST}/24 dev {name}; ip link set {name} up; sysctl -qw net.bridge.bridge-nf-call-iptables=1")


@pytest.mark.parametrize(("name", "reached"), [("docker0", PUBLISHED), ("br-0123456789ab", PUBLISHED), ("br-int", EVERYTHING)])
def test_dockers_bridges_are_not_an_own_pod_network(hosts, name, reached):
    host, neighbour = hosts
    move_to_bridge(host, name)
    start_pod_network(host, "none")
    assert list_reached(neighbour) == reached


def test_a_vpn_is_an_own_pod_network_only_with_a_route_to_pods(hosts):
    host, neighbour = hosts
    for number, (end, other) in enumerate([(host, NEIGHBOUR), (neighbour, HOST)], 1):
        end.start(f"exec socat UDP-DATAGRAM:{other}:1194,bind=:1194 TUN:172.30.0.{number}/24,tun-name=vpn0,iff-no-pi,up")
        until(lambda end=end: "vpn0" in end("ip route"))
    neighbour("ip route replace default dev vpn0; ip route replace 192.168.77.200 dev vpn0")
    start_pod_network(host, "none")
    assert list_reached(neighbour) == PUBLISHED
    host(f"ip route add 10.42.7.0/24 dev vpn0; {SCRIPT} repair")
    assert list_reached(neighbour, {POD, CLUSTER_IP}) == {POD, CLUSTER_IP}


@pytest.fixture
def joined(hosts):
    """The same hosts, with the watcher running before any firewall."""
    host, _ = hosts
    host("iptables -P FORWARD ACCEPT")
    rename_link(host, "cni0", "cali1")
    serve(host, 6443)
    unpack_firewalls(host)
    start_pod_network(host, "calico")
    host.start(f"exec {SCRIPT} watch")
    return hosts


def expect_closed(host, neighbour):
    until(lambda: host(f"{SCRIPT} state") == "")
    assert list_reached(neighbour, {*EVERYTHING, API_SERVICE}) == PUBLISHED
    assert list_reached(host.pod, {NEIGHBOUR, API_SERVICE}) == {NEIGHBOUR, API_SERVICE}


def test_ufw_that_is_enabled_later(joined):
    host, neighbour = joined
    for command in ("ufw allow in on cali+; ufw --force enable", "ufw reload"):
        host(command)
        expect_closed(host, neighbour)
    host("ufw disable")
    expect_closed(host, neighbour)


@pytest.mark.parametrize("backend", ["nftables", "iptables"])
def test_firewalld_that_is_enabled_later(joined, backend):
    host, neighbour = joined
    start_firewalld(host, backend)
    host("firewall-cmd --permanent --zone=trusted --add-interface=cali+; firewall-cmd --reload")
    host(f"iptables -I FORWARD -d {POD} -j ACCEPT")  # as a pod network does
    expect_closed(host, neighbour)
    host("firewall-cmd --zone=trusted --add-source=192.168.77.0/24")
    assert list_reached(neighbour, {POD, CLUSTER_IP}) == ({POD} if backend == "nftables" else set())
    rule = "rule family=ipv4 source address=192.168.77.0/24 destination address=10.43.0.0/16 mark set=0x20"
    host(f"firewall-cmd --zone=trusted --add-rich-rule='{rule}'")
    assert list_reached(neighbour, {CLUSTER_IP, API_SERVICE}) == {CLUSTER_IP, API_SERVICE}


def test_the_dns_cache_answers_only_the_cluster(hosts):
    host, neighbour = hosts
    dns = "10.43.0.10"
    serve(host, 53)
    # As its program does (kubernetes/dns, cmd/node-cache/app/cache_app.go).
    host(f"ip address add {dns}/32 dev lo; iptables -t raw -I PREROUTING -d {dns} -j NOTRACK")
    host(f"iptables -t raw -I OUTPUT -s {dns} -j NOTRACK; iptables -I INPUT -d {dns} -j ACCEPT")
    start_pod_network(host)
    assert [list_reached(caller, {dns}, 53) for caller in (host, host.pod, neighbour)] == [{dns}, {dns}, set()]


def test_the_limits_outlast_the_firewall_and_end_with_down(hosts):
    host, neighbour = hosts
    before = host("nft -s list ruleset")
    start_pod_network(host)
    assert host(f"iptables -P FORWARD ACCEPT; {SCRIPT} state") == ""
    assert list_reached(neighbour) == PUBLISHED
    assert host(f"nft delete table ip sloth_pods; {SCRIPT} state") == "drift.rules=masquerading forwarding"
    assert list_reached(neighbour) == EVERYTHING
    host(f"{SCRIPT} repair")
    assert list_reached(neighbour) == PUBLISHED
    host(f"iptables -P FORWARD DROP; {SCRIPT} down")
    assert host("nft -s list ruleset") == before
