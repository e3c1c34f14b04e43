"""Phase: cordon, uncordon or drain nodes that sloth knows only from the API, such as the nodes of a managed cluster."""

from __future__ import annotations

from collections.abc import Collection
from dataclasses import dataclass
from functools import partial

from sloth.errors import UsageError
from sloth.managed.list_and_drain_nodes import drain_members
from sloth.managed.reconcile_pools import ListMembers, warn_of_drain
from sloth.model.cluster_run_snapshot import Cluster
from sloth.model.phase_and_request_types import PhaseRun
from sloth.operations.nodes.phase_cordon import set_node_cordon
from sloth.phases.find_control_plane_node import build_api_request


@dataclass(frozen=True)
class MaintainManagedNodes:
    """Cordon, uncordon or drain the named nodes, one at a time. `title` selects the action."""

    title: str  # `Cordon`, `Uncordon` or `Drain`
    names: tuple[str, ...]
    seconds: float = 0.0
    force: Collection[str] = ()

    def run(self, cluster: Cluster) -> PhaseRun:
        """Apply the action to each node. Raises UsageError or KubernetesError."""
        cluster = yield from ListMembers().run(cluster)
        members = {member.name: member for member in cluster.members}
        if unknown := [name for name in self.names if name not in members]:
            summary, known = f"{cluster.spec.name} has no node {', '.join(unknown)}", ", ".join(members) or "none"
            raise UsageError("usage/unknown-node", summary, detail=f"its nodes: {known}", hint="sloth nodes list")
        if self.title == "Drain":
            yield from warn_of_drain(cluster, [members[name] for name in self.names])
        for name in dict.fromkeys(self.names):
            work = partial(set_node_cordon, name, self.title == "Cordon")
            if self.title == "Drain":
                work = partial(
                    drain_members, cluster.spec, [members[name]], seconds=self.seconds, budgets=self.force, pods=cluster.lost_pods
                )
            yield build_api_request(f"{self.title.lower()} {name}", None, cluster, work, awaits=self.title == "Drain")
        return cluster
