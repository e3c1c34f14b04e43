"""Subnet routes that would cut a host off. tests/mesh/test_tailscale.py has the real tailscaled."""

import json
import os
import subprocess
from dataclasses import replace

import pytest

from sloth.errors import ConnectError
from sloth.mesh.tailscale.node_steps import SCRIPT
from sloth.mesh.tailscale.route_conflicts import ask_for_routes, refuse_covering_routes
from tests.unit.phases.orders import cluster

NODE = cluster("cp-1").nodes[0]
NODE = replace(NODE, lease=replace(NODE.lease, pod_cidr="10.42.1.0/24"))
HOST = """ip() { case $* in
  '-4 route show') printf '%s\\n' 'default via 192.168.1.1 dev eth0' '192.168.1.0/24 dev eth0 proto kernel scope link' \\
    '100.64.0.0/10 dev wwan0 scope link' '10.42.2.0/24 dev sloth0 proto 90' 'unreachable 10.90.0.0/16' ;;
  '-6 route show') echo 'fd00:1::/64 dev eth0 proto ra metric 100' ;;
  '-4 rule show') printf '0:\\tfrom all lookup local\\n%b\\n5270:\\tfrom all lookup 52\\n' "$RULE" ;;
  'route get 172.20.0.5') echo '172.20.0.5 via 192.168.1.1 dev eth0 src 192.168.1.10' ;;
  'route get'*) echo "$3 dev sloth0 src 10.90.0.1" ;;
esac; }
ss() { printf '0 0 %s\\n' '[::ffff:192.168.1.10]:22 [::ffff:172.20.0.5]:50000' '10.90.0.1:22 10.90.0.2:50000'; }
tailscale() { if [ "$1" = status ]; then echo "$STATUS"; else echo "$PREFS"; fi; }
"""


def check(route, rule="", accepted=False):
    """The fields are those of `tailscale status --json` (tailscale/tailscale, ipn/ipnstate)."""
    own = {"HostName": "self", "AllowedIPs": ["192.168.1.0/24"]}
    peer = {"HostName": "nas", "AllowedIPs": ["100.64.0.7/32", route], "Addrs": ["192.168.1.20:41641"], "Online": False}
    status = json.dumps({"Self": own, "Peer": {"nodekey:1": peer}}, indent=2)
    env = {"PATH": os.environ["PATH"], "STATUS": status, "PREFS": json.dumps({"RouteAll": accepted}, indent="\t"), "RULE": rule}
    script = HOST + ask_for_routes(NODE).run.replace(SCRIPT, "/nonexistent")
    refuse_covering_routes(NODE, subprocess.run(["sh", "-c", script], env=env, capture_output=True, text=True, check=True).stdout)


@pytest.mark.parametrize(
    ("route", "lost"),
    [
        ("192.168.1.0/24", "192.168.1.0/24"),
        ("192.168.0.0/16", "192.168.1.0/24"),
        ("192.168.1.20/32", "192.168.1.20/32"),
        ("fd00::/16", "fd00:1::/64"),
        ("172.16.0.0/12", "172.20.0.5/32"),
        ("10.0.0.0/8", "10.42.1.0/24"),
    ],
)
def test_a_route_that_covers_what_the_host_needs_is_refused_until_a_rule_keeps_it_local(route, lost):
    for rule in ("", f"6000:\\tfrom all to {lost} lookup main"):
        with pytest.raises(ConnectError) as refused:
            check(route, rule)
        assert refused.value.code == "mesh/route-covers-host"
        assert f"nas advertises {route}" in refused.value.detail and f"rule add to {lost} priority" in refused.value.detail
    check(route, f"2500:\\tfrom all to {lost.removesuffix('/32')} lookup main")
    check(route, accepted=True)


@pytest.mark.parametrize("route", ["192.168.2.0/24", "0.0.0.0/0", "::/0", "10.42.2.0/24", "10.90.0.2/32", "10.42.1.0/24"])
def test_other_routes_are_accepted(route):
    assert check(route) is None
