"""Joins all missing workers in parallel."""

from __future__ import annotations

from dataclasses import dataclass

from sloth.certificates.sign_kubelet_certificates import sign_missing_certificates
from sloth.contracts.distribution import Distribution
from sloth.model.cluster_run_snapshot import Cluster
from sloth.model.phase_and_request_types import PhaseRun
from sloth.phases.find_control_plane_node import find_working_server
from sloth.phases.kubernetes.create_or_join_control_plane import (
    evict_predecessor,
    join_nodes_in_parallel,
    list_unjoined_nodes,
    record_reported_joins,
)


@dataclass(frozen=True)
class Workers:
    """A phase that ensures that all workers have joined and that every kubelet has its certificate."""

    distribution: Distribution
    title: str = "Workers"

    def run(self, cluster: Cluster) -> PhaseRun:
        """Join the missing workers with a single join token, and sign any missing kubelet certificates."""
        cluster = yield from record_reported_joins(cluster, cluster.workers)
        missing = list_unjoined_nodes(cluster, cluster.workers)
        server = find_working_server(cluster)
        if missing and server:
            for node in missing:
                cluster = yield from evict_predecessor(self.distribution, server, node, cluster)
            cluster = yield from join_nodes_in_parallel(self.distribution, server, missing, cluster, "workers")
        members = [node for node in cluster.nodes if node.name in cluster.facts and cluster.record.node(node.name).joined]
        return (yield from sign_missing_certificates(self.distribution, members, cluster))
