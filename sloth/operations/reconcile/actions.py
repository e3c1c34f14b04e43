"""Applies a Git branch to the cluster: checks the whole commit, then applies the spec, then the manifests."""

from __future__ import annotations

from collections.abc import Callable, Collection, Iterator, Mapping, Sequence
from contextlib import AbstractContextManager, contextmanager
from dataclasses import dataclass, field, replace

from sloth.cluster.change.node_change_workflow import change_nodes
from sloth.cluster.change.request import Request
from sloth.cluster.change.result_text import describe_result
from sloth.cluster.create_or_update_cluster import check_sites
from sloth.cluster.data_loss_consent import Consent
from sloth.cluster.open_node_change_context import open_change_context
from sloth.config.load import Loaded
from sloth.contracts.state_backend_protocols import State
from sloth.errors import Interrupted, ManyErrors, SlothError, StateError, flat
from sloth.kube.applying.field_diff import diff_objects
from sloth.kube.applying.plan_types import Change
from sloth.kube.audit.non_api_changes import describe_change, log_change
from sloth.kube.faults import UnknownKindError
from sloth.kube.wire import Object
from sloth.model.command_preconditions import READING, Command
from sloth.model.common_command_options import Options, Outcome
from sloth.model.plan import SERVER
from sloth.model.saved_cluster_state import Record
from sloth.model.user_interaction import digest_losses
from sloth.operations.reconcile.manifest_checks import precheck_manifests
from sloth.operations.reconcile.preview import (
    ObjectPreview,
    PendingApproval,
    ReconcileRun,
    SpecPreview,
    check_history,
    open_reconcile_run,
)
from sloth.runtime.load_spec_and_state import data_root
from sloth.runtime.locate_spec_in_git import GitSource
from sloth.runtime.refuse_wrong_spec import remember_unapplied_spec
from sloth.runtime.run_context import run_context
from sloth.runtime.skipped_nodes import with_errors, with_unreachable_nodes

Prune = Callable[[Options, Loaded], Outcome]


@dataclass(kw_only=True)
class ReconcileResult:
    """The result of `reconcile`. `spec` and `objects` list what was applied, or would be.

    `failure` is the error from the manifests.
    """

    source: GitSource
    spec: Sequence[str] = ()
    objects: Sequence[ObjectPreview] = ()
    waiting: PendingApproval | None = None
    warnings: list[str] = field(default_factory=list)
    failure: SlothError | ManyErrors | None = None
    silent: Sequence[Mapping[str, object]] = ()  # as in the result of `up`
    held: Sequence[str] = ()  # applications whose deploy is not repeated
    errors: Sequence[SlothError] = ()  # of those nodes and applications, and of applied changes that do not work
    pruned: Sequence[str] = ()  # backups
    backup_notes: Sequence[str] = ()


def reconcile(
    options: Options,
    *,
    dry_run: bool = False,
    accept: str = "",
    approved: str = "",
    prune: Prune | None = None,
    source: GitSource | None = None,
) -> ReconcileResult:
    """Apply the branch's commit: first the spec, then the manifests. `accept` names a commit whose history may be rewritten.

    `approved` is the digest of the changes that await approval.

    `prune` deletes old backups afterwards. Raises SlothError, ManyErrors.
    """
    with open_reconcile_run(options, accept, admits=not dry_run, source=source) as run:
        source, spec = run.files.source, run.preview_spec()
        if spec.lines:  # otherwise the comparison of the manifests is the first step anyway
            precheck_manifests(run.files, run.client, spec.rehearsed.plan)
        agreed = _check_approval(run, spec, approved) if approved else []
        spec = replace(spec, risks=()) if approved else spec
        held = spec.rehearsed.cluster.broken_addons
        result = ReconcileResult(source=source, spec=() if spec.risks else spec.lines, held=list(held))
        if not dry_run and not options.cluster:  # `sloth approve` and a timer find the checkout by it
            remember_unapplied_spec(options, source.known)
        planned = with_errors(Outcome("Plan", data={}), flat(list(held.values())))
        _copy_errors_to_result(result, with_unreachable_nodes(planned, spec.rehearsed.cluster))
        if not dry_run and result.spec:
            applied = _apply_spec(run, spec, accept)
            result.warnings += applied.warnings
            _copy_errors_to_result(result, applied)  # a rehearsal takes new machines for answering
        elif not dry_run and accept and run.record.commit != source.commit:
            with _hold_lock(run, accept):
                pass
        objects: list[ObjectPreview] = []
        try:
            objects = run.preview_objects()[1]
            due = _select_allowed_objects(objects, agreed)
            if dry_run:
                result.objects = due
            elif due:
                objects = _apply_objects(run, agreed, accept, result)
        except Interrupted:
            raise
        except (SlothError, ManyErrors) as error:
            if not (spec.lines or spec.risks or result.objects or result.warnings):
                raise
            result.failure = error  # what was applied, and what the spec waits for, is reported all the same
            objects = []
        result.waiting = run.describe_pending_approval(spec, [each for each in objects if each.mark not in agreed])
        # With risks, the spec is not applied.
        return _prune_backups(run, result, prune) if prune and not spec.risks else result


def _prune_backups(run: ReconcileRun, result: ReconcileResult, prune: Prune) -> ReconcileResult:
    """Add the pruned backups to the result. A failure is a warning, since the commit is applied."""
    try:
        outcome = prune(run.options, run.files.loaded)
    except Interrupted:
        raise
    except SlothError as error:
        result.backup_notes = [f"backups were not pruned ({error.code}): {error.summary}; see: {error.hint}"]
    else:
        result.pruned, result.backup_notes = outcome.data["deleted"], outcome.warnings
    return result


def _copy_errors_to_result(result: ReconcileResult, outcome: Outcome) -> None:
    """Copy the errors from an outcome of `up` to `result`.

    The hint `sloth up` is replaced, because `up` applies the working files.
    """
    result.silent = outcome.data.get("silent", ())
    result.errors = flat([outcome.failure] if outcome.failure else [])
    for error in result.errors:
        if error.hint == "sloth up":
            error.hint = "sloth reconcile"


def _select_allowed_objects(objects: Sequence[ObjectPreview], agreed: Collection[str]) -> list[ObjectPreview]:
    return [preview for preview in objects if not preview.risks or preview.mark in agreed]


def _check_approval(run: ReconcileRun, spec: SpecPreview, approved: str) -> list[str]:
    """Return the marks of the objects that were approved."""
    held = run.find_objects_to_approve()
    waiting = run.describe_pending_approval(spec, held)
    if waiting is None or waiting.digest != approved:
        raise _changed_meanwhile_error(f"{run.files.source.label} has another outcome than the one that was approved")
    return [each.mark for each in held]


def _apply_spec(run: ReconcileRun, spec: SpecPreview, accept: str) -> Outcome:
    planned = spec.rehearsed
    begun = False
    # A spec with risks gets here only after its approval.
    deleted = [machine.node for machine in planned.plan.machines if machine.kind == SERVER and machine.action == "delete"]
    consent = Consent(
        yes=bool(planned.plan.managed and planned.plan.managed.losses),  # its nodes have no names in the plan
        allows_data_loss=planned.plan.loses_data,
        covers_addons=True,
        removals=frozenset([*planned.plan.remove, *deleted]),
    )
    request = Request(silent=planned.cluster.silent)
    shown = frozenset(digest_losses(planned.plan.list_losses()))
    options = replace(run.options, log_name="reconcile", shown_losses=shown)
    try:
        with _open_audit_entry(run, "spec"), open_change_context(options, run.files.loaded, request) as context:
            if planned.revision not in (context.record.revision, context.first_revision):
                raise _changed_meanwhile_error(f"another run has changed {run.record.cluster} meanwhile")
            context.fetcher.require(planned.fetcher)
            context.record = _record_commit(context.adapters.state, context.record, run.files.source, accept)
            begun = True
            return describe_result(options, check_sites(context, change_nodes(context, request, consent), waits=False))
    except (SlothError, ManyErrors) as failure:
        if begun:
            last = flat([failure])[-1]
            note = "The spec may be applied in part, and no manifest was applied; `sloth reconcile --dry-run` lists what is left."
            last.detail = f"{last.detail}\n{note}".lstrip()
        raise


def _apply_objects(run: ReconcileRun, agreed: Collection[str], accept: str, result: ReconcileResult) -> list[ObjectPreview]:
    """Compare and apply the manifests under the lock, and return all objects that differed.

    `result` gets the applied objects, even after a failure. An object that awaits approval is left unchanged, and remains a
    member of the manifest set.
    """
    with _hold_lock(run, accept):
        proposal, objects = run.preview_objects()
        assert proposal  # noqa: S101  there are manifests
        due = _select_allowed_objects(objects, agreed)
        held = {preview.change.entry.key for preview in objects} - {preview.change.entry.key for preview in due}
        allowed = tuple(change for change in proposal.changes if change.entry.key not in held)
        try:
            with _open_audit_entry(run, "manifests"):
                run.client.manifests.apply(replace(proposal, plan=replace(proposal.plan, changes=allowed)))
        except (SlothError, ManyErrors):
            _record_applied_objects(run, due, result)
            raise
        result.objects = due
    return objects


def _record_applied_objects(run: ReconcileRun, due: Sequence[ObjectPreview], result: ReconcileResult) -> None:
    """Read back which objects a failed apply has changed, because a write may have arrived although its response did not."""
    applied = []
    for at, preview in enumerate(due):
        try:
            (now,) = run.client.manifests.read_applied([preview.change.entry])
        except UnknownKindError:
            now = None
        except SlothError:
            result.warnings += [f"unknown whether this was applied: {unread.title}" for unread in due[at:]]
            break
        if _is_applied(preview.change, now):
            applied.append(preview)
    result.objects = applied


def _is_applied(change: Change, now: Object | None) -> bool:
    if now is None or now["metadata"].get("deletionTimestamp"):
        return change.action == "delete"
    if change.action == "change":
        return bool(diff_objects(change.live, now))
    return bool(now["metadata"]["uid"] != change.entry.uid)


@contextmanager
def _hold_lock(run: ReconcileRun, accept: str) -> Iterator[None]:
    options = replace(run.options, log_file=False)
    with run_context(options, run.files.loaded, Command("reconcile", READING), quiet=True) as context:
        if not context.record.founded:
            raise _changed_meanwhile_error(f"{run.record.cluster} was deleted meanwhile")
        context.guard.before_change(may_be_unchecked=True)  # manifests need only the API
        context.record = _record_commit(context.adapters.state, context.record, run.files.source, accept)
        yield


def _record_commit(state: State, record: Record, source: GitSource, accept: str) -> Record:
    """Save the commit in the state.

    This runs under the lock and before any change, so that a slower run cannot apply an older commit afterwards.
    """
    check_history(source, record, accept)
    return record if record.commit == source.commit else state.save(replace(record, commit=source.commit))


def _open_audit_entry(run: ReconcileRun, part: str) -> AbstractContextManager[object]:
    source = run.files.source
    entry = describe_change("reconcile", "commits", source.commit, cluster=source.cluster, subresource=part, plan=source.commit)
    return log_change(data_root(run.options) / "audit", entry)


def _changed_meanwhile_error(why: str) -> StateError:
    return StateError("git/moved", f"{why}; nothing more was changed", hint="sloth reconcile")
