"""Runs the batches of a change, or simulates them in a dry run."""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import replace

from sloth.cluster.back_up_replaced_node_volumes import back_up_kept_volumes
from sloth.cluster.change.batches import Batch, begin_batch
from sloth.cluster.change.planning import Change
from sloth.cluster.change.pre_change_safety_review import Review
from sloth.cluster.change.request import Request
from sloth.cluster.change.save_pending_change import RecordSpec
from sloth.cluster.data_loss_consent import Consent, build_addon_loss_phase, dry_run_drains
from sloth.cluster.limit_up_to_target_nodes import limit_phases_to_targets
from sloth.cluster.predict_volume_loss import warn_of_stray_directories
from sloth.cluster.remove_first_phases import list_removal_phases
from sloth.cluster.select_versions_during_upgrade import SelectNodeVersions
from sloth.cluster.unreachable_nodes import run_skipping_unreachable
from sloth.cluster.upgrade_state_schema import list_schema_phases
from sloth.engine.dry_run import DryRunAdapters, DryRunStep
from sloth.model.cluster_run_snapshot import Cluster
from sloth.model.phase_and_request_types import Phase
from sloth.model.plan import SERVER, Action, MachineChange
from sloth.phases.injected_tools import Tools
from sloth.phases.kubernetes.harden import Harden
from sloth.phases.unreachable import raise_unreachable_errors
from sloth.runtime.confirmation import make_confirm
from sloth.runtime.destructive_command_dry_run import end_dry_run
from sloth.runtime.run_context import RunContext

_LATER_BATCHES_TITLE = "Later turns"  # shown in place of a phase title


def run_batches(context: RunContext, change: Change, review: Review, consent: Consent) -> list[Cluster]:
    """Run the batches one after another, and return the cluster after each batch. Raises SlothError or ManyErrors."""
    request = change.request
    dry_run_drains(context, change.going)
    if context.rehearsal is None:  # a dry run has already listed the copies in the prompt
        back_up_kept_volumes(context, review.loss.kept)
    lost, unreachable = tuple(warn_of_stray_directories(context, review.loss)), request.silent
    runs: list[Cluster] = []
    for number, batch in enumerate(change.turns):
        if runs:
            _require_batch_complete(runs[-1], batch)
        if batch.plan.changes:
            context.save(begin_batch(context.record, batch))
        cluster = replace(
            context.cluster(as_recorded=True).with_silent(unreachable),
            plan=batch.plan,
            as_planned=request.as_planned,
            lose_volumes=consent.allows_data_loss,
            confirm=make_confirm(context.options.user, yes=consent.yes) if consent.covers_addons else None,
            compared=None if number else review.compared,
            kept_volumes=frozenset(volume.name for volume in review.loss.kept if volume.nodes[0] in batch.going),
            lost_volumes=lost,
            broken_addons=runs[-1].broken_addons if runs else {},
        )
        checks = _list_final_check_phases(context, request, review, consent)
        phases = list_phases(context.tools, request, batch, checks)
        # The autoscaler abandons a new node that becomes unreachable, so a scaling run does not continue without it.
        runs.append(context.run(phases, cluster) if request.is_scaling else run_skipping_unreachable(context, phases, cluster))
        if context.rehearsal:  # a dry run would still see the old machines in the next batch, so predict the remaining batches
            predict_batches(context.rehearsal, change.turns[1:])
            end_dry_run(context.options)
        lost = runs[-1].lost_volumes
        unreachable = {name: runs[-1].silent[name] for name in runs[-1].silent_staying}
    return runs


def list_phases(tools: Tools, request: Request, batch: Batch, checks: Sequence[Phase] = ()) -> list[Phase]:
    """List the phases of a batch. `checks` are inserted after the last phase that can reject a spec before any node changes."""
    if batch.only_removes:
        return list_removal_phases(tools)
    phases = request.list_phases(tools)
    phases = [replace(phase, is_up=request.upgrades_state_schema) if isinstance(phase, Harden) else phase for phase in phases]
    at = next((at for at, phase in enumerate(phases, 1) if isinstance(phase, SelectNodeVersions)), len(phases))
    phases = [*phases[:at], *checks, *phases[at:]]
    return limit_phases_to_targets(phases, request.targets) if request.targets else phases


def _list_final_check_phases(context: RunContext, request: Request, review: Review, consent: Consent) -> list[Phase]:
    phases: list[Phase] = []
    if consent.covers_addons and review.compared is None:  # if there is nothing to do, this is the run's only addon comparison
        phases.append(build_addon_loss_phase(context, yes=consent.yes, allowed=consent.allows_data_loss))
    if request.upgrades_state_schema:
        phases += list_schema_phases(context.record)
    if not request.is_repair and context.record.nodes_document != dict(context.loaded.raw):
        phases.append(RecordSpec(request.command, context.loaded.raw))
    return phases


def _require_batch_complete(last: Cluster, batch: Batch) -> None:
    """Stop before the next batch if unreachable nodes kept the previous batch from finishing, by raising those nodes' errors."""
    record = last.record
    recorded = {lease.name for lease in record.leases}
    new = [name for name in record.goal.add if name in recorded] if record.goal else []
    absent = [name for name in new if not (last.answers(name) and record.node(name).joined)]
    if stayed := [lease.name for lease in last.plan.remove if lease.name in recorded]:
        raise_unreachable_errors(last, f"{', '.join(stayed)} stays until its successor is Ready", "sloth up")
    if absent and (batch.kind == "take-out" or batch.spare_for):
        raise_unreachable_errors(last, f"{', '.join(batch.going)} stays until {', '.join(absent)} is back", "sloth up")


def predict_batches(dry_run: DryRunAdapters, batches: Sequence[Batch]) -> None:
    """Add the machines that these batches would create and delete to the results of a dry run."""
    for batch in batches:
        created = [lease for lease in batch.plan.leases if lease.name in batch.plan.add]
        for lease in (*created, *batch.plan.remove):
            action: Action = "create" if lease in created else "delete"
            machine = MachineChange(node=lease.name, action=action, kind=SERVER, name=lease.name, provider=lease.provider)
            dry_run.machines.append(machine)
            dry_run.planned.append(DryRunStep(_LATER_BATCHES_TITLE, lease.name, machine.title, changed=True, predicted=True))
