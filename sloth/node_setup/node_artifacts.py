"""Selects the programs and images that one node gets."""

from __future__ import annotations

from dataclasses import replace

from sloth.model.cluster_run_snapshot import Cluster
from sloth.model.match_affinity_and_taints import list_untolerated_taints
from sloth.model.node import Node
from sloth.model.node_binary_and_image_types import Artifact
from sloth.node_setup.labels_taints_kubelet_config import taints


def list_node_artifacts(node: Node, cluster: Cluster) -> tuple[Artifact, ...]:
    """List the artifacts of the node's role, without the images of pods that its taints keep away."""
    delivery = cluster.delivery
    is_tainted = bool(delivery.untainted_images) and bool(list_untolerated_taints({}, taints(node, cluster)))
    unused = delivery.untainted_images if is_tainted else frozenset()
    of_role = (artifact for artifact in delivery.artifacts if node.role in artifact.roles)
    return tuple(artifact for artifact in of_role if artifact.kind != "image" or artifact.name not in unused)


def with_images_on_all_nodes(cluster: Cluster) -> Cluster:
    """Return the cluster with no image omitted because of taints. A node that was prepared this way has all that it needs."""
    return replace(cluster, delivery=replace(cluster.delivery, untainted_images=frozenset()))
