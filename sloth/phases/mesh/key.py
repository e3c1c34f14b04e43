"""Generates a new WireGuard key for a node. The mesh phase then distributes the key."""

from __future__ import annotations

from dataclasses import replace

from sloth.mesh.interface_name_and_paths import Layout
from sloth.model.cluster_run_snapshot import Cluster
from sloth.model.node_step_types import Do


def new_key_step(layout: Layout) -> Do:
    """Return the step that replaces the key files. The interface keeps the old key until the peers are next applied."""
    private, public = layout.private_key, layout.public_key
    return Do(
        title="generate a new mesh key",
        run=f"umask 077; wg genkey >{private}.new && wg pubkey <{private}.new >{public}.new && "
        f"mv -fT {private}.new {private} && mv -fT {public}.new {public}",
    )


def without_mesh_stamp(cluster: Cluster, name: str) -> Cluster:
    """Drop the node's mesh completion marker from the facts, so that the mesh phase reads the node's key again."""
    fact = cluster.fact(name)
    values = {key: value for key, value in fact.values.items() if key != "stamp.mesh"}
    return replace(cluster, facts={**cluster.facts, name: replace(fact, values=values)})
