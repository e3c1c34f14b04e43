"""Who reaches the pods of a host that drops forwarded traffic. tests/e2e/long/test_lan.py has kube-router and kube-proxy."""

from dataclasses import replace

import pytest

from sloth.node_setup.network import pod_network_steps
from tests.mesh.lab import Lab, install, until

HOST, NEIGHBOUR, BALANCER = "192.168.77.1", "192.168.77.2", "192.168.77.200"
POD, CLUSTER_IP = "10.42.1.2", "10.43.0.20"
PUBLISHED = {HOST, BALANCER}
EVERYTHING = {*PUBLISHED, POD, CLUSTER_IP}
SCRIPT = "/usr/local/lib/sloth/pod-network"


def list_reached(caller, addresses=EVERYTHING):
    calls = (f"socat -u TCP4:{address}:80,connect-timeout=2 - 2>/dev/null && echo {address} &" for address in addresses)
    return set(caller(f"{' '.join(calls)} wait").split())


def start_pod_network(host, cni="mesh"):
    cluster = host.lab.cluster()
    cluster = replace(cluster, spec=replace(cluster.spec, network=replace(cluster.spec.network, cni=cni)))
    [script] = (step for step in pod_network_steps(host.node, cluster) if getattr(step, "path", "") == SCRIPT)
    host.put(SCRIPT, script.content, 0o755)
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
        for server in (host.pod, neighbour):
            server.start("exec socat TCP4-LISTEN:80,fork,reuseaddr /dev/null")
        host(f"iptables -t nat -A PREROUTING -d {HOST},{BALANCER},{CLUSTER_IP} -p tcp -j DNAT --to {POD}")
        until(lambda: list_reached(neighbour) == EVERYTHING)
        host("iptables -P FORWARD DROP")
        yield host, neighbour


@pytest.mark.parametrize(("cni", "link"), [("mesh", "cni0"), ("calico", "cali12ab"), ("cilium", "lxc12ab")])
def test_a_neighbour_reaches_only_published_ports(hosts, cni, link):
    host, neighbour = hosts
    rename_link(host, "cni0", link)
    start_pod_network(host, cni)
    host(f"iptables -I FORWARD -d {POD} -j ACCEPT")  # as kube-router does for a pod without a NetworkPolicy
    assert list_reached(neighbour) == PUBLISHED
    assert list_reached(host.pod, {NEIGHBOUR}) == {NEIGHBOUR}


def test_an_address_of_the_pod_range_does_not_make_a_pod(hosts):
    host, neighbour = hosts
    host(f"ip route add default via {NEIGHBOUR}")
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


def test_nothing_is_dropped_where_ebpf_may_translate_ports(hosts):
    host, neighbour = hosts
    start_pod_network(host, "none")
    assert list_reached(neighbour) == EVERYTHING
    host.put("/run/cilium/state/globals/node_config.h", "#define DSR_ENCAP_NONE 2\n")
    start_pod_network(host, "cilium")
    assert list_reached(neighbour) == EVERYTHING


def test_the_limits_follow_the_firewall_and_end_with_down(hosts):
    host, neighbour = hosts
    before = host("nft -s list ruleset")
    start_pod_network(host)
    for policy, reached in (("ACCEPT", EVERYTHING), ("DROP", PUBLISHED)):
        assert host(f"iptables -P FORWARD {policy}; {SCRIPT} state") == "drift.rules=forwarding"
        host(f"{SCRIPT} repair")
        assert list_reached(neighbour) == reached
    host(f"{SCRIPT} down")
    assert host("nft -s list ruleset") == before
