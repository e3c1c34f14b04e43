"""Tracks the mesh clients and linked clusters that were removed from the spec but that unreachable nodes still allow."""

from __future__ import annotations

from dataclasses import replace

from sloth.mesh.wireguard_client_config import entry_nodes
from sloth.model.cluster_run_snapshot import Cluster
from sloth.model.node import Node
from sloth.model.phase_and_request_types import PhaseRun, UpdateRecord


def record_revoked_access(cluster: Cluster) -> PhaseRun:
    """Record the revoked clients and links that unreachable nodes still allow, and report them on every run.

    Call this after the reachable nodes have been updated to allow only the clients and links in the spec.
    """
    changes = {}
    for node in cluster.nodes:
        known = cluster.record.node(node.name)
        is_behind = known.was_reached and not cluster.answers(node.name)
        guests = tuple(dict.fromkeys([*known.revoked_guests, *_list_revoked_guests(node, cluster)])) if is_behind else ()
        if guests:
            cluster = cluster.with_waiting(f"shutting out {', '.join(guests)}, which it still lets in", [node.name])
        if guests != known.revoked_guests and not cluster.fact(node.name).is_untouched:
            changes[node.name] = {"revoked_guests": guests}
    if not changes:
        return cluster
    return replace(cluster, record=(yield UpdateRecord(change=lambda record: record.with_nodes(changes))))


def _list_revoked_guests(node: Node, cluster: Cluster) -> list[str]:
    """List the clients and links from the saved spec that the node allowed, and that now lose some or all of their access."""
    mesh = cluster.spec.mesh
    recorded = cluster.record.document.get("spec", {}).get("mesh", {})
    linked = {link.cluster for link in mesh.links}
    found = [f"cluster {link['name']}" for link in cluster.record.links if link["name"] not in linked]
    # If the spec has different relays, the state no longer shows which nodes accepted clients.
    named = recorded.get("relays")
    has_other_relays = (tuple(named) if isinstance(named, list) else None) != mesh.relays
    if node not in entry_nodes(cluster) and not has_other_relays:
        return found
    reaches = {client.public_key: set(client.reach) for client in mesh.clients}
    for client in recorded.get("clients", ()):
        reach = reaches.get(client["publicKey"])
        if reach is None or not reach.issuperset(client.get("reach", ())):
            found.append(f"client {client['name']}")
    return found
