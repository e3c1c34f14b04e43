"""`spec.mesh.trusted` with the real kernel: the tunnel's counters tell which way packets take."""

from __future__ import annotations

import pytest

from sloth.mesh.trusted_network_tunnel_bypass import HOST_PATHS, SETTINGS, UNIT
from sloth.node_setup.pod_network import pod_network_steps
from sloth.node_setup.track_and_undo_host_changes import UNINSTALL
from sloth.security.check_network_exposure import check_trusted_networks
from sloth.security.node_probe import build_probe_script, parse_probe_output
from tests.mesh.lab import Lab, install, until
from tests.mesh.traffic import Traffic
from tests.mesh.trusted import TRUSTED, await_direct, is_direct, measure_way, plug_hosts

TRACES = f"""ip rule; ip -4 route show table all | grep -e 'table 9090' -e probe; nft list tables | grep trusted
ls /sys/class/net | grep probe; cd /proc/sys/net/ipv4/conf; grep . all/rp_filter eth1/rp_filter eth1/src_valid_mark
ls {" ".join(HOST_PATHS)} /run/sloth/*trusted* /var/lib/sloth/stamps/*trusted 2>/dev/null"""
# What kube-proxy and portmap do: a Service, a masqueraded one, and a port of the host.
SERVICES = """table ip services {{
  chain to {{ type nat hook prerouting priority dstnat; ip daddr {{ 10.43.0.5, 10.43.0.6 }} dnat to {remote}
    ip saddr {remote} ip daddr {mesh} dnat to {local}; }}
  chain out {{ type nat hook postrouting priority srcnat; ct original ip daddr 10.43.0.6 masquerade; }}
}}
"""


def list_traces(host):
    return host(f"set +e; {TRACES}; true")


def drop_forwarded(host, match):
    host(f"nft 'table ip fault {{ chain f {{ type filter hook forward priority 0; {match} drop; }}; }}'")


@pytest.fixture(scope="module")
def rack():
    install()
    with Lab() as lab:
        switch = lab.switch("switch")
        switch("sysctl -qw net.bridge.bridge-nf-call-iptables=1")
        hosts = plug_hosts(lab, switch, "a", "b", "c")
        lab.up(trusted=TRUSTED)
        yield lab, switch, *hosts


@pytest.fixture
def direct(rack):
    await_direct(*rack[2:])
    return rack


def test_only_packets_between_pods_leave_the_tunnel(direct):
    _, _, a, b, _ = direct
    assert measure_way(a, b.pod_ip) == "lan"
    assert measure_way(a, b.mesh) == measure_way(a, "10.42.2.1") == measure_way(a, b.pod_ip, sender=a) == "tunnel"
    a("nft -f -", stdin=SERVICES.format(remote=b.pod_ip, local=a.pod_ip, mesh=a.mesh))
    assert measure_way(a, "10.43.0.5") == "lan"
    assert measure_way(a, "10.43.0.6") == measure_way(b, a.mesh) == "tunnel"


@pytest.mark.parametrize(
    ("place", "match"),
    [
        ("switch", "ip saddr 10.42.2.0/24"),
        ("switch", "ip daddr 10.42.2.0/24 ip length > 1300"),
        ("b", "iifname eth1 oifname cni0 ct state new"),
        ("b", "oifname eth1"),
    ],
)
def test_a_filter_in_one_direction_sends_only_its_pairs_into_the_tunnel(direct, place, match):
    _, switch, a, b, c = direct
    filtering = switch if place == "switch" else b
    traffic = Traffic(a, b)
    drop_forwarded(filtering, match)
    try:
        until(lambda: not is_direct(a, b) and not is_direct(b, a))
        assert measure_way(a, b.pod_ip) == "tunnel"
        until(lambda: measure_way(a, c.pod_ip) == "lan")
        print(traffic.end())
    finally:
        filtering("nft delete table ip fault")


@pytest.mark.parametrize(
    "loss",
    [
        "ip link set eth1 down; sleep 5; ip link set eth1 up",
        "nft flush ruleset",
        "ip rule delete priority 5180; ip rule delete priority 5180; ip route flush table 9090",
        # A boot: only files are left, and the address comes after the units.
        f"systemctl stop {UNIT.name}; systemctl stop sloth-mesh; rm -r /run/sloth; ip -4 address flush dev eth1; "
        f"systemctl start sloth-mesh; systemctl start {UNIT.name}; sleep 1; ip address add 192.168.77.12/24 dev eth1",
    ],
    ids=["flap", "firewall", "routes", "boot"],
)
def test_the_direct_way_returns_by_itself(direct, loss):
    _, _, a, b, _ = direct
    traffic = Traffic(a, b)
    b(loss)
    until(lambda: measure_way(a, b.pod_ip) == "lan")
    print(traffic.end())


def test_a_killed_service_loses_no_packet_and_up_starts_it(direct):
    lab, _, a, b, _ = direct
    traffic = Traffic(a, b)
    b(f"kill -KILL -$(cat /run/unit.{UNIT.name})")
    until(lambda: measure_way(a, b.pod_ip) == "tunnel")
    assert traffic.end().lost == 0
    lab.up(trusted=TRUSTED)
    await_direct(a, b)


def test_the_filters_of_a_node_admit_only_what_is_announced(direct):
    lab, switch, a, b, _ = direct
    other = lab.host("other").plug(switch, "192.168.77.99")
    other("ip route add default via 192.168.77.11; sysctl -qw net.ipv4.conf.all.arp_announce=2")

    def arrives(source, receiver, address):
        rule = f"type filter hook input priority 0; ip saddr {source} counter"
        receiver(f"nft 'table ip seen {{ chain c {{ {rule}; }}; }}'")
        other(f"ip address replace {source}/32 dev lo; ping -nqc2 -i0.2 -W0.3 -I {source} {address} || true")
        return "packets 0 " not in receiver("nft list table ip seen; nft delete table ip seen")

    assert arrives("10.42.2.9", a.pod, a.pod_ip)  # what `scan` says
    assert not arrives("10.42.9.9", a.pod, a.pod_ip)
    assert not arrives(b.mesh, a.pod, a.pod_ip)
    assert not arrives("10.42.2.9", a, a.mesh)
    assert not arrives("10.42.2.9", a, "10.42.1.1")
    drop_forwarded(a, f"ip saddr {b.pod_ip} ip daddr {a.pod_ip}")  # as a NetworkPolicy does
    is_admitted = b.pod.answers(a.pod_ip)
    a("nft delete table ip fault")
    assert not is_admitted


def test_scan_names_the_network(direct):
    answer = direct[2](f"set +e\n{build_probe_script(None, 'kubelet', control_plane=False)}")
    (finding,) = check_trusted_networks({"a": parse_probe_output(answer)})
    assert (finding.check, finding.subject) == ("exposure/trusted-network", TRUSTED[0])


def test_switching_loses_no_packet_and_leaves_nothing():
    install()
    with Lab() as lab:
        a, b, c = plug_hosts(lab, lab.switch("switch"), "a", "b", "c")
        c("ip link delete cni0")  # a node that has had no pod yet
        clean = list_traces(a)
        lab.up()
        assert f"start {UNIT.name}" in lab.planned(trusted=TRUSTED)
        assert list_traces(a) == clean
        traffic = Traffic(a, b)
        lab.up(trusted=TRUSTED)
        await_direct(a, b, c)
        assert measure_way(a, b.pod_ip) == "lan"
        assert not lab.planned(trusted=TRUSTED)
        lab.up()
        assert measure_way(a, b.pod_ip) == "tunnel"
        assert traffic.end().lost == 0
        assert list_traces(a) == clean

        lab.up(trusted=TRUSTED)
        await_direct(a, c)
        c(UNINSTALL)
        assert list_traces(c) == clean
        del lab.members["c"]
        lab.up(trusted=TRUSTED)
        await_direct(a, b)
        assert "10.42.3." not in a(f"cat {SETTINGS}; nft list table ip sloth_trusted; ip route show table all")


def test_jumbo_frames_under_a_firewall_that_forwards_only_pods():
    install()
    with Lab() as lab:
        switch = lab.switch("switch")
        a, b = plug_hosts(lab, switch, "a", "b")
        for host in (a, b):
            switch(f"ip link set dev {host.name} mtu 9000")
            host("ip link set eth1 mtu 9000; ip link set veth0 mtu 8920; iptables -P FORWARD DROP")
            host("sysctl -qw net.ipv4.conf.all.rp_filter=2")
        cluster = lab.up(trusted=TRUSTED, mtu=8920)
        for host in (a, b):
            (script,) = (x for x in pod_network_steps(host.node, cluster) if getattr(x, "path", "").endswith("/pod-network"))
            host("sh -s up", stdin=script.content)
        await_direct(a, b)
        assert measure_way(a, b.pod_ip) == "lan"
        assert "src_valid_mark:0" in list_traces(a)
