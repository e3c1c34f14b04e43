"""Saves a pending change and its progress in the state."""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import dataclass, replace
from typing import Any

from sloth.cluster.change.pending import with_request, without_request
from sloth.cluster.change.request import Request
from sloth.cluster.change.update_spec_file import write_spec_edit
from sloth.config.diff_against_applied_spec import list_node_edits
from sloth.errors import ConfigError
from sloth.model.autoscaler_server_placement import AUTOSCALER
from sloth.model.cluster_run_snapshot import Cluster
from sloth.model.pending_change import PendingChange
from sloth.model.phase_and_request_types import PhaseRun, UpdateRecord
from sloth.model.saved_cluster_state import Record
from sloth.phases.plan_node_changes import plan_node_changes
from sloth.runtime.applied_spec import with_addons_of, with_applied_labels
from sloth.runtime.find_version_lock_file import pin_images
from sloth.runtime.run_context import RunContext
from sloth.runtime.state_sync.refuse_outdated_spec import is_in_spec, with_applied_edits


def save_pending_change(context: RunContext, request: Request) -> None:
    """Save the pending change, and then write the request's edit to the spec file. Raises StateError or ConfigError."""
    # Check the state first, because a command that finds a newer state restarts, and must not edit the file twice.
    context.guard.before_change(may_be_unchecked=request.edit is None or context.is_managed)
    before = context.record
    context.save(with_request(context.loaded.spec, before, request))
    if request.edit is None or context.record.goal is None:
        return
    try:
        write_spec_edit(context, request.edit)
    except ConfigError:
        context.save(replace(before, revision=context.record.revision))
        raise
    # From now on, if the file lacks the edit, the user has reverted it on purpose.
    context.save(replace(context.record, goal=replace(context.record.goal, is_edit_pending=False)))


def record_applied_spec(context: RunContext, request: Request) -> None:
    """Save the spec in the state as the applied spec.

    If `--target` left some nodes without the spec's edits, the spec stays in the pending change instead, as after a failed run.
    """
    if request.targets and _has_unapplied_edits(context):
        pin_images(context.loaded, context.record)
        context.save(with_applied_edits(context, with_applied_labels(context.record, context.loaded), is_in_spec))
    else:
        context.remember_document()


def record_node_edits(context: RunContext) -> None:
    """Record the spec as applied except for its addons, so that the autoscaler knows the pools while the addons start."""
    applied, raw = context.record.document, context.loaded.raw
    document = with_addons_of(with_addons_of(raw, applied), raw, [AUTOSCALER])
    if document != applied:
        context.remember_document(document)


def _has_unapplied_edits(context: RunContext) -> bool:
    loaded, record = context.loaded, context.record
    if not (record.goal and record.goal.document):
        return False
    # Edits that add or remove a whole pool are covered by the plan.
    whole_pools = {
        f"spec.pools[{pool['name']}]" for each in (record.document, loaded.raw) for pool in each.get("spec", {}).get("pools", ())
    }
    return plan_node_changes(loaded.spec, record).changes or not whole_pools.issuperset(
        list_node_edits(record.document, loaded.raw)
    )


def finish_pending_change(context: RunContext, request: Request) -> None:
    """Remove the request from the pending change.

    This is the run's last save, after which the same command counts as a new request.
    """
    context.save(without_request(context.record, request))


@dataclass(frozen=True)
class RecordSpec:
    """A phase that saves the spec in the pending change before the spec is applied to the nodes.

    The phase runs after the checks that can reject the spec.
    """

    command: str
    document: Mapping[str, Any]
    title: str = "Record the spec"

    def run(self, cluster: Cluster) -> PhaseRun:
        """Save the spec in the pending change. Raises StateError."""
        return replace(cluster, record=(yield UpdateRecord(change=self._add_document)))

    def _add_document(self, record: Record) -> Record:
        return replace(record, goal=replace(record.goal or PendingChange(commands=(self.command,)), document=dict(self.document)))
