"""Phase: wait for the control plane to respond, because an interrupted rotation may have just stopped a node."""

from __future__ import annotations

from dataclasses import dataclass

from sloth.certificates.renew_control_plane_phase import is_server_down
from sloth.model.cluster_run_snapshot import Cluster
from sloth.model.phase_and_request_types import Phase, PhaseRun
from sloth.phases.nodes.rolling.batch import pause_between_batches

_PAUSES = (5, 10, 15)  # seconds


@dataclass(frozen=True)
class AwaitServers:
    """A phase that repeats the inspection while an API server or etcd is down. The rotation's guard checks the last result."""

    inspect: Phase
    title: str = "Wait for the control plane"

    def run(self, cluster: Cluster) -> PhaseRun:
        """Wait for the API servers and etcd. Contacts no node if all are up."""
        for seconds in _PAUSES:
            down = [node for node in cluster.control_plane if is_server_down(cluster.fact(node.name))]
            if not down:
                break
            yield from pause_between_batches(down[0], seconds)
            cluster = yield from self.inspect.run(cluster)
        return cluster
