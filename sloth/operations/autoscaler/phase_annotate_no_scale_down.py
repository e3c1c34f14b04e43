"""Annotates the nodes that cluster-autoscaler must not remove.

The annotation is needed because cluster-autoscaler evicts a node's pods before asking sloth to delete the node.
"""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import dataclass
from functools import partial
from typing import TYPE_CHECKING

from sloth.addon_manager.locate_ingress_controller import find_address_node
from sloth.addon_manager.render_manifest_templates import DATABASE
from sloth.contracts.distribution import Distribution
from sloth.model.autoscaler_server_placement import KEEP_REASON_ANNOTATION, SCALE_DOWN_DISABLED
from sloth.model.cluster_run_snapshot import Cluster
from sloth.model.phase_and_request_types import PhaseRun
from sloth.model.replicated_volumes import COPY_OF
from sloth.operations.autoscaler.phase_inspect import list_autoscaled_nodes
from sloth.phases.find_control_plane_node import build_api_request, require_working_server
from sloth.phases.machines.check_deletion_protection import list_protected_resources
from sloth.phases.volumes.guard import find_volumes_only_on_nodes

if TYPE_CHECKING:
    from sloth.kube import Client


@dataclass(frozen=True)
class AnnotateKeptNodes:
    """A phase that disables the scale-down of the nodes that must stay, and enables it again when the reason has ended."""

    distribution: Distribution
    title: str = "Annotate the nodes that must stay"

    def run(self, cluster: Cluster) -> PhaseRun:
        """Annotate the nodes. Raises SlothError, and changes no annotation, if the cloud or the API does not respond."""
        server = require_working_server(cluster)
        names = sorted(name for name in list_autoscaled_nodes(cluster) if cluster.record.node(name).joined)
        reasons: dict[str, str] = {}
        if names:
            for volume in (yield from find_volumes_only_on_nodes(self.distribution, server, names, cluster, patient=False)):
                if len(volume.nodes) == 1:  # a replicated volume survives the loss of one node
                    reasons[volume.nodes[0]] = "local volume"
            reasons |= {item.node: "deletion protection" for item in (yield from list_protected_resources(names, cluster))}
        reasons[find_address_node(cluster)] = "address of the sites"
        work = partial(annotate_nodes, {name: reasons.get(name, "") for name in names})
        yield build_api_request("annotate nodes", server, cluster, work)
        return cluster


def annotate_nodes(reasons: Mapping[str, str], client: Client, _say: object = None) -> bool:
    """Update the annotations, and return whether any changed. `reasons` maps each autoscaled node to why it must stay, or ""."""
    pods = [pod for label in (DATABASE, COPY_OF) for pod in client.list("pods", "*", labels=label, fields="status.phase=Running")]
    databases = {pod["spec"].get("nodeName") for pod in pods}
    has_changed = False
    for node in client.list("nodes"):
        name, annotations = node["metadata"]["name"], node["metadata"].get("annotations") or {}
        if KEEP_REASON_ANNOTATION not in annotations and annotations.get(SCALE_DOWN_DISABLED) == "true":
            continue
        reason = reasons.get(name) or ("database" if name in reasons and name in databases else None)
        wanted = {KEEP_REASON_ANNOTATION: reason, SCALE_DOWN_DISABLED: reason and "true"}
        if (reason or KEEP_REASON_ANNOTATION in annotations) and any(
            annotations.get(key) != value for key, value in wanted.items()
        ):
            client.patch("nodes", name, {"metadata": {"annotations": wanted}})
            has_changed = True
    return has_changed
