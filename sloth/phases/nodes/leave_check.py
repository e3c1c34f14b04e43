"""Checks whether nodes can safely leave the cluster, and marks them as leaving."""

from __future__ import annotations

from collections.abc import Collection
from dataclasses import dataclass, replace

from sloth.contracts.distribution import Distribution
from sloth.contracts.lifecycle import HasEtcd
from sloth.etcd.connection_settings import EtcdAccess
from sloth.etcd.member_and_snapshot_steps import check_snapshot_space
from sloth.model.cluster_run_snapshot import Cluster
from sloth.model.node_step_types import Script
from sloth.model.phase_and_request_types import Each, PhaseRun, UpdateRecord
from sloth.model.saved_cluster_state import Record
from sloth.phases.find_control_plane_node import require_known_names, require_working_server
from sloth.phases.kubernetes.etcd_quorum_guard import guard_removal


@dataclass(frozen=True)
class LeaveCheck:
    """A phase that checks etcd's quorum, and the disk space for an etcd snapshot, before a removal starts."""

    distribution: Distribution
    names: tuple[str, ...]
    title: str = "Quorum guard"

    def run(self, cluster: Cluster) -> PhaseRun:
        """Run the checks. Raises UsageError for an unknown node, KubernetesError `etcd/quorum`, or StepError `node/disk-full`."""
        names = require_known_names(cluster, self.names)
        roles = {lease.name: lease.role for lease in cluster.record.leases}
        servers = [name for name in names if roles[name] == "control-plane"]
        if servers and isinstance(self.distribution, HasEtcd):
            server = require_working_server(cluster, avoid=names)
            leaving = yield from guard_removal(self.distribution, server, servers, cluster)
            if any(not member.learner for member in leaving):
                asked = _room(self.distribution.etcd_access())
                yield Each(title=f"check the free space on {server.name}", scripts={server.name: asked})
        return cluster


def _room(access: EtcdAccess) -> Script[None]:
    yield check_snapshot_space(access)


@dataclass(frozen=True)
class MarkLeaving:
    """A phase that marks nodes as leaving, so that the next `sloth up` removes exactly these nodes."""

    names: tuple[str, ...]
    title: str = "Record leaving nodes"

    def run(self, cluster: Cluster) -> PhaseRun:
        return replace(cluster, record=(yield UpdateRecord(change=lambda record: mark_leaving(record, self.names))))


def mark_leaving(record: Record, names: Collection[str]) -> Record:
    """Return the state with these nodes marked as leaving."""
    for name in names:
        record = record.with_node(name, leaving=True)
    return record
