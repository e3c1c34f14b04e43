"""Rules for a mesh on Tailscale: logins, routes and pairs."""

from __future__ import annotations

from collections.abc import Iterator
from itertools import combinations
from typing import Any

from sloth.health.finding_constructors import UP, critical, healthy, unknown, warning
from sloth.health.rule_input_types import View
from sloth.mesh.tailscale.node_steps import SCRIPT
from sloth.mesh.tailscale.parse_tailnet_status import find_unrouted_nodes, is_carrying_traffic, read_peers
from sloth.model.finding import Finding
from sloth.model.spec import TAILSCALE_MTU


def is_on_tailnet(view: View) -> bool:
    return any(is_carrying_traffic(view.fact(name)) for name in view.names)


def check_tailnet(view: View) -> Iterator[Finding]:
    """Check each node's Tailscale state, and then the connections between pairs of nodes."""
    unrouted = find_unrouted_nodes(map(view.fact, view.names))
    for name in view.names:
        yield from _check_node(view, name, routed=name not in unrouted)
    rows = list(iter_tailnet_pair_rows(view))
    for row in (row for row in rows if row["answers"] is False):
        one, other = row["nodes"]
        hint = f"sloth mesh check {one}"
        yield critical(
            "mesh",
            f"{one} {other}",
            f"{one} and {other} are unreachable in the tailnet: {row['why'] or 'no response'}",
            hint,
            code="mesh-pair-silent",
        )
    if connected := [row for row in rows if row["answers"]]:
        relayed = sum(row["way"] == "relayed" for row in connected)
        yield healthy("mesh", "", f"{len(connected)} pairs of nodes are connected through Tailscale, {relayed} of them relayed")


def _check_node(view: View, name: str, *, routed: bool) -> Iterator[Finding]:
    """Report the worst Tailscale problem of a node."""
    fact, status = view.fact(name), f"sloth ssh {name} -- {SCRIPT} tailscale status"
    if not view.answered(name):
        yield unknown("mesh", name, "not read: the node is unreachable", f"sloth ssh {name}")
    elif (state := fact.get("tailnet.state")) != "Running":
        yield critical("mesh", name, f"Tailscale is not running{state and f': {state}'}", UP, code="mesh-down")
    elif fact.get("tailnet.applied") != "ok":
        yield critical("mesh", name, "its routes or rules for the tailnet are missing", UP, code="mesh-down")
    elif rival := fact.get("tailnet.rival"):
        yield critical("mesh", name, f"the device {rival} serves its addresses", status, code="mesh-down")
    elif not routed:
        yield critical(
            "mesh", name, "other nodes lack its routes: see the device, its approvals and the policy", UP, code="mesh-down"
        )
    elif fact.get("tailnet.mode") != "on":
        yield warning("mesh", name, "a change of the mesh's kind is not finished", UP, code="mesh-change-unfinished")
    elif fact.get("tailnet.online") != "yes":
        yield warning(
            "mesh",
            name,
            "it has lost the coordination server, and would stay out after a restart",
            status,
            code="mesh-coordinator-lost",
        )
    elif expires := fact.get("tailnet.expires"):
        yield warning(
            "mesh",
            name,
            f"its login expires on {expires[:10]}",
            "tag the device, or disable its key expiry",
            code="mesh-login-expiring",
        )


def iter_tailnet_pair_rows(view: View) -> Iterator[dict[str, Any]]:
    """Yield a status row for each pair of nodes, in the same format as the WireGuard mesh in `sloth.health.mesh`."""
    peers = {name: read_peers(view.fact(name)) for name in view.names}
    for one, other in combinations(view.names, 2):
        ends = [peers[a][b] for a, b in ((one, other), (other, one)) if b in peers[a]]
        verdicts, relay = {end.verdict for end in ends}, max((end.relay for end in ends), default="")
        answers = verdicts == {"ok"} if ends else None
        why = (
            "a route is missing" if "no-route" in verdicts else "Tailscale has found no direct way" if answers and relay else None
        )
        yield {
            "nodes": [one, other],
            "answers": answers,
            "handshake": min((end.handshake for end in ends if end.handshake is not None), default=None),
            "way": ("relayed" if relay else "direct") if answers else None,
            "relay": relay if answers and relay else None,
            "why": why,
            "mtu": TAILSCALE_MTU if answers else None,
            "narrow": False,
            "round_trip": min((end.milliseconds for end in ends if end.milliseconds is not None), default=None),
        }
