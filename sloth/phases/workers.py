"""Phase: join all missing workers in parallel."""

from __future__ import annotations

from dataclasses import dataclass

from sloth.contracts.distribution import Distribution
from sloth.model.cluster import Cluster
from sloth.model.phase import PhaseRun
from sloth.phases.control_plane import evict_predecessor, join_at_once, missing_members, remember_members
from sloth.phases.server import working_server


@dataclass(frozen=True)
class Workers:
    """All workers are members."""

    distribution: Distribution
    title: str = "Workers"

    def run(self, cluster: Cluster) -> PhaseRun:
        """One join token for all of them."""
        cluster = yield from remember_members(cluster, cluster.workers)
        missing = missing_members(cluster, cluster.workers)
        server = working_server(cluster)
        if not missing or server is None:
            return cluster
        for node in missing:
            cluster = yield from evict_predecessor(self.distribution, server, node, cluster)
        return (yield from join_at_once(self.distribution, server, missing, cluster, "workers"))
