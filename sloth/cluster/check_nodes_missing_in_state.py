"""Prevents `up` from disconnecting a node that was added from another copy of the state.

If an earlier release of sloth added the node, the node itself is the only trace of that change.
"""

from __future__ import annotations

from dataclasses import dataclass

from sloth.cluster.refresh.queries import read_peers
from sloth.errors import StateError
from sloth.model.cluster_run_snapshot import Cluster
from sloth.model.lost_node_hints import REFRESH
from sloth.model.phase_and_request_types import Each, PhaseRun
from sloth.model.text_formatting import format_short_list
from sloth.phases.mesh.configure import build_mesh_view, is_mesh_current


@dataclass(frozen=True)
class RefuseUnrecordedNodes:
    """A phase that refuses to continue if a node is Ready and a mesh peer, but is missing from the state.

    A node that was joined manually is not a peer, and a removed node is not Ready.
    """

    title: str = "Find nodes missing from the state"

    def run(self, cluster: Cluster) -> PhaseRun:
        """Read the peers, but only if Kubernetes has an unknown node and the mesh is about to change. Raises StateError."""
        record = cluster.record
        facts = {node.name: cluster.fact(node.name) for node in cluster.control_plane if not record.node(node.name).missed}
        listed = {name: words for name, fact in facts.items() if (words := fact.get("kube.nodes").split())}
        ready = {word.removesuffix(":Ready") for words in listed.values() for word in words if word.endswith(":Ready")}
        unknown = ready - {lease.name for lease in record.leases}
        if not unknown or cluster.spec.mesh.kind == "tailscale":
            return cluster
        view = build_mesh_view(cluster)
        if any(is_mesh_current(cluster.node(name), view, facts[name]) for name in listed):
            return cluster
        peers = yield Each(title=self.title, scripts={name: read_peers(view.layout) for name in listed})
        if names := sorted(unknown.intersection(*peers.values())):
            summary = (
                f"the state of {record.cluster} lacks {format_short_list(names)}, which this run would cut off from the mesh"
            )
            detail = "An earlier release may have changed the cluster from its own copy of the state."
            raise StateError("state/diverged", summary, detail=detail, hint=REFRESH)
        return cluster
