"""The unit of `spec.mesh.trusted` under the real systemd. tests/mesh/test_trusted.py has the packets."""

from __future__ import annotations

from contextlib import closing
from dataclasses import replace
from ipaddress import IPv4Network

import pytest

from sloth.mesh.trusted_network_tunnel_bypass import SCRIPT, UNIT
from sloth.node_setup.track_and_undo_host_changes import UNINSTALL
from sloth.phases.gather_node_facts import Inspect
from sloth.phases.mesh.configure import Mesh
from tests.lab.mesh_lab import Bare, Lab, LogIn, docker, eventually

pytestmark = pytest.mark.lab
TRACES = """{ ip rule; ip route show table all; ip link; nft list tables; systemctl list-units --all
find /etc /usr/local /run/sloth /var/lib/sloth; } 2>/dev/null | grep -E 'sloth.*trusted|sloth-probe|(lookup|table) 9090'
grep 1 /proc/sys/net/ipv4/conf/eth0/src_valid_mark; true"""


def up(lab, *, trusts):
    nodes = tuple(replace(node, machine=replace(node.machine, existing=True)) for node in lab.cluster(2).nodes)
    network = IPv4Network(f"{nodes[0].machine.private_address}/24", strict=False)
    cluster = lab.cluster(2, trusted=(str(network),) if trusts else ())
    return lab.phases(replace(cluster, nodes=nodes), LogIn(), Inspect(Bare(), lenient=True), Mesh())


def await_direct(lab):
    eventually(lambda: all("=direct" in lab.inside(node, f"{SCRIPT} state") for node in ("n-1", "n-2")), timeout=90)


def test_it_outlasts_a_kill_and_a_boot_and_leaves_nothing():
    with closing(Lab()) as lab:
        up(lab, trusts=True)
        lab.inside("n-1", f"sysctl -w net.ipv4.conf.all.rp_filter=1 net.ipv4.conf.eth0.rp_filter=1; systemctl kill {UNIT.name}")
        docker("restart", lab.container("n-2"))
        lab.booted("n-2")
        for node in ("n-1", "n-2"):
            lab.inside(node, "sysctl -w net.ipv4.ip_forward=1")  # as the preparation of a node does
        eventually(lambda: "=running" in lab.inside("n-1", f"{SCRIPT} state"), timeout=90)
        await_direct(lab)
        assert not up(lab, trusts=True).changed
        up(lab, trusts=False)
        assert lab.inside("n-1", TRACES) == ""
        up(lab, trusts=True)
        await_direct(lab)
        lab.inside("n-1", UNINSTALL)
        assert lab.inside("n-1", TRACES) == ""
