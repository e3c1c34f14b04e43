"""The filter that runs before a pod network's eBPF programs, in the real kernel and with stand-ins for these."""

import socket
import struct
from pathlib import Path

import pytest

from tests.mesh import ebpf_plugin, test_closed_hosts
from tests.mesh.firewalls import start_firewalld, unpack_firewalls
from tests.mesh.lab import Lab, install, until
from tests.mesh.test_closed_hosts import (
    CALICO_MARK,
    CLUSTER_IP,
    EBPF,
    EBPF_BALANCER,
    EVERYTHING,
    HOST,
    NEIGHBOUR,
    POD,
    PUBLISHED,
    SCRIPT,
    list_reached,
    rename_link,
    serve,
    start_pod_network,
)

hosts = test_closed_hosts.hosts
TARGETS = {"pod": f"{POD}:80", "published": f"{ebpf_plugin.PUBLISHED}:81", "service": f"{ebpf_plugin.CLUSTER_IP}:82"}
OPEN, CLOSED = set(TARGETS), {"published"}
MARK = "iptables -t mangle -A FORWARD {} -j MARK --or-mark 0x20"
FOREIGN_FILTER = "tc qdisc add dev eth1 clsact; tc filter add dev eth1 ingress pref {} u32 match ip dst 192.0.2.1 flowid 1:1"
LIST_TC = "tc qdisc show dev eth1; tc filter show dev eth1 ingress"


@pytest.fixture
def lan(hosts):
    host, _ = hosts
    rename_link(host, "cni0", "lxc1")
    serve(host.pod, 81)
    serve(host.pod, 82)
    # With eBPF host routing, netfilter does not see the pod's answers either.
    host("nft delete table ip kube; iptables -A FORWARD -i lxc1 -j ACCEPT")
    host("iptables -t raw -A PREROUTING -i lxc1 -p tcp --sport 80:82 -j NOTRACK")
    return hosts


def attach_plugin(host, way):
    host(f"python3 - {way} eth1", stdin=Path(ebpf_plugin.__file__).read_text())


def list_open(caller):
    calls = (f"socat -u TCP4:{to},connect-timeout=2 - 2>/dev/null && echo {name} &" for name, to in TARGETS.items())
    return set(caller(f"{' '.join(calls)} wait").split())


@pytest.mark.parametrize(("way", "has_tcx"), [("tcx", True), ("tc", True), ("tc", False), ("tc-auto", False)])
def test_a_running_plugin_gets_only_published_calls_until_down(lan, way, has_tcx):
    host, neighbour = lan
    attach_plugin(host, way)
    assert list_open(neighbour) == OPEN
    start_pod_network(host, "cilium", kube_proxy=False, has_tcx=has_tcx)
    attach_plugin(host, way)  # its restart
    assert list_open(neighbour) == CLOSED
    assert host(f"{SCRIPT} state") == ""
    assert list_reached(host.pod, {NEIGHBOUR}) == {NEIGHBOUR}
    assert host(f"{SCRIPT} down") == ""
    assert list_open(neighbour) == OPEN


@pytest.mark.parametrize(("way", "has_tcx"), [("tcx-head", True), ("tc", False)])
def test_the_filter_returns_to_the_front(lan, way, has_tcx):
    host, neighbour = lan
    start_pod_network(host, "none", kube_proxy=False, has_tcx=has_tcx)
    attach_plugin(host, way)
    assert "early-filter" in host(f"{SCRIPT} state")
    host.start(f"exec {SCRIPT} watch")
    until(lambda: host(f"{SCRIPT} state") == "")
    assert list_open(neighbour) == CLOSED


def test_the_filter_follows_calicos_mode_and_the_firewall(lan):
    host, neighbour = lan
    start_pod_network(host, "none")
    host("test ! -e /run/sloth/early-filter")
    host(f"ip link add bpfin.cali type veth peer name bpfout.cali; {SCRIPT} repair")
    attach_plugin(host, "tcx")
    assert list_open(neighbour) == CLOSED
    host(f"iptables -P FORWARD ACCEPT; {SCRIPT} repair")
    assert list_open(neighbour) == OPEN


def test_the_default_network_has_no_filter(hosts):
    host, _ = hosts
    start_pod_network(host)
    assert host("find /usr/local/lib/sloth /run/sloth -name 'early*'") == ""


@pytest.mark.parametrize("prepare", [":", "tc qdisc add dev eth1 ingress", FOREIGN_FILTER.format(5)])
def test_down_leaves_tc_as_it_was(hosts, prepare):
    host, _ = hosts
    before = host(f"{prepare}; {LIST_TC}")
    start_pod_network(host, "none", kube_proxy=False, has_tcx=False)
    assert host(f"{SCRIPT} up; {LIST_TC}").count("handle 0x510") == 1
    assert host(f"{SCRIPT} down; {LIST_TC}") == before


def test_the_owners_marks_and_routes_to_other_nodes_admit(lan):
    host, neighbour = lan
    attach_plugin(host, "tcx")
    start_pod_network(host, "none", kube_proxy=False)
    others = ["-s 192.168.77.9", "-i eth2", f"! -s {NEIGHBOUR}", "-i eth1 -p udp"]
    for command, reached in [
        (MARK.format("-i eth+"), OPEN),
        (MARK.format("-s 192.168.77.0/24 -m comment --comment 'our LAN'"), OPEN),
        (MARK.format(f"-s {NEIGHBOUR} -d 10.43.0.0/16"), {"published", "service"}),
        ("; ".join(map(MARK.format, others)), CLOSED),
        (f"ip route add 10.42.7.0/24 via {NEIGHBOUR} table 7", OPEN),
    ]:
        host(f"iptables -t mangle -F; {command}; {SCRIPT} repair")
        assert list_open(neighbour) == reached, command


def test_firewalld_admits_by_its_trusted_zone_and_by_marks(lan):
    host, neighbour = lan
    host("iptables -P FORWARD ACCEPT")
    unpack_firewalls(host)
    start_firewalld(host, "nftables")
    host("iptables -t raw -A PREROUTING -i lxc1 -j NOTRACK")
    attach_plugin(host, "tcx")
    start_pod_network(host, "cilium", kube_proxy=False)
    rule = "rule family=ipv4 source address=192.168.77.0/24 destination address=10.43.0.0/16 mark set=0x20"
    for option, reached in [
        ("--add-interface=lxc+", CLOSED),
        ("--add-source=192.168.77.0/24", {"published", "pod"}),
        (f"--add-rich-rule='{rule}'", OPEN),
    ]:
        host(f"firewall-cmd --zone=trusted {option}; {SCRIPT} repair")
        assert list_open(neighbour) == reached, option


@pytest.mark.parametrize(("cni", "obstacle"), [("cilium", "priority 1"), ("calico", "priority 1"), ("none", "XDP")])
def test_without_the_first_place_nothing_is_accepted(hosts, cni, obstacle):
    host, neighbour = hosts
    rename_link(host, "cni0", "cali1" if cni == "calico" else "lxc1")
    serve(host.pod, 81)
    host(f"nft -f -; {CALICO_MARK}", stdin=EBPF)
    *_, guard = start_pod_network(host, cni, kube_proxy=cni == "calico", has_tcx=False)
    host(f"{SCRIPT} down")
    if obstacle == "XDP":
        attach_plugin(host, "xdp")
    else:
        host(FOREIGN_FILTER.format(1))
    assert host(f"{SCRIPT} up; {SCRIPT} state") == "drift.rules=early-filter"
    assert list_reached(neighbour, {*EVERYTHING, EBPF_BALANCER}) == PUBLISHED
    reason, way_forward = host(f"{guard.unless} || ! {guard.run}").splitlines()
    assert obstacle in reason
    assert host(f"{way_forward.partition(': ')[2]}; {guard.run}; {SCRIPT} state") == ""
    assert list_reached(neighbour, {EBPF_BALANCER}) == {EBPF_BALANCER}


def build_frame(*, vlans=(), to=POD, protocol=6, flags=0x02, fragment=0, options=b""):
    tags = b"".join(struct.pack("!HH", 0x8100, vlan) for vlan in vlans)
    header = struct.pack("!BxHxxHBBxx", 0x45 + len(options) // 4, 40 + len(options), fragment, 64, protocol)
    packet = header + socket.inet_aton(NEIGHBOUR) + socket.inet_aton(to) + options + struct.pack("13xB6x", flags)
    return b"\xff" * 6 + b"\x02" * 6 + tags + b"\x08\x00" + packet


@pytest.fixture
def bare_hosts():
    install()
    with Lab() as lab:
        host, neighbour = lab.member(lab.host("a")), lab.host("neighbour")
        neighbour._link(host, "", "eth1")  # no switch, whose br_netfilter would drop frames without a checksum
        host("ip route add default dev eth1; iptables -P FORWARD DROP")
        yield host, neighbour


def test_which_frames_pass(bare_hosts):
    host, neighbour = bare_hosts
    # As `ip` lists a VLAN, which the kernel of a test machine may lack.
    vlan = r"99: office@eth1: <UP> mtu 1500 \    vlan protocol 802.1Q id 7 <REORDER_HDR> "
    host.put("/usr/local/sbin/ip", f"#!/bin/sh\n/bin/ip \"$@\"; [ \"$*\" != '-o -d link show' ] || echo '{vlan}'\n", 0o755)
    host(MARK.format("-i office"))
    start_pod_network(host, "none", kube_proxy=False)
    chain = "type filter hook ingress device eth1 priority 0; ether saddr 2:2:2:2:2:2 counter name frames drop"
    host("nft -f -", stdin=f"table netdev seen {{ counter frames {{}}; chain in {{ {chain}; }}; }}\n")
    passing = [{"to": HOST}, {"flags": 0x12}, {"vlans": [7]}]
    dropped = [{}, {"vlans": [8]}, {"vlans": [0]}, {"vlans": [0, 0]}, {"options": b"\x10" * 16}]
    dropped += [{"flags": 0x10, **fields} for fields in ({"protocol": 17}, {"fragment": 1}, {"to": CLUSTER_IP})]
    for fields in (*passing, *dropped):
        assert neighbour.run(["socat", "-u", "-", "INTERFACE:eth0"], build_frame(**fields))[0] == 0
        assert f"packets {int(fields in passing)} " in host("nft list counter netdev seen frames"), fields
        host("nft reset counters")


def move_to_bridge(host, name):
    host(f"ip link add {name} type bridge; ip address flush dev eth1; ip link set eth1 master {name}")
    host(f"ip address add {HOST}/24 dev {name}; ip link set {name} up; sysctl -qw net.bridge.bridge-nf-call-iptables=1")


def test_a_new_bridge_is_filtered_and_passes_host_ports_and_replies(lan):
    host, neighbour = lan
    start_pod_network(host, "cilium", kube_proxy=False)
    host("iptables -t raw -F")
    move_to_bridge(host, "br0")
    assert list_reached(neighbour, {POD}) == set()  # before the watcher has seen it
    host("mount -t tmpfs none /sys/class/net; mkdir -p /sys/class/net/eth1/device")
    host(f"{SCRIPT} repair")
    assert list_reached(neighbour) == PUBLISHED
    assert host.pod.answers(NEIGHBOUR)
    assert not neighbour.answers(POD)
    host(f"{MARK.format('-i br0')}; {SCRIPT} repair")  # counts for its card too
    assert list_reached(neighbour) == EVERYTHING


@pytest.mark.parametrize(("name", "reached"), [("docker0", PUBLISHED), ("br-0123456789ab", PUBLISHED), ("br-int", EVERYTHING)])
def test_dockers_bridges_are_not_an_own_pod_network(hosts, name, reached):
    host, neighbour = hosts
    move_to_bridge(host, name)
    start_pod_network(host, "none")
    assert list_reached(neighbour) == reached


@pytest.mark.parametrize("kube_proxy", [True, False])
def test_a_vpn_is_an_own_pod_network_only_with_a_route_to_pods(hosts, kube_proxy):
    host, neighbour = hosts
    for number, (end, other) in enumerate([(host, NEIGHBOUR), (neighbour, HOST)], 1):
        end.start(f"exec socat UDP-DATAGRAM:{other}:1194,bind=:1194 TUN:172.30.0.{number}/24,tun-name=vpn0,iff-no-pi,up")
        until(lambda end=end: "vpn0" in end("ip route"))
    neighbour("ip route replace default dev vpn0; ip route replace 192.168.77.200 dev vpn0")
    start_pod_network(host, "none", kube_proxy=kube_proxy)
    assert list_reached(neighbour) == PUBLISHED
    host(f"ip route add 10.42.7.0/24 dev vpn0; {SCRIPT} repair")
    assert list_reached(neighbour, {POD, CLUSTER_IP}) == {POD, CLUSTER_IP}
