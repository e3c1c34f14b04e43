"""Rolls back to the old data when a restore fails, and states in the error which data the cluster has."""

from __future__ import annotations

from collections.abc import Iterator
from contextlib import contextmanager

from sloth.backup.move_node_data_aside import ASIDE
from sloth.backup.rollback import RollbackPoint, get_rollback_point
from sloth.backup.state_entries import UnfinishedRestore, get_unfinished_restore
from sloth.contracts.distribution_backup_protocol import RollsBack
from sloth.errors import Interrupted, KubernetesError, ManyErrors, SlothError, flat
from sloth.operations.backup.phase_roll_back import RollBack, has_old_data
from sloth.phases.find_machines import Survey
from sloth.phases.log_in_and_rotate_host_keys import Connect
from sloth.runtime.run_context import RunContext


@contextmanager
def rolled_back_on_failure(context: RunContext, request: UnfinishedRestore) -> Iterator[None]:
    """Roll back to the old data if the `with` block fails. The block's errors keep their codes.

    Ctrl-C causes no rollback, so that the restore can be continued.
    """
    command = f"sloth backup restore {'--survivor ' if request.survivor else ''}{request.name}"
    earlier = get_rollback_point(context.record)
    try:
        yield
    except (SlothError, ManyErrors) as failure:
        errors = flat([failure])
        for error in errors:
            if error.hint in ("sloth up", "sloth backup restore"):  # the first restores nothing, the second the newest backup
                error.hint = command
        if any(isinstance(error, Interrupted) for error in errors):
            raise
        try:
            notes = _roll_back_restore(context, command, earlier)
        except Interrupted:
            raise
        except (SlothError, ManyErrors) as second:
            is_unfinished = get_unfinished_restore(context.adapters.state.load() or context.record)
            hint = command if is_unfinished else "sloth health"
            raise ManyErrors("the restore failed", [*errors, _rollback_failed_error(second, hint)]) from second
        for error in errors:
            error.detail = "\n".join([*error.detail.splitlines(), *notes])
        raise


def _roll_back_restore(context: RunContext, command: str, earlier: RollbackPoint | None) -> list[str]:
    """Roll back to the old data, if there is any. Return notes that say which data the cluster has now."""
    context.record = context.adapters.state.load() or context.record
    if not get_unfinished_restore(context.record):
        return []
    tools = context.tools
    if not isinstance(tools.distribution, RollsBack) or not has_old_data(context.record):
        return [f"the restore is not finished; to continue it: {command}"]
    if _is_from_earlier_run(earlier, get_rollback_point(context.record)):
        return [f"the restored data stays, because it may have new writes; to continue the restore: {command}"]
    phase = RollBack(tools.distribution)
    context.run([Survey(), Connect(tools.login_for, rotate=False), phase], context.cluster(as_recorded=True))
    return ["the restore was undone: the old data is back and started", *phase.notes]


def _is_from_earlier_run(earlier: RollbackPoint | None, now: RollbackPoint | None) -> bool:
    """Tell whether the nodes have the data that an interrupted run has restored, and may have served since."""
    if earlier is None or now is None or not earlier.holders:
        return False
    return 0 < earlier.attempt == now.attempt


def _rollback_failed_error(cause: Exception, command: str) -> KubernetesError:
    evidence = [line for error in flat([cause]) for line in (error.summary, *error.detail.splitlines()[-5:])]
    return KubernetesError(
        "backup/not-rolled-back",
        "the old data does not run again on every node",
        detail="\n".join([*evidence, f"each node still has it, in its place or in {ASIDE}"]),
        hint=command,
    )
