"""Connections to a peer that has stopped responding are reset, with the real kernel, nftables and WireGuard."""

from __future__ import annotations

from shlex import join

import pytest

from sloth.mesh.interface_name_and_paths import OWN
from sloth.mesh.wireguard_setup_steps import WATCHER, stop_mesh
from tests.mesh.lab import Lab, install, until
from tests.mesh.scenes import public, talk

LONGER_THAN_DETECTION = 13  # seconds
POD_SERVICE, HOST_SERVICE = "10.43.0.5", "10.43.0.1"
# What kube-proxy does for a Service of pods, and for the Service of the API.
SERVICES = """table ip services {{
  chain translate {{ ip daddr 10.43.0.5 dnat to {pod}; ip daddr 10.43.0.1 dnat to {host}; }}
  chain to {{ type nat hook prerouting priority dstnat; jump translate; }}
  chain own {{ type nat hook output priority -100; jump translate; }}
  chain out {{ type nat hook postrouting priority srcnat; ct status dnat ip saddr != 10.42.0.0/16 masquerade; }}
}}
"""
# Connects, and then for each line of input sends a byte and prints what became of it.
CLIENT = """
import socket, sys
def attempt(action):
    try:
        action()
        print("ok", flush=True)
    except OSError as error:
        print(error.strerror or "timed out", flush=True)
link = socket.socket()
link.settimeout(5)
attempt(lambda: link.connect((sys.argv[1], 7)))
for line in sys.stdin:
    link.settimeout(float(line))
    attempt(lambda: link.send(b"x") and link.recv(1))
"""
RESET = "Connection reset by peer"


class Connection:
    def __init__(self, client, address):
        self.process = client.start(join(["exec", "python3", "-S", "-c", CLIENT, address]))
        self.opened = self.read()

    def write(self, patience=5):
        print(patience, file=self.process.stdin, flush=True)
        return self

    def read(self):
        return self.process.stdout.readline().strip()


def cut_off(lab, host):
    lab.fault(f"iifname {host.name} drop", f"oifname {host.name} drop")


def list_dead(host):
    return host("nft list set ip sloth_resets dead 2>/dev/null | grep -o '10[.]90[.][0-9.]*'", check=False).split()


def has_table(host):
    return "sloth_resets" in host("nft list tables")


def read_log(host):
    return [line for line in host("cat /run/unit.sloth-mesh-watch.log").splitlines() if "resetting" in line]


@pytest.fixture(scope="module", params=[(), ("c",)], ids=["direct", "relays"])
def cluster(request):
    """Three nodes. The pod of `a` is on a bridge, as with sloth's own pod network, and that of `c` is routed, as with Calico."""
    install()
    with Lab() as lab:
        a, b, c = public(lab, "a", "b", "c")
        a(
            "ip address flush dev cni0; ip link add pods type bridge; ip link set cni0 master pods; ip link set pods up; "
            "ip address add 10.42.1.1/24 dev pods; sysctl -qw net.bridge.bridge-nf-call-iptables=1"
        )
        lab.up(relays=request.param)
        for host in (a, c):
            host("nft -f -", stdin=SERVICES.format(pod=b.pod_ip, host=b.mesh))
        for server in (b, b.pod):
            server.start("socat TCP-LISTEN:7,fork PIPE & exec cat")
            until(lambda server=server: server("ss -Hltn sport = 7"))
        yield lab, a, b, c


@pytest.fixture
def nodes(cluster):
    lab, a, b, c = cluster
    lab.heal()
    for one, other in ((a, b), (c, b), (a, c)):
        talk(one, other)
    until(lambda: not any(map(has_table, (a, b, c))))
    for host in (a, b, c):
        host(": >/run/unit.sloth-mesh-watch.log")
    return cluster


def test_connections_to_a_dead_peer_fail_until_the_peer_returns(nodes):
    lab, a, b, c = nodes
    routes = [(client, address) for client in (a.pod, c.pod, a) for address in (b.pod_ip, POD_SERVICE, HOST_SERVICE)]
    routes.append((a.pod, b.mesh))
    busy, pooled = ([Connection(*route) for route in routes] for _ in range(2))
    between_hosts = Connection(a, b.mesh)
    assert {each.write().read() for each in (*busy, *pooled, between_hosts)} == {"ok"}
    cut_off(lab, b)
    for each in (*busy, between_hosts):
        each.write(patience=60)
    assert [each.read() for each in busy] == [RESET] * len(routes)
    assert [each.write().read() for each in pooled] == [RESET] * len(routes)
    refusals = ["Connection refused", "No route to host", "No route to host"] * 3 + ["Connection refused"]
    assert [Connection(*route).opened for route in routes] == refusals
    assert list_dead(a) == list_dead(c) == [b.mesh]
    assert not read_log(b), "the node that is cut off blames nobody"
    a("nft delete table ip sloth_resets")  # as a reload of the host's firewall does
    until(lambda: list_dead(a))
    lab.heal()
    until(lambda: not has_table(a) and not has_table(c))
    assert {Connection(*route).opened for route in routes} == {"ok"}
    assert between_hosts.read() == "ok", "a connection like that of etcd survives"
    assert not read_log(b)


def test_node_that_is_cut_off_keeps_its_connections(nodes):
    lab, a, _, _ = nodes
    connection = Connection(a.pod, POD_SERVICE)
    cut_off(lab, a)
    connection.write(patience=60)
    lab.sleep(LONGER_THAN_DETECTION)
    lab.heal()
    assert connection.read() == "ok" and not read_log(a)


def test_peer_that_drops_icmp_is_not_taken_for_dead(nodes):
    _, a, b, c = nodes
    b("nft 'table ip quiet { chain out { type filter hook output priority 0; ip protocol icmp drop; }; }'")
    # Twice as long, so that a whole pause between WireGuard's keepalives is included. The pings show that `a` is not cut off.
    send = f"echo | socat -u - UDP:{b.mesh}:9; ping -nqc1 {c.mesh}"
    a(f"for _ in $(seq {LONGER_THAN_DETECTION * 4}); do {send}; sleep 0.5; done")
    b("nft delete table ip quiet")
    assert not read_log(a)


def test_rules_fail_open_without_the_watcher_and_go_with_the_mesh(nodes):
    lab, a, b, c = nodes
    cut_off(lab, b)
    until(lambda: not a.answers(b.mesh) and not c.answers(b.mesh) and list_dead(a) and list_dead(c))
    for host in (a, c):
        host("kill -STOP -$(cat /run/unit.sloth-mesh-watch)")
    lab.heal()
    talk(a, b)
    assert Connection(a.pod, POD_SERVICE).opened == "ok"
    until(lambda: not list_dead(a))
    a("systemctl restart sloth-mesh-watch")
    until(lambda: not has_table(a))
    assert has_table(c)
    c(stop_mesh(OWN).run)
    assert not has_table(c) and not c(f"{WATCHER} clear")


def test_peer_that_is_still_joining_is_not_taken_for_dead():
    install()
    with Lab() as lab:
        a, b, c = public(lab, "a", "b", "c")
        lab.up(relays=())
        cut_off(lab, b)
        a("systemctl stop sloth-mesh; systemctl start sloth-mesh")  # a new interface has never heard of b
        talk(a, c)
        a(f"ping -nq -w {LONGER_THAN_DETECTION} {b.mesh}", check=False)
        assert not read_log(a)
