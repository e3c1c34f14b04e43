"""Checks whether the pods of neighbouring nodes on a trusted network communicate directly, without the tunnel."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Iterator

from sloth.health.finding_constructors import UP, warning
from sloth.health.rule_input_types import View
from sloth.model.finding import Finding
from sloth.model.text_formatting import format_short_list

_VERDICT = "mesh.lan."  # + peer; printed by sloth/mesh/files/trusted.sh


def describe_pod_route(view: View, one: str, other: str) -> dict[str, str | None]:
    """Return the fields `pods` and `pods_why` of a pair's row; none unless the two are neighbours."""
    verdicts = {node: view.fact(node).get(_VERDICT + peer) for node, peer in ((one, other), (other, one))}
    if not any(verdicts.values()):
        return {}
    if set(verdicts.values()) <= {"direct", ""}:  # one end is enough: it knows that both directions work
        return {"pods": "lan", "pods_why": None}
    return {"pods": "tunnel", "pods_why": _explain_tunnel(view, verdicts)}


def _explain_tunnel(view: View, verdicts: dict[str, str]) -> str:
    for node, verdict in verdicts.items():
        if not view.answered(node):
            return f"{node} does not respond"
        if not verdict or view.fact(node).get("mesh.trusted") == "stopped":
            return f"{node} sends no probes"
        if verdict == "no-route":
            return f"{node} has no link to its neighbour"
    deaf = [node for node, verdict in verdicts.items() if verdict == "unheard"]
    return f"probes with pod addresses do not reach {' and '.join(deaf)}" if deaf else "the way is changing"


def check_trusted_network(view: View) -> Iterator[Finding]:
    """Report nodes that send no probes, and neighbours that have fallen back to the tunnel."""
    states = {name: view.fact(name).get("mesh.trusted") for name in view.names}
    fallen: dict[str, list[str]] = defaultdict(list)
    for name, state in states.items():
        if state == "stopped":
            yield warning("mesh", name, "its service for the trusted network is stopped or disabled", UP, code="mesh-lan-stopped")
            continue
        for peer, verdict in view.fact(name).below(_VERDICT).items():
            if name < peer and verdict != "direct" and states.get(peer) == "running":
                fallen[name].append(peer)
    for name, peers in fallen.items():
        summary = f"its pods reach those of {format_short_list(peers)} through the tunnel, not over the trusted network"
        yield warning("mesh", name, summary, "sloth mesh status", code="mesh-lan-unused")
