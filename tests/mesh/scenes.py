"""The faults that the mesh must survive. A scene asserts that its pairs heal; it returns figures, which tools/bench publishes."""

from __future__ import annotations

import time
from collections.abc import Callable
from dataclasses import replace

import pytest

from sloth.errors import SlothError
from sloth.health.mesh import check_mesh as mesh_rules
from sloth.health.mesh import list_pair_rows
from sloth.mesh.wireguard_setup_steps import UNCHANGED
from sloth.node_setup.pod_network import pod_network_steps
from sloth.operations.autoscaler.phase_update_peers_and_labels import UpdatePeers
from sloth.operations.certificates.phase_rotate_tokens_mesh_ssh import RotateMeshKey
from sloth.phases.collect_health_data import build_health_view
from sloth.phases.hosts.addresses import check_host_addresses
from tests.lab.mesh_lab import Bare
from tests.mesh import released
from tests.mesh.handshake import from_the_future
from tests.mesh.lab import Host, Lab, until
from tests.mesh.traffic import Traffic, delay, megabits

Figures = dict[str, float]
SCENES: dict[str, Callable[[Lab], Figures]] = {}
WATCHER = "sloth-mesh-watch"
# A ping can fall into the instant of `wg syncconf` (docs/reference/mesh.md). A tunnel that is down loses 20 a second.
MOST_LOST_IN_SYNC = 2


def scene(function: Callable[[Lab], Figures]) -> Callable[[Lab], Figures]:
    SCENES[function.__name__] = function
    return function


def public(lab: Lab, *names: str) -> list[Host]:
    return [lab.member(lab.host(name).public(101 + len(lab.members))) for name in names]


def at_home(lab: Lab, name: str, four: int, **nat) -> tuple[Host, Host]:
    """A node, and its router."""
    box = lab.nat(f"{name}-box", four, **nat)
    return lab.member(lab.host(name).behind(box)), box


def talk(one: Host, other: Host) -> float:
    return until(lambda: one.pod.answers(other.pod_ip))


def is_direct(one: Host, other: Host) -> bool:
    return not any(way.startswith(("10.90.", "192.168.", "(")) for way in (one.way(other), other.way(one)))


def cut(lab: Lab, one: Host, other: Host) -> None:
    lab.fault(f"iifname {one.name} oifname {other.name} drop", f"iifname {other.name} oifname {one.name} drop")


def findings(lab: Lab, **mesh) -> list[str]:
    """What `sloth health` complains about."""
    return [each.summary for each in mesh_rules(build_health_view(lab.phases(**mesh), Bare(), 0.0)) if each.hint]


def restart_cold(*hosts: Host) -> None:
    """As after a first boot: nothing that was learned is left."""
    for host in hosts:
        host("systemctl stop sloth-mesh; rm /var/lib/sloth/mesh.*")
    hosts[0].lab.sleep(1)
    for host in hosts:
        host("systemctl start sloth-mesh")


def counter(host: Host, hook: str, match: str) -> Callable[[], int]:
    """Counts the packets that match from now on."""
    name = f"count{time.monotonic_ns()}"
    host("nft -f -", stdin=f"table ip {name} {{ chain c {{ type filter hook {hook} priority 500; {match} counter; }}; }}\n")
    return lambda: int(host(f"nft list table ip {name}").partition("packets ")[2].split()[0])


@scene
def two_strict_nats(lab: Lab) -> Figures:
    """NATs that cannot be punched. The relay sees only WireGuard's messages, also behind a firewall such as Docker's."""
    (relay,), (a, _), (b, _) = public(lab, "r"), at_home(lab, "a", 11, random=True), at_home(lab, "b", 12, random=True)
    relay("iptables -P FORWARD DROP; sysctl -qw net.ipv4.ip_forward=0")
    cluster = lab.up()
    for host in (relay, a, b):
        script = next(step for step in pod_network_steps(host.node, cluster) if step.title.endswith("/pod-network"))
        host("iptables -P FORWARD DROP; sh -s up", stdin=script.content)
    assert lab.record.mesh_relays == ("r",)
    restart_cold(a, b)
    seconds = talk(a, b)
    passed = counter(relay, "forward", "@th,64,32 0x04000000")  # a data message (the WireGuard paper, 5.4.6)
    readable = counter(relay, "prerouting", "ip saddr 10.42.0.0/16")
    traffic = Traffic(a, b)
    lab.sleep(8)
    assert traffic.end().lost == 0, "knocks that fail must cost nothing"
    assert megabits(a, b) > 0 and passed() > 100 and readable() == 0
    secret = a("sed -n 's/^PresharedKey = //p' /etc/wireguard/sloth/peers.d/b.conf")
    assert secret not in relay("cat /etc/wireguard/sloth/peers.d/*")
    assert not a.pod(f"socat -T 1 -u TCP:{relay.mesh}:51820,connect-timeout=1 - 2>/dev/null", check=False)
    row = next(row for row in list_pair_rows(build_health_view(lab.phases(), Bare(), 0.0)) if row["nodes"] == ["a", "b"])
    assert (row["way"], row["relay"], row["why"], row["mtu"]) == ("relayed", "r", "both are behind NAT", 1360)
    assert "1 pair of nodes depends on the only relay, r" in findings(lab)
    relay("nft flush ruleset; iptables -P FORWARD DROP")  # a reload of the host's firewall
    talk(a, b)
    return {"connected": seconds}


@scene
def two_ordinary_nats(lab: Lab) -> Figures:
    """They get a direct way, and then need no relay."""
    (relay,), (a, _), (b, _) = public(lab, "r"), at_home(lab, "a", 11), at_home(lab, "b", 12)
    lab.up()
    restart_cold(a, b)
    seconds = talk(a, b)
    direct = seconds + until(lambda: is_direct(a, b))
    until(lambda: a.answers(b.mesh, 1420))
    traffic = Traffic(a, b)
    lab.fault(f"iifname {relay.name} drop")
    lab.sleep(5)
    assert traffic.end().lost == 0
    return {"connected": seconds, "direct": direct}


@scene
def relay_dies(lab: Lab) -> Figures:
    """Each of two in turn."""
    relays, (a, _), (b, _) = public(lab, "r1", "r2"), at_home(lab, "a", 11, random=True), at_home(lab, "b", 12, random=True)
    lab.up()
    silences = []
    for _ in relays:
        until(lambda: all(host.answers(relay.mesh) for host in (a, b) for relay in relays))
        traffic = Traffic(a, b)
        used = next(relay for relay in relays if a.way(b).startswith(f"{relay.mesh}:"))
        lab.fault(f"iifname {used.name} drop", f"oifname {used.name} drop")
        silences.append(traffic.end().silence)
        lab.heal()
    return {"silence": max(silences)}


@scene
def spare_behind_dead_relay(lab: Lab) -> Figures:
    """The spare relay has just come back, and both nodes still reach it through the one that dies."""
    first, spare = public(lab, "r1", "r2")
    (a, _), (b, _) = at_home(lab, "a", 11, random=True), at_home(lab, "b", 12, random=True)
    lab.up()
    lab.fault('iifname { "a-box", "b-box" } oifname r2 drop')
    until(lambda: all(host.answers(spare.mesh) and host.way(spare).startswith(f"{first.mesh}:") for host in (a, b)))
    traffic = Traffic(a, b)
    lab.heal()
    lab.fault("iifname r1 drop", "oifname r1 drop")
    return {"silence": traffic.end().silence}


@scene
def udp_blocked(lab: Lab) -> Figures:
    """Between two public nodes. With 40 ms to the relay, packets are on their way when the pair returns to its direct way."""
    relay, a, b = public(lab, "r", "a", "b")
    lab.up(relays=("r",))
    delay(relay, 0.04)
    traffic = Traffic(a, b)
    cut(lab, a, b)
    silence = traffic.end().silence
    until(lambda: any("UDP between them is blocked" in each for each in findings(lab, relays=("r",))))
    both = Traffic(a, b, 100), Traffic(b, a, 100)
    lab.heal()
    until(lambda: is_direct(a, b))
    lab.sleep(2)
    return {"silence": silence, "back": max(each.end().silence for each in both)}


@scene
def one_direction_blocked(lab: Lab) -> Figures:
    _, a, b = public(lab, "r", "a", "b")
    lab.up(relays=("r",))
    traffic = Traffic(a, b)
    lab.fault("iifname b oifname a drop")
    silence = traffic.end().silence
    lab.sleep(10)
    assert not any("now at 198" in line for line in changes(a, b)[1:]), "knocks in one direction must not move the pair"
    return {"silence": silence}


@scene
def wireguard_filtered(lab: Lab) -> Figures:
    """A path that passes knocks, but not WireGuard's messages: the pair tries it rarely."""
    _, a, b = public(lab, "r", "a", "b")
    lab.up(relays=("r",))
    traffic = Traffic(a, b)
    lab.fault("iifname { a, b } oifname { a, b } meta l4proto udp @th,72,24 0 drop")
    until(lambda: any("mesh.rest." in host("ls /run/sloth") for host in (a, b)))
    traffic.end()
    traffic = Traffic(a, b)
    lab.sleep(10)
    lost = traffic.end().lost
    assert lost < 100
    return {"lost": lost}


def changes(host: Host, peer: Host) -> list[str]:
    return [line for line in host(f"cat /run/unit.{WATCHER}.log").splitlines() if line.startswith(f"{peer.name}: ")]


@scene
def idle_host_moves(lab: Lab) -> Figures:
    """It gets another public address, and a later `sync` at its peer keeps that."""
    a, b = public(lab, "a", "b")
    lab.up()
    lab.sleep(12)  # until WireGuard has sent its last keepalive
    b.move(22)
    until(lambda: a.way(b) == "198.51.100.22:51820")
    traffic = Traffic(a, b)
    b.move(23)
    until(lambda: a.way(b) == "198.51.100.23:51820")
    a.sync()
    assert a.way(b) == "198.51.100.23:51820"
    return {"silence": traffic.end().silence}


@scene
def nat_moves(lab: Lab) -> Figures:
    """The NAT of an idle node gets another address."""
    _, (a, _), (b, box) = public(lab, "r"), at_home(lab, "a", 11), at_home(lab, "b", 12)
    lab.up()
    talk(a, b)
    until(lambda: is_direct(a, b))
    traffic = Traffic(a, b)
    box.move(32)
    silence = traffic.end().silence
    until(lambda: a.way(b).startswith("198.51.100.32:"))
    return {"silence": silence}


@scene
def names(lab: Lab) -> Figures:
    """A host behind a forwarded port has a name, which is missing when its peer boots, and later points elsewhere."""
    (a, b), (c, box) = public(lab, "a", "b"), at_home(lab, "c", 13)
    c.node = replace(c.node, machine=replace(c.node.machine, endpoints=("c.example.org:51821",)))
    box(f"nft add rule ip home to iifname eth0 udp dport 51821 dnat to {c.address}:51820")
    lab.up(relays=())
    lab.fault("iifname c-box udp sport != 51821 drop")  # it can only answer
    restart_cold(a)
    talk(a, b)
    a.put("/etc/hosts", "198.51.100.13 c.example.org\n")
    traffic = Traffic(a, c)
    box.move(23)
    a.put("/etc/hosts", "198.51.100.23 c.example.org\n")
    return {"silence": traffic.end().silence}


@scene
def unknown_names(lab: Lab) -> Figures:
    """Only the operator's machine knows the hosts' names. The error says so before and after a change, and its hint works."""
    a, b = public(lab, "a", "b")
    for host in (a, b):
        host.describe(address=f"rack-{host.name}", existing=True)
    inspected = lab.phases()
    problems = check_host_addresses(inspected, inspected.facts).problems
    assert [problem.code for problem in problems] == ["mesh/unknown-name"] * 2
    assert f'`endpoints: ["{b.address}:51820"]`' in problems[1].hint
    with pytest.raises(SlothError, match="cannot resolve the name rack-"):
        lab.up()
    b.describe(endpoints=(f"{b.address}:51820",))
    assert not check_host_addresses(lab.cluster(), lab.phases().facts).problems
    lab.up()
    return {"connected": talk(a, b)}


def on_private_network(lab: Lab, site: str, *names: str, first: int = 11, mtu: int = 1500) -> tuple[Host, list[Host]]:
    """A switch, and public hosts that are also 192.168.77.FIRST and following on it."""
    switch, hosts = lab.switch(site), public(lab, *names)
    for last, host in enumerate(hosts, first):
        host.plug(switch, f"192.168.77.{last}", mtu)
        host.describe(existing=True, private_address=f"192.168.77.{last}")
    return switch, hosts


def is_private(one: Host, other: Host) -> bool:
    return all(a.way(b) == f"{b.node.machine.private_address}:51820" for a, b in ((one, other), (other, one)))


@scene
def private_network(lab: Lab) -> Figures:
    """A pair uses it, falls back while it is down, and returns. The mesh's packets fit its smaller link."""
    switch, (a, b) = on_private_network(lab, "switch", "a", "b", mtu=1400)
    (c,) = public(lab, "c")
    assert lab.up().spec.mesh.mtu == 1320
    assert is_private(a, b) and is_direct(a, c) and not lab.planned()
    traffic = Traffic(a, b)
    switch("ip link set lan down")
    until(lambda: is_direct(a, b))
    silence = traffic.end().silence
    traffic = Traffic(a, b)
    switch("ip link set lan up")
    returned = until(lambda: is_private(a, b))
    assert traffic.end().lost == 0
    return {"silence": silence, "returned": returned}


@scene
def two_private_networks(lab: Lab) -> Figures:
    """Two sites have the same private addresses. Pairs across them use public ones, and looking for the other costs nothing."""
    _, (a, b) = on_private_network(lab, "east", "a", "b")
    _, (c, d) = on_private_network(lab, "west", "c", "d")
    lab.up()
    assert is_private(a, b) and is_private(c, d)
    until(lambda: all(is_direct(one, other) for one in (a, b) for other in (c, d)))  # they may begin at a relay
    traffic = Traffic(a, d)
    lab.sleep(15)
    assert traffic.end().lost == 0
    return {}


@scene
def private_address_comes_and_goes(lab: Lab) -> Figures:
    """A busy pair follows the spec both ways. An address that the host lacks is refused."""
    switch, (a, b) = on_private_network(lab, "switch", "a", "b")
    for host in (a, b):
        host.describe(private_address="")
    lab.up()
    a.describe(private_address="192.168.77.11")
    b.describe(private_address="192.168.77.21")
    (problem,) = check_host_addresses(lab.cluster(), lab.phases().facts).problems
    assert (problem.code, problem.where) == ("node/private-address", "b") and "192.168.77.12" in problem.detail
    b.describe(private_address="192.168.77.12")
    traffic = Traffic(a, b)
    for one, other in ((a, b), (b, a)):  # as etcd, which lets no way rest
        one.start(f"exec ping -nq -i 0.005 {other.mesh}")
    lab.up()
    until(lambda: is_private(a, b))
    for host in (a, b):
        host.describe(private_address="")
    lab.up()
    assert is_direct(a, b) and not lab.planned()
    switch("ip link set lan down")
    lost = traffic.end().lost
    assert lost <= 2 * MOST_LOST_IN_SYNC, f"{lost} pings lost"
    return {"lost": lost}


@scene
def forgetful_nat(lab: Lab) -> Figures:
    """It forgets after 15 s."""
    (a,), (b, _) = public(lab, "a"), at_home(lab, "b", 12, forgets=15, random=True)
    lab.up()
    talk(a, b)
    before = a.way(b)
    lab.sleep(40)
    assert a.way(b) == before, "the NAT has forgotten, and chosen another port"
    lost = Traffic(a, b, at_once=True).end().lost
    assert lost == 0
    return {"lost": lost}


@scene
def changes_under_traffic(lab: Lab) -> Figures:
    """A relayed pair notices neither a new node nor the death of the watchers, which `up` starts again."""
    (relay,), (a, _), (b, _) = public(lab, "r"), at_home(lab, "a", 11, random=True), at_home(lab, "b", 12, random=True)
    lab.up()
    traffic = Traffic(a, b)
    at_home(lab, "c", 13)
    lab.up()
    assert sorted(host.outputs["list peers"].count(".conf") for host in (relay, a, b)) == [0, 0, 2], "only one lists its peers"
    for host in (relay, a, b):
        host(f"kill -KILL -$(cat /run/unit.{WATCHER})")
    until(lambda: "its watcher is not running, so a way that fails is not replaced" in findings(lab))
    assert lab.up().changed == {"r", "a", "b"}
    lost = traffic.end().lost
    assert lost <= MOST_LOST_IN_SYNC, f"{lost} pings lost"
    return {"lost": lost}


@scene
def autoscaler_adds_a_node(lab: Lab) -> Figures:
    """Its phase gives a node behind NAT the relays of the record, and leaves nothing for `up` to do."""
    _, (a, _) = public(lab, "r", "s"), at_home(lab, "a", 11, random=True)
    lab.up()
    new, _ = at_home(lab, "new", 12, random=True)
    lab.phases(UpdatePeers(new=("new",)))
    assert a.outputs["list peers"].startswith(UNCHANGED)
    Traffic(a, new).end()
    assert lab.up().changed == frozenset()
    return {}


@scene
def narrow_path(lab: Lab) -> Figures:
    """It carries 1280 bytes, and neither fragments nor ICMP."""
    a, b, c = public(lab, "a", "b", "c")
    lab.up()
    lab.fault("iifname { a, b } oifname { a, b } meta length > 1280 drop", "ip frag-off & 0x3fff != 0 drop")
    assert megabits(a, b, patience=4) == 0
    until(lambda: "between a and b only small packets arrive, not those of 1420 bytes: TCP stalls" in findings(lab))
    lab.up()
    assert 1100 < lab.record.mesh_mtus["a|b"] <= 1216
    assert megabits(a, b) > 0 and megabits(b, a) > 0
    until(lambda: a.pod.answers(c.pod_ip, 1420) and not findings(lab))
    return {"mtu": lab.record.mesh_mtus["a|b"]}


@scene
def clock_goes_back(lab: Lab) -> Figures:
    """A node behind NAT has shaken hands with a clock that was an hour ahead, and restarts with the right time."""
    (a,), (b, _) = public(lab, "a"), at_home(lab, "b", 12, random=True)
    lab.up()
    for host in (a, b):
        host("systemctl stop sloth-mesh; rm /var/lib/sloth/mesh.*")
    a("systemctl start sloth-mesh")
    from_the_future(b, a)
    lab.fault("iifname a udp length 156 drop")  # as if the NAT had forgotten: a's own handshakes do not arrive
    b("systemctl start sloth-mesh")
    lab.sleep(7)
    assert not b.answers(a.mesh)
    begin = time.monotonic()
    lab.up()
    seconds = time.monotonic() - begin
    Traffic(a, b).end()
    return {"up": seconds}


@scene
def new_key(lab: Lab) -> Figures:
    """Of a node behind NAT, with a direct and a relayed peer."""
    (relay,), (a, _), (b, _) = public(lab, "r"), at_home(lab, "a", 11, random=True), at_home(lab, "b", 12, random=True)
    lab.up()
    keys = "wg show all dump | cut -f 2,3"
    before = set(a(keys).split())
    streams = Traffic(a, relay), Traffic(relay, a), Traffic(b, a)
    lab.phases(RotateMeshKey("a"))
    *direct, relayed = (each.end() for each in streams)
    assert before & set(a(keys).split()) == {lab.record.node(name).mesh_public_key for name in "rb"}
    return {"lost": max(x.lost for x in direct), "pause": max(x.silence for x in direct), "pause_relayed": relayed.silence}


@scene
def lossy_path(lab: Lab, seconds: int = 60) -> Figures:
    """It loses a fifth of its packets."""
    _, a, b = public(lab, "r", "a", "b")
    lab.up(relays=("r",))
    until(lambda: is_direct(a, b))
    traffic, before = Traffic(a, b), len(changes(a, b))
    lab.fault("iifname { a, b } oifname { a, b } numgen random mod 5 == 0 drop")
    lab.sleep(seconds)
    count = len(changes(a, b)) - before
    lab.heal()
    assert traffic.end().lost > 0 and count <= 2
    return {"changes": count}


@scene
def ipv4_with_ipv6(lab: Lab) -> Figures:
    """Each has only one of them; the relay has both."""
    lab.member(lab.host("r").public(21, six=21), endpoints=("[2001:db8:21::2]:51820",))
    a, b = lab.member(lab.host("a").public(11)), lab.member(lab.host("b").public(six=12))
    lab.up()
    assert lab.record.mesh_relays[0] == "r" and megabits(a, b) > 0
    Traffic(b, a).end()
    return {}


@scene
def ipv6_returns(lab: Lab) -> Figures:
    """Knocks find a direct way over IPv6, too."""
    _, a, b = (lab.member(lab.host(name).public(six=number)) for number, name in enumerate("rab", 11))
    lab.up(relays=("r",))
    traffic = Traffic(a, b)
    cut(lab, a, b)
    until(lambda: not is_direct(a, b))
    lab.heal()
    until(lambda: is_direct(a, b))
    traffic.end()
    return {}


@scene
def mesh_down(lab: Lab) -> Figures:
    """Nothing for a pod, a Service or the mesh takes the default route, also for addresses that no node has."""
    a, b = public(lab, "a", "b")
    cluster = lab.up()
    script = next(step for step in pod_network_steps(a.node, cluster) if step.title.endswith("/pod-network"))
    a("sh -s up", stdin=script.content)
    a("systemctl stop sloth-mesh")
    leaked = counter(lab.router, "prerouting", "ip daddr 10.0.0.0/8")
    for host in (a, a.pod):
        host(f"for to in {b.mesh} {b.pod_ip} 10.90.9.9 10.42.99.2 10.43.0.10; do ping -nqc1 -W1 $to & done; wait", check=False)
    assert leaked() == 0
    a.answers("10.1.1.1")
    assert leaked() == 1, "the counter sees what does take that route"
    return {}


def _upgrade(lab: Lab, commit: str) -> Figures:
    (relay, a), (b, _) = public(lab, "r", "a"), at_home(lab, "b", 12)
    released.set_up(lab, commit)
    talk(b, a)
    streams = Traffic(relay, a), Traffic(a, b)
    planned = lab.planned()
    assert {f"write /usr/local/sbin/{WATCHER}", "apply the peers"} <= planned and lab.record.mesh_relays == ()
    lab.up()
    lost = sum(each.end().lost for each in streams)
    assert lost <= MOST_LOST_IN_SYNC, f"{lost} pings lost"
    traffic = Traffic(a, b)
    lab.fault("iifname a oifname b-box drop")
    traffic.end()
    return {"lost": lost}


@scene
def upgrade_from_47d5082(lab: Lab) -> Figures:
    return _upgrade(lab, "47d5082")


@scene
def upgrade_from_aeb5ac0c(lab: Lab) -> Figures:
    return _upgrade(lab, "aeb5ac0c")
