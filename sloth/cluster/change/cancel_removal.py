"""Cancels the pending removal or replacement of nodes that are still members of the cluster."""

from __future__ import annotations

from collections import Counter
from collections.abc import Sequence
from contextlib import suppress
from dataclasses import dataclass, replace

from sloth.backup.query_node_volumes import list_kept_volumes
from sloth.backup.track_volume_moves import list_moved_volumes
from sloth.cluster.change.update_spec_file import write_spec_edit
from sloth.config.diff_against_applied_spec import list_edited_settings
from sloth.config.edit_spec_file import edit_pool_nodes
from sloth.config.load import Loaded
from sloth.contracts.lifecycle import HasEtcd
from sloth.errors import ConfigError, KubernetesError, UsageError
from sloth.model.cluster_run_snapshot import Cluster
from sloth.model.local_volume_types import VolumeMove
from sloth.model.pending_change import PendingChange
from sloth.model.phase_and_request_types import PhaseRun
from sloth.model.saved_cluster_state import Record
from sloth.phases.discovery import find_server_phases
from sloth.phases.find_control_plane_node import require_working_server
from sloth.phases.injected_tools import Tools
from sloth.phases.kubernetes.etcd_quorum_guard import read_etcd_members
from sloth.phases.nodes.leave_check import mark_leaving
from sloth.phases.plan_node_changes import list_leaving_nodes
from sloth.phases.volumes.restore_on_replacement_nodes import RestoreKeptVolumes
from sloth.runtime.run_context import RunContext


def list_cancellable(context: RunContext, names: Sequence[str]) -> list[str]:
    """List the given nodes that have a pending removal. Raises KubernetesError if such a node has already left etcd."""
    record, distribution = context.record, context.tools.distribution
    pending = record.goal or PendingChange()
    marked = {name for name, node in record.nodes.items() if node.leaving or node.successors}
    going = [name for name in dict.fromkeys(names) if name in {*marked, *pending.replace, *pending.idle_spares}]
    servers = [lease.name for lease in record.leases if lease.name in going and lease.role == "control-plane"]
    if servers and isinstance(distribution, HasEtcd):
        context.run(
            [*find_server_phases(context.tools), _RequireInEtcd(distribution, servers)], context.cluster(as_recorded=True)
        )
    return going


def finish_volume_moves(context: RunContext, names: Sequence[str]) -> Sequence[VolumeMove]:
    """Finish interrupted volume migrations so that each pod's PVCs are on a single node, and return the moves.

    Call this while the given nodes are still cordoned.
    """
    if not (names and list_moved_volumes(context.record)):
        return ()
    phases = [*find_server_phases(context.tools), _FinishVolumeMoves(context.tools, names)]
    return context.run(phases, context.cluster(as_recorded=True)).moved_volumes


def cancel_removals(context: RunContext, loaded: Loaded, names: Sequence[str]) -> list[str]:
    """Keep the given nodes in the cluster, and revert the pool counts that their removal changed in the spec.

    Returns the nodes that the next `up` will still remove.
    """
    before = context.record
    if counts := _pool_counts_to_keep(loaded, before, names):
        with suppress(ConfigError, UsageError):  # if the edit fails, the caller learns that `up` will still remove the node
            change = edit_pool_nodes(loaded, counts)
            write_spec_edit(context, change)
            loaded = change.loaded
    context.save(_without_removals(before, names))
    if list_kept_volumes(before):
        context.run(
            [*find_server_phases(context.tools), _DeleteVolumeBackups(context.tools, names)], context.cluster(as_recorded=True)
        )
    return [lease.name for lease in list_leaving_nodes(loaded.spec, context.record)]


def _pool_counts_to_keep(loaded: Loaded, record: Record, names: Sequence[str]) -> dict[str, int]:
    """Return the `count` that each pool needs in the spec to keep these nodes.

    A pool is skipped if the user has edited its count since the removal was requested.
    """
    pending = record.goal or PendingChange()
    kept = Counter(lease.pool for lease in record.leases if lease.name in names and lease.name in pending.remove)
    edited = [pool for pool in loaded.spec.pools if kept[pool.name] and pending.counts.get(pool.name) == pool.count]
    return {pool.name: pool.count + kept[pool.name] for pool in edited}


def _without_removals(record: Record, names: Sequence[str]) -> Record:
    record = record.with_nodes({name: {"leaving": False, "successors": ()} for name in names})
    pending = record.goal
    if pending is None:
        return record
    recorded = {lease.name for lease in record.leases}
    # A spare node that is kept takes the place of the replacement machine that has not joined.
    given_up = [node for spare, node in pending.spares.items() if spare in names and not record.node(node).joined]
    given_up += [spare for spare, node in pending.spares.items() if node in names]
    record = mark_leaving(record, recorded.intersection(given_up))
    pools = Counter(lease.pool for lease in record.leases if lease.name in names and lease.name in pending.remove)
    pending = replace(
        pending.without([*names, *given_up]), counts={pool: count + pools[pool] for pool, count in pending.counts.items()}
    )
    has_nodes = pending.replace or pending.remove or any(not record.node(name).is_complete for name in pending.add)
    has_edits = pending.document and list_edited_settings(record.document, pending.document)
    return replace(record, goal=pending if has_nodes or has_edits or given_up else None)


@dataclass(frozen=True)
class _FinishVolumeMoves:
    tools: Tools
    names: Sequence[str]
    title: str = "Resolve interrupted volume moves"

    def run(self, cluster: Cluster) -> PhaseRun:
        from sloth.phases.volumes.migration.migrate import migrate_left_behind_claims, resolve_interrupted_moves  # slow to import

        cluster = yield from resolve_interrupted_moves(cluster)
        return (yield from migrate_left_behind_claims(self.names, self.tools.login_for, self.tools.transfers, cluster))


@dataclass(frozen=True)
class _DeleteVolumeBackups:
    """A phase that deletes the volume backups of the kept nodes, because their pods will make the backups outdated."""

    tools: Tools
    names: Sequence[str]
    title: str = "Discard volume backups"

    def run(self, cluster: Cluster) -> PhaseRun:
        kept = replace(cluster, nodes=tuple(node for node in cluster.nodes if node.name in self.names))
        return (yield from RestoreKeptVolumes(self.tools.kept_volumes).run(kept))


@dataclass(frozen=True)
class _RequireInEtcd:
    distribution: HasEtcd
    names: Sequence[str]
    title: str = "Find etcd members"

    def run(self, cluster: Cluster) -> PhaseRun:
        server = require_working_server(cluster, avoid=self.names)
        for name in self.names:
            _, found = yield from read_etcd_members(self.distribution.etcd_access(), server, [name], cluster)
            if not found:
                summary = f"{name} has left etcd, so its removal cannot be cancelled: nothing was changed"
                raise KubernetesError("node/not-joined", summary, where=name, hint="sloth plan")
        return cluster
