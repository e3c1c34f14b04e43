"""Applies `spec.mesh.trusted`, which lets nodes on a trusted network exchange traffic without encryption."""

from __future__ import annotations

from dataclasses import replace

from sloth.mesh.render_wireguard_config import MeshView
from sloth.mesh.trusted_network_tunnel_bypass import HOST_PATHS, find_members, list_trusted_steps, remove_trusted_network
from sloth.model.cluster_run_snapshot import Cluster
from sloth.model.node_inspection_facts import Facts
from sloth.model.node_step_types import Put, Step, script_from_steps
from sloth.model.phase_and_request_types import Each, PhaseRun, Say
from sloth.model.text_formatting import format_short_list
from sloth.phases.completion_marker import FOLDER, digest_steps, with_stamp

UNENCRYPTED = "pods talk unencrypted on the trusted network, where any machine can read and forge their packets"
_STAMP = "mesh-trusted"


def find_trusted_changes(cluster: Cluster, view: MeshView) -> dict[str, list[Step]]:
    """Map each node whose trusted neighbours differ from the spec to the steps that update them."""
    members = find_members(view, cluster.spec.mesh.trusted)
    changes: dict[str, list[Step]] = {}
    for node in cluster.answering:
        fact = cluster.fact(node.name)
        steps = list_trusted_steps(node, view, members)
        if steps and _is_outdated(fact, steps):
            changes[node.name] = with_stamp(_STAMP, steps, HOST_PATHS)
        elif not steps and fact.get("mesh.trusted"):
            changes[node.name] = [remove_trusted_network(f"{FOLDER}/{_STAMP}")]
    return changes


def _is_outdated(fact: Facts, steps: list[Step]) -> bool:
    """Return whether the node's trusted network settings need an update.

    A node that `--target` skips does not start trusting a network. If it already trusts one, its list of trusted neighbours is
    still updated, just as its WireGuard peers are.
    """
    if fact.get("mesh.trusted") != "running":
        return not fact.is_untouched
    return fact.get(f"stamp.{_STAMP}") != f"{digest_steps(steps)} ok"


def update_trusted_neighbours(cluster: Cluster, view: MeshView) -> PhaseRun:
    """Add or remove the nodes' trusted neighbours. The order does not matter, because each pair negotiates its own route."""
    changes = find_trusted_changes(cluster, view)
    if not changes:
        return cluster
    trusting = [name for name, steps in changes.items() if any(isinstance(step, Put) for step in steps)]
    if trusting:
        yield Say(text=f"{UNENCRYPTED}: {format_short_list(trusting)}", warning=True)
    yield Each(title="update the trusted network", scripts={name: script_from_steps(steps) for name, steps in changes.items()})
    return replace(cluster, changed=cluster.changed | set(changes))
