"""Finds the volumes that were lost in a change of nodes, and restores the volumes where possible.

Suggests commands for the volumes that were not restored.
"""

from __future__ import annotations

import shlex
import time
from collections.abc import Collection, Sequence
from dataclasses import dataclass, replace
from typing import TYPE_CHECKING

from sloth.backup.track_pending_volume_restores import list_lost_volumes
from sloth.cluster.predict_volume_loss import find_volume_loss
from sloth.cluster.volume_restore.restore_lost_node_pvcs import record_directory_owners, restore_lost_claims
from sloth.errors import SlothError
from sloth.model.cluster_run_snapshot import Cluster
from sloth.model.common_command_options import Outcome
from sloth.model.local_volume_types import Volume, format_reset_command
from sloth.model.progress_event_types import Event
from sloth.model.replicated_volumes import may_have_replicated_volumes
from sloth.model.saved_cluster_state import Record
from sloth.model.volume_data_location import Sources, VolumeView, find_pool_mounts, is_on_pool_volume, suggest_recovery_command
from sloth.phases.unfinished_operations import find_unrestored_backups
from sloth.runtime.skipped_nodes import with_errors
from sloth.runtime.volume_inventory import FoundVolumeBackups, inspect_volumes, search_volume_backups

if TYPE_CHECKING:
    from sloth.cluster.volume_restore.request_and_result_types import ClaimResult
    from sloth.runtime.run_context import RunContext


def recover_lost_volumes(context: RunContext, before: Record, runs: Sequence[Cluster]) -> LostVolumeReport:
    """Restore from backups the PVCs whose volumes this run has lost or has found to be lost.

    `runs` contains the cluster after each batch of node changes.
    """
    last = runs[-1]
    kept = frozenset[str]().union(*(run.kept_volumes for run in runs))
    lost = [*last.lost_volumes, *list_volumes_lost_earlier(context, before, {volume.name for volume in last.lost_volumes} | kept)]
    after = restore_lost_volumes(context, [volume for volume in lost if volume.name not in kept])
    if kept:
        record_directory_owners(context)
    begun = {volume.copy_of for run in runs for volume in run.rebuilt_volumes}
    if (begun or may_have_replicated_volumes(context.record.addons)) and before.founded and not context.rehearsal:
        from sloth.cluster.volume_restore.rebuild_lost_replicas import rebuild_without_consent  # most clusters have no copies

        after = replace(after, errors=[*after.errors, *rebuild_without_consent(context, begun)])
    return after


def list_volumes_lost_earlier(context: RunContext, before: Record, known: Collection[str]) -> list[Volume]:
    """List the volumes that were lost before this run, on nodes whose machine had vanished and has now been recreated.

    The volumes in `known` are excluded.
    """
    now = context.record
    names = [name for name, was in before.nodes.items() if was.joined and now.node(name).host_keys not in ((), was.host_keys)]
    loss = find_volume_loss(context, names)
    if loss.error:
        context.adapters.emit(Event(kind="warning", title=loss.error.summary))
    # Volumes that were created after the run started are on the new disk.
    start = time.strftime("%Y-%m-%dT%H:%M:%SZ", time.gmtime(time.time() - context.elapsed))
    earlier = [volume for volume in loss.volumes if volume.created <= start and volume.name not in known and not volume.is_stray]
    return _without_surviving_volumes(context, earlier)


def _without_surviving_volumes(context: RunContext, volumes: list[Volume]) -> list[Volume]:
    """Exclude the volumes whose data survived on a pool volume.

    The node itself must be checked, because the pool volume may have been recreated too.
    """
    mounts = find_pool_mounts(context.record)
    on_pools = {volume.name for volume in volumes if is_on_pool_volume(volume, mounts)}
    if not on_pools:
        return volumes
    present = {view.volume.name for view in inspect_volumes(context, copies=()).views if view.state == "present"}
    return [volume for volume in volumes if volume.name not in on_pools & present]


@dataclass(frozen=True)
class LostVolumeReport:
    """The volumes that a run has lost, and the results of its attempts to restore their PVCs."""

    lost: Sequence[VolumeView] = ()
    results: Sequence[ClaimResult] = ()
    in_doubt: Collection[str] = ()  # names of the lost volumes that may have a backup although none was found
    errors: Sequence[SlothError] = ()  # of the restores that have failed, and of restored databases that do not start

    @property
    def without_data(self) -> list[VolumeView]:
        restored = {result.volume for result in self.results if result.is_restored}
        return [view for view in self.lost if view.volume.name not in restored]

    @property
    def restore_command(self) -> str:
        """Return the command that restores the lost volumes that may have a backup, or "" if there are none."""
        views = [view for view in self.without_data if self._may_have_backup(view)]
        if any(view.volume.name in self.in_doubt for view in views) and not any(view.waiting for view in views):
            return shlex.join(["sloth", "volumes", "restore", *(view.volume.id for view in views)])
        return suggest_recovery_command(views)

    @property
    def reset_command(self) -> str:
        """Return the command that resets the lost volumes that have no backup."""
        return format_reset_command(view.volume for view in self.without_data if not self._may_have_backup(view))

    def _may_have_backup(self, view: VolumeView) -> bool:
        return bool(view.waiting or view.can_be_restored or view.volume.redundancy or view.volume.name in self.in_doubt)


def restore_lost_volumes(context: RunContext, lost: Sequence[Volume]) -> LostVolumeReport:
    """Restore the PVCs that are marked as lost, and match each lost volume with its backups.

    Also warns about volume backups that still wait to be restored on their node.
    """
    earlier = {note.claim: note.as_volume() for note in list_lost_volumes(context.record)}
    results, errors = restore_lost_claims(context)
    failed = {result.claim for result in results if result.error} - {volume.id for volume in lost}
    lost = [*lost, *(volume for claim, volume in earlier.items() if claim in failed)]
    waiting = find_unrestored_backups(context.loaded.spec, context.record)
    for kept in waiting:
        context.warn(f"the backup of {kept.copy.title} still waits for {kept.copy.node}: {kept.hint}")
    machines = [lease.name for lease in context.record.leases]
    backups = search_volume_backups(context) if lost else FoundVolumeBackups()
    sources = Sources(machines=machines, waiting=waiting, backups=backups.copies)
    in_doubt = {volume.name for volume in lost if backups.find_doubt(volume)}
    after = LostVolumeReport([sources.view(volume) for volume in lost], results, in_doubt, errors)
    for error in errors:  # the errors are printed last, and must not contradict the advice above them
        error.hint = after.restore_command or error.hint
    return after


def with_lost_volume_advice(outcome: Outcome, after: LostVolumeReport, usual: str) -> Outcome:
    """Add the lost volumes and a suggested next command to a command's output.

    `usual` is the command to suggest if no volume was lost or restored.
    """
    outcome = with_errors(outcome, after.errors)
    if not (after.lost or after.results):
        return replace(outcome, text=f"{outcome.text}\nnext: {usual}") if usual else outcome
    lines = []
    for result in after.results:
        evidence = result.error.detail.splitlines() if result.error else result.notes
        lines += [f"restored {result}" if result.is_restored else str(result), *evidence]
    for view in after.without_data:
        lines.append(f"data is lost: {view.volume}" + (f"; {view.backup_details}" if view.backup else ""))
    warnings = [*outcome.warnings, *lines]
    restore, reset = after.restore_command, after.reset_command
    if restore:
        warnings.append(f"to get copied data back: {restore}")
    if reset:
        warnings.append(f"for new, empty volumes: {reset}")
        explanation = "The next command gives each of these PVCs a new, empty volume and restarts its pods."
        lines.append(warnings[-1] if restore else explanation)
    command = restore or reset or ("sloth health" if after.results else usual)
    text = "\n".join([outcome.text, *lines, *([f"next: {command}"] if command else [])])
    data = {**outcome.data, "volumes": [view.volume.as_dict() for view in after.lost]}
    data |= {"claims": [result.as_dict() for result in after.results]} if after.results else {}
    return replace(outcome, data=data, text=text, warnings=tuple(warnings))
