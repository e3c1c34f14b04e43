"""Phase: prevent the removal of a node that has volumes or deletion protection.

cluster-autoscaler checks only pods, and so ignores volumes and deletion protection.
"""

from __future__ import annotations

from dataclasses import dataclass
from functools import partial
from typing import TYPE_CHECKING

from sloth.kube.workloads.balancer_targets import build_cordon_patch
from sloth.model.cluster_run_snapshot import Cluster
from sloth.model.phase_and_request_types import Api, PhaseRun
from sloth.phases.find_control_plane_node import require_working_server

if TYPE_CHECKING:
    from sloth.kube import Client


@dataclass(frozen=True)
class KeepNode:
    """Put a node back into service."""

    name: str
    title: str = "Keep the node"

    def run(self, cluster: Cluster) -> PhaseRun:
        """Allow pods on the node again. Raises SlothError if the API does not respond."""
        name = self.name
        yield Api(
            title=f"let pods onto {name} again",
            node=name,
            servers=(require_working_server(cluster),),
            work=partial(undo_autoscaler_cordon, name),
        )
        return cluster


def undo_autoscaler_cordon(name: str, client: Client, _say: object = None) -> bool:
    """Undo the taint and cordon of cluster-autoscaler; False if the node has no such taint."""
    (node,) = client.look_up([(client.resource("nodes"), "", name)])
    patch = build_cordon_patch(node, on=False) if node else {"spec": {}}
    if node is None or "taints" not in patch["spec"]:
        return False
    version = {"resourceVersion": node["metadata"]["resourceVersion"]}  # the list is replaced as a whole
    client.patch("nodes", name, {**patch, "metadata": patch.get("metadata", {}) | version})
    return True
