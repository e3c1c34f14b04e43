"""Phases: start a new lineage, or line of backups, at a restore.

A backup that a node from before the restore uploads later then does not count as the newest backup.
"""

from __future__ import annotations

from collections.abc import Callable, Iterator, Sequence
from contextlib import contextmanager
from dataclasses import dataclass, replace
from functools import partial

from sloth.backup.catalogue import require_mounted, search_catalogue
from sloth.backup.location import BackupLocation
from sloth.backup.manifest import Manifest
from sloth.backup.state_entries import UnfinishedRestore, get_current_keys, get_installed_schedule, get_unfinished_restore
from sloth.backup.track_restore_lineage import (
    ETCD_KEY,
    Lineages,
    derive_lineage_id,
    get_recorded_lineage,
    read_lineages,
    start_lineage,
    store_lineage,
    with_lineage,
)
from sloth.contracts.distribution import Distribution
from sloth.contracts.distribution_backup_protocol import require_backups
from sloth.errors import Interrupted, SlothError, StateError
from sloth.model.cluster_run_snapshot import Cluster
from sloth.model.node_step_types import Do, Retry, script_from_steps
from sloth.model.phase_and_request_types import Each, PhaseRun, UpdateRecord
from sloth.model.saved_cluster_state import Record
from sloth.phases.backup.key import publish_replaced_keys, update_backup_programs
from sloth.runtime.run_context import RunContext


@dataclass(frozen=True)
class MarkRestoredData:
    """Write the ID of the lineage into the restored etcd."""

    distribution: Distribution
    title: str = "Mark the restored data"

    def run(self, cluster: Cluster) -> PhaseRun:
        """Try to write the ID, so that timers that fire during the restore know the lineage. `BeginLineage` requires success."""
        yield from _write_lineage_key(self.distribution, cluster, required=False)
        if restore := get_unfinished_restore(cluster.record):  # the data may be older than a rotation; `update_keys` insists
            yield from publish_replaced_keys(cluster.node(restore.node), cluster, self.distribution)
        return cluster


@dataclass(frozen=True)
class BeginLineage:
    """A phase that starts the restore's lineage and ends the earlier lineages, once the restore can no longer be undone."""

    distribution: Distribution
    earlier: Lineages
    backups: Sequence[Manifest] | None  # those that existed before the data was replaced; None = unknown
    title: str = "Start a lineage of backups"

    def run(self, cluster: Cluster) -> PhaseRun:
        restore = get_unfinished_restore(cluster.record)
        if restore is None or get_current_keys(cluster.record) is None:
            return cluster
        yield from _write_lineage_key(self.distribution, cluster, required=True)
        if get_installed_schedule(cluster.record)[0]:  # the program of an earlier release does not read the key
            servers = cluster.answering_control_plane
            scripts = {node.name: update_backup_programs(node, cluster, self.distribution) for node in servers}
            yield Each(title="update the backup program", scripts=scripts)
        lineage = start_lineage(restore, cluster.record, self.earlier, self.backups)
        return replace(cluster, record=(yield UpdateRecord(change=partial(with_lineage, lineage=lineage))))


@contextmanager
def recording_lineage(context: RunContext, location: BackupLocation, request: UnfinishedRestore) -> Iterator[BeginLineage]:
    """Yield the phase that starts a restore's lineage, and publish the lineage afterwards, even if a later phase fails.

    Raises SlothError.
    """
    record = context.record
    backups: list[Manifest] | None
    try:
        backups = [row.contents for row in search_catalogue(location, record.cluster, record).read_all() if row.contents]
        # A survivor is one of this record's machines, so no restore onto others has led to its data.
        following = next((manifest.lineage for manifest in backups if manifest.name == request.name), "")
        earlier = read_lineages(location, record.cluster, record, location.names(), following)
    except StateError:
        if not request.survivor:  # which needs no place
            raise
        backups, earlier = None, Lineages(tuple(filter(None, [get_recorded_lineage(record)])))
    try:
        yield BeginLineage(context.tools.distribution, earlier, backups)
    finally:
        publish_lineage(location, context.adapters.state.load() or record, context.warn)


def publish_lineage(location: BackupLocation, record: Record, warn: Callable[[str], None]) -> None:
    """Store the last restore's lineage at the backup location, where older exports of the state find it. A failure only warns."""
    if get_recorded_lineage(record) is None:
        return
    try:
        require_mounted(location, record.cluster, record)
        store_lineage(location, record)
    except Interrupted:
        raise
    except SlothError as error:
        warn(f"only this state knows of the restore, until `sloth backup create` notes it at {location.address}: {error.summary}")


def _write_lineage_key(distribution: Distribution, cluster: Cluster, *, required: bool) -> PhaseRun:
    restore = get_unfinished_restore(cluster.record)
    assert restore is not None  # noqa: S101  BeginRestore comes first
    flags = require_backups(distribution).etcd_access().flags(cluster.node(restore.node).mesh_address)
    put = Do(
        title="mark the restored data",
        run=f"etcdctl put {ETCD_KEY} {derive_lineage_id(restore)} {flags}" + ("" if required else " || true"),
        retry=Retry(attempts=10, delay=3.0, reason="etcd has just started"),
        hint="run the same command again",
    )
    yield Each(title=put.title, scripts={restore.node: script_from_steps(put)})
    return cluster
