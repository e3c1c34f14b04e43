"""Keeps a run's artifacts and the state in line with the etcd version that the cluster actually runs.

Artifacts are fetched before any node is queried, based on the state or the lock file. If the nodes report a different version,
the nodes' version wins.
"""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import replace

from sloth.etcd.upgrade_path_rules import find_newest_version, get_delivered_etcd_version, get_installed_etcd_version
from sloth.model.cluster_run_snapshot import Cluster
from sloth.model.node import Node
from sloth.model.node_binary_and_image_types import Delivery
from sloth.model.phase_and_request_types import FetchArtifacts, PhaseRun, UpdateRecord


def fetch_running_etcd_version(cluster: Cluster) -> PhaseRun:
    """Fetch the image of the newest etcd version that the inspected control-plane nodes run.

    If the target Kubernetes version of an upgrade already has a newer etcd image, that image is kept.
    """
    installed = get_installed_etcd_version(cluster)
    if not installed:
        return cluster
    wanted = {
        version: installed
        if version == cluster.record.kubernetes_version
        else find_newest_version([installed, get_delivered_etcd_version(delivery)])
        for version, delivery in _get_deliveries_by_version(cluster).items()
    }
    return (yield from fetch_etcd(cluster, wanted))


def fetch_etcd(cluster: Cluster, wanted: Mapping[str, str]) -> PhaseRun:
    """Fetch the given etcd version for each Kubernetes version, unless the run already has it or uses no etcd image."""
    delivered = {
        version: get_delivered_etcd_version(delivery) for version, delivery in _get_deliveries_by_version(cluster).items()
    }
    missing = {version: etcd for version, etcd in wanted.items() if delivered[version] not in ("", etcd)}
    if not missing:
        return cluster
    deliveries = yield FetchArtifacts(architectures=tuple(cluster.delivery.by_architecture or ()), etcd=missing)
    nodes = tuple(without_baked_artifacts(node) if node.is_control_plane else node for node in cluster.nodes)
    return replace(cluster, nodes=nodes, delivery=deliveries[cluster.version], deliveries=deliveries)


def record_component_versions(cluster: Cluster) -> PhaseRun:
    """Save the run's component versions, so that the etcd version is known before connecting or if all members are lost."""
    components = cluster.delivery.components
    if not components or components == cluster.record.components.get(cluster.version):
        return cluster
    saved = yield UpdateRecord(change=lambda record: record.with_components(cluster.version, components))
    return replace(cluster, record=saved)


def without_baked_artifacts(node: Node) -> Node:
    """Return the node marked as needing artifacts that are not baked into its machine image."""
    return replace(node, machine=replace(node.machine, profile=replace(node.machine.profile, baked=False)))


def _get_deliveries_by_version(cluster: Cluster) -> dict[str, Delivery]:
    return {**cluster.deliveries, cluster.version: cluster.delivery}
