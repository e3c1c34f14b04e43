"""Restores the PVCs of removed or lost nodes from their newest usable backups, at the end of `up` and `recover`."""

from __future__ import annotations

from typing import TYPE_CHECKING

from sloth.applications.application import get_database_name, has_own_database
from sloth.backup.track_pending_volume_restores import list_lost_volumes, without_lost_volumes
from sloth.errors import Interrupted, ManyErrors, NotWorking, SlothError, flat

if TYPE_CHECKING:
    from sloth.cluster.volume_restore.request_and_result_types import ClaimResult
    from sloth.runtime.run_context import RunContext


def restore_lost_claims(context: RunContext) -> tuple[list[ClaimResult], list[NotWorking]]:
    """Restore the PVCs that this run, or an interrupted run, has marked as lost in the state.

    Errors are returned, so that the run can finish before it fails. The next run tries again.
    """
    if context.rehearsal or not list_lost_volumes(context.record):
        return [], []
    try:
        results, errors = _restore_from_backups(context)
    except Interrupted:
        raise
    except (SlothError, ManyErrors) as error:
        context.warn("PVCs of lost nodes are not restored; to try again: sloth up")
        context.record = context.adapters.state.load() or context.record
        results, errors = [], flat([error])
    return results, list(map(NotWorking.from_error, errors))


def record_directory_owners(context: RunContext) -> None:
    """Record on the new machines which PVC owns each restored directory, after `nodes replace --keep-volumes`.

    The earlier records were deleted with the old machines. A failure only causes a warning.
    """
    from sloth.phases.discovery import connect_phases
    from sloth.phases.volumes.migration.record_pvc_directories import RenewMarks

    try:
        context.attempt([*connect_phases(context.tools), RenewMarks()], context.cluster(as_recorded=True))
    except Interrupted:
        raise
    except (SlothError, ManyErrors) as error:
        problem = flat([error])[0].summary
        context.warn(f"the nodes have not recorded the directories of PVCs: {problem}; a backup does: sloth backup create")


def _restore_from_backups(context: RunContext) -> tuple[list[ClaimResult], list[SlothError]]:
    from sloth.cluster.volume_restore.backup_choice import read_volume_backups
    from sloth.cluster.volume_restore.finish_database_restores import finish_database_restores
    from sloth.cluster.volume_restore.request_and_result_types import RestoreRequest
    from sloth.cluster.volume_restore.restart_database_clients import restart_database_clients
    from sloth.cluster.volume_restore.restore import restore_claims
    from sloth.runtime.volume_inventory import inspect_volumes

    copies = read_volume_backups(context)
    noted = {note.volume for note in list_lost_volumes(context.record)}
    wanted, undecided = {}, set()
    for view in inspect_volumes(context, copies.list_good()).views:
        volume = view.volume
        if volume.name not in noted or not volume.bound or volume.redundancy:  # other copies are newer than any backup
            continue
        # A host that was removed and has not rejoined counts as lost, even if it is reachable.
        has_left = not context.record.node(volume.nodes[0]).joined
        if view.lacks_data or (view.state == "unknown" and has_left):
            wanted[volume.name] = RestoreRequest(volume.claim, leaves_silent_node=has_left)
        elif view.state == "unknown":
            undecided.add(volume.name)
    results = dict(zip(wanted, restore_claims(context, copies, list(wanted.values())), strict=True))
    results = {name: result for name, result in results.items() if not (result.error and result.error.code == "volumes/no-copy")}
    undecided |= {name for name, result in results.items() if result.error}
    undecided |= {note.volume for note in list_lost_volumes(context.record) if note.successor}
    context.record = context.adapters.state.save(without_lost_volumes(context.record, noted - undecided))
    changed = [result for result in results.values() if result.action != "kept"]
    database_errors = finish_database_restores(context, changed)
    if database_errors:  # the next `up` then fails too, until the databases start
        context.save(context.record.with_unproven(_list_database_entries(context, changed)))
    errors = database_errors or restart_database_clients(context, changed)[1]
    return changed, [*(result.error for result in changed if result.error), *errors]


def _list_database_entries(context: RunContext, results: list[ClaimResult]) -> list[str]:
    """List the entries whose database is on one of these PVCs."""
    claims = {result.claim for result in results}
    owners = filter(has_own_database, context.loaded.spec.addons)
    return [entry.name for entry in owners if f"{entry.namespace}/{get_database_name(entry)}" in claims]
