"""Restores PVCs under their own names from their newest usable backups, onto nodes that are reachable."""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import replace
from typing import TYPE_CHECKING

from sloth.cluster.volume_restore.backup_choice import Copies
from sloth.cluster.volume_restore.newer_database_warnings import with_newer_database_warnings
from sloth.cluster.volume_restore.request_and_result_types import ClaimResult, Object, RestoreRequest
from sloth.cluster.volume_restore.restore_pvcs_phase import RestoreClaims
from sloth.phases.discovery import connect_phases

if TYPE_CHECKING:
    from sloth.runtime.run_context import RunContext


def restore_claims(
    context: RunContext,
    copies: Copies,
    wanted: Sequence[RestoreRequest],
    *,
    workloads: Sequence[Object] = (),
    plan_only: bool = False,
    overwrite: bool = False,
    any_node: bool = False,
) -> list[ClaimResult]:
    """Restore the PVCs, and return a result for each PVC. A PVC that fails does not stop the other restores.

    `workloads` are objects that do not exist in the cluster yet, but whose pods will use the PVCs. `overwrite` sets
    `RestoreRequest.overwrite` for all PVCs. `any_node` allows placing data on a node where the PVC's pods cannot run.

    Raises SlothError if the API does not respond.
    """
    if not wanted:
        return []
    wanted = [replace(each, overwrite=True) if overwrite else each for each in wanted]
    phase = RestoreClaims(context, copies, wanted, workloads=workloads, plan_only=plan_only, any_node=any_node)
    context.run([*connect_phases(context.tools), phase], context.cluster(as_recorded=True))
    is_partial = any(each.path or each.source for each in wanted)  # the application's files are not rolled back as a whole
    return phase.results if is_partial else with_newer_database_warnings(phase.results, copies)
