"""Fetches the binaries and images for the nodes' CPU architectures, and saves each node's architecture in the state.

Phases call these functions as soon as the architectures are known.
"""

from __future__ import annotations

from collections.abc import Iterable
from dataclasses import replace

from sloth.model.architecture import ARCHITECTURES
from sloth.model.cluster_run_snapshot import Cluster
from sloth.model.phase_and_request_types import FetchArtifacts, PhaseRun, UpdateRecord
from sloth.phases.fetch_running_etcd_version import fetch_running_etcd_version


def ensure_artifacts(cluster: Cluster, names: Iterable[str]) -> PhaseRun:
    """Fetch the artifacts for these nodes' architectures, unless they are already present or the command installs nothing."""
    have = cluster.delivery.by_architecture
    wanted = {cluster.architecture(name) for name in names}
    if have is None:
        return cluster
    missing = [architecture for architecture in ARCHITECTURES if architecture in wanted - set(have)]
    if missing:
        # List the existing architectures first, so that the new ones get the same origin and therefore the same image tags.
        deliveries = yield FetchArtifacts(architectures=(*have, *missing))
        cluster = replace(cluster, delivery=next(iter(deliveries.values())), deliveries=deliveries)
    return (yield from fetch_running_etcd_version(cluster))


def record_architectures(cluster: Cluster) -> PhaseRun:
    """Save each node's architecture, so that later runs know it before they connect."""
    found = {node.name: cluster.architecture(node.name) for node in cluster.nodes}
    record = cluster.record
    new = {name: each for name, each in found.items() if record.node(name).architecture != each}
    if new:
        record = yield UpdateRecord(change=lambda record: record.with_architectures(new))
    return replace(cluster, record=record)
