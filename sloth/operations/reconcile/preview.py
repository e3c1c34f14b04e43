"""Previews the changes of a commit, and finds the changes that need an approval. Nothing is modified."""

from __future__ import annotations

import hashlib
import json
from collections.abc import Iterator, Sequence
from contextlib import contextmanager
from dataclasses import dataclass, replace

from sloth.cluster.dry_run import DryRunResult, dry_run_up
from sloth.cluster.open_node_change_context import allow_own_address
from sloth.cluster.plan_table import build_sections
from sloth.errors import CaughtUp, Interrupted, ManyErrors, SlothError, StateError, UsageError
from sloth.kube import Client
from sloth.kube.applying.data_loss_consent import add_losses
from sloth.kube.applying.manifests_api_types import Proposal
from sloth.kube.applying.plan_types import Change
from sloth.kube.losses.write_and_loss_types import destroys_data
from sloth.model.addon_plan import WHOLE_ADDON
from sloth.model.common_command_options import Options
from sloth.model.redaction import redact_field
from sloth.model.saved_cluster_state import Record
from sloth.model.secret import MASK
from sloth.model.up_plan import UpPlan
from sloth.model.user_interaction import User
from sloth.operations.reconcile.manifest_checks import compare_commit
from sloth.runtime.git_manifest_diff import format_object_name, list_changes, open_admin_client
from sloth.runtime.kubernetes_version import with_current_minor
from sloth.runtime.load_spec_and_state import state_of
from sloth.runtime.locate_spec_in_git import GitSource, fetch_git_source
from sloth.runtime.read_commit_files import GitFiles, open_commit_files, refuse_new_references

_LONGEST_VALUE = 80


@dataclass(frozen=True, kw_only=True)
class SpecPreview:
    """The changes of a commit's spec.

    With `risks`, the whole spec needs approval, since nobody has reviewed a half-applied spec.
    """

    rehearsed: DryRunResult
    lines: Sequence[str]
    risks: Sequence[str]


@dataclass(frozen=True, kw_only=True)
class ObjectPreview:
    """The change to one Kubernetes object. If the change has `risks`, it needs an approval."""

    change: Change

    @property
    def title(self) -> str:
        return f"{self.change.action} {format_object_name(self.change.entry)}"

    @property
    def risks(self) -> list[str]:
        return [f"{self.title}: {loss.text}" for loss in self.change.losses if loss.needs_consent]

    @property
    def mark(self) -> str:
        """A string that identifies this change. It differs for another object of the same name, and for another change."""
        return f"{self.risks} {self.change.entry.uid} {self.lines}"

    @property
    def lines(self) -> list[str]:
        fields = [
            f"  {x.path}: {_format_redacted_value(x.path, x.before)} → {_format_redacted_value(x.path, x.after)}"
            for x in self.change.fields
        ]
        losses = [f"  {loss.text}" for loss in self.change.losses if not loss.needs_consent]
        return [self.title, *fields, *losses]


@dataclass(frozen=True, kw_only=True)
class PendingApproval:
    """The changes of a commit that need an approval. `digest` covers the commit and the outcome."""

    lines: Sequence[str]
    risks: Sequence[str]
    digest: str
    loses_data: bool = False


@dataclass(frozen=True, kw_only=True)
class ReconcileRun:
    """Previews one commit against one cluster. The methods raise SlothError and ManyErrors."""

    options: Options
    files: GitFiles
    record: Record
    client: Client

    def preview_spec(self) -> SpecPreview:
        rehearsed = dry_run_quietly(self.options, self.files)
        machines = [machine for known in rehearsed.world.values() for machine in known.values()]
        name = self.record.cluster
        if not any(machine["running"] for machine in machines):
            summary = f"{name} has no running machine; nothing was changed"
            raise UsageError("git/not-running", summary, hint="sloth start" if machines else "sloth status")
        lines = list_spec_lines(rehearsed.plan)
        if not lines and dict(with_current_minor(self.files.loaded, self.record).raw) != self.record.document:
            lines = ["State: save the spec"]
        applied = {entry.name for entry in rehearsed.cluster.spec.addons if entry.enabled and entry.wait is not False}
        unproven = applied.intersection(self.record.unproven_addons).difference(rehearsed.cluster.broken_addons)
        lines = lines or [f"Addons: check that {name} works" for name in sorted(unproven)]
        return SpecPreview(rehearsed=rehearsed, lines=lines, risks=list_spec_risks(rehearsed.plan))

    def preview_objects(self) -> tuple[Proposal | None, list[ObjectPreview]]:
        """Compare the commit's manifests with the cluster. Without manifest directories, nothing is compared or pruned."""
        if not self.files.manifests:
            return None, []
        proposal = compare_commit(self.files, self.client)
        return proposal, self._hold_dependent_changes([ObjectPreview(change=change) for change in list_changes(proposal)])

    def _hold_dependent_changes(self, objects: list[ObjectPreview]) -> list[ObjectPreview]:
        """Also hold back the changes that are harmless only together with a change that needs an approval."""
        rest = [preview.change for preview in objects if not preview.risks]
        if len(rest) == len(objects):
            return objects
        alone = [ObjectPreview(change=change) for change in self.client.run(add_losses(rest, (self.client.manager,)))]
        risky = {preview.change.entry.key: preview for preview in alone if preview.risks}
        if not risky:
            return objects
        return self._hold_dependent_changes([risky.get(preview.change.entry.key, preview) for preview in objects])

    def find_objects_to_approve(self) -> list[ObjectPreview]:
        """List the object changes that need an approval.

        The list is empty if the comparison fails, because the objects may need the unapproved spec.
        """
        try:
            return [each for each in self.preview_objects()[1] if each.risks]
        except Interrupted:
            raise
        except (SlothError, ManyErrors):
            return []

    def describe_pending_approval(self, spec: SpecPreview, objects: Sequence[ObjectPreview]) -> PendingApproval | None:
        held, source = [each for each in objects if each.risks], self.files.source
        if not (spec.risks or held):
            return None
        lines = [f"Commit {source.commit} of {source.branch}", *(spec.lines if spec.risks else ())]
        lines += [line for each in held for line in each.lines]
        risks = [*spec.risks, *(risk for preview in held for risk in preview.risks)]
        machines = {name: each["id"] for known in spec.rehearsed.world.values() for name, each in known.items()}
        marks = [lines, risks, [each.mark for each in held], machines if spec.risks else {}]
        digest = hashlib.sha256(json.dumps(marks, sort_keys=True).encode()).hexdigest()
        if spec.risks and spec.rehearsed.plan.bill:  # not in the digest: a new price outdates no approval
            lines.append(str(spec.rehearsed.plan.bill))
        by_spec = bool(spec.risks) and spec.rehearsed.plan.loses_data
        by_objects = any(destroys_data(each.change.action, each.change.entry.kind, each.change.losses) for each in held)
        return PendingApproval(lines=lines, risks=risks, digest=digest, loses_data=by_spec or by_objects)


@contextmanager
def open_reconcile_run(
    options: Options, accept: str = "", *, admits: bool = False, source: GitSource | None = None
) -> Iterator[ReconcileRun]:
    """Fetch the branch unless `source` is given, and check the branch's commit. Raises SlothError.

    With `admits`, this machine's address is first allowed to access the cluster, but only for a new commit. Otherwise an idle
    timer would take over the allowed address `auto` from a user who is working.
    """
    source = source or fetch_git_source(options)
    record = state_of(options, source.cluster).load()
    if record is None or not record.founded or record.kubeconfig is None:
        summary = f"there is no state for a running cluster {source.cluster}, and this command creates none"
        detail = "if the cluster exists, spec.state or --state must name the location of its state; `sloth up` creates a new one"
        raise UsageError("git/no-cluster", summary, detail=detail, hint="sloth state list")
    check_history(source, record, accept)
    with open_commit_files(source) as files:
        refuse_new_references(files, record.document)
        if admits and record.commit != source.commit:
            allow_own_address(options, files.loaded)
        with open_admin_client(options, source.cluster) as client:
            yield ReconcileRun(options=replace(options, repeats_deploys=False), files=files, record=record, client=client)


def find_pending_approval(options: Options) -> PendingApproval | None:
    """Return the branch's changes that currently need an approval, or None. Raises SlothError, ManyErrors."""
    with open_reconcile_run(options) as run:
        return run.describe_pending_approval(run.preview_spec(), run.find_objects_to_approve())


def check_history(source: GitSource, record: Record, accept: str = "") -> None:
    """Raise StateError if the branch lacks the applied commit. A reset branch would roll the cluster back without a review."""
    accepted = len(accept) >= 7 and source.commit.startswith(accept)
    if record.commit and not accepted and not source.copy.is_ancestor(record.commit, source.commit):
        summary = f"{source.label} does not contain {record.commit[:10]}, which was applied; nothing was changed"
        detail = "the history was rewritten, or this is another branch"
        hint = f"sloth reconcile --dry-run --accept {source.commit[:10]}"
        raise StateError("git/rewritten", summary, detail=detail, hint=hint)


def dry_run_quietly(options: Options, files: GitFiles) -> DryRunResult:
    """Do a dry run of the commit's spec without progress output. Writes no log, which would displace the users' logs.

    Raises SlothError, ManyErrors.
    """
    try:
        return dry_run_up(replace(options, log_file=False, user=User()), files.loaded)
    except CaughtUp as news:
        options.user.notify(news.summary)
        raise


def list_spec_lines(plan: UpPlan) -> list[str]:
    """Format a plan of `up` as lines of text. The list is empty if the plan changes nothing."""
    lines = []
    for title, rows in build_sections(plan).items():
        for row in (each for each in rows if each.action):
            what = f"{row.action} Node" if row.what == "Node" else row.what.removeprefix(f"{title}: ")
            lines.append("".join((f"{title}: {what}", row.on and f" ({row.on})", row.detail and f": {row.detail}")))
    lines += [f"Addons: {loss.text}" for addon in plan.addons for loss in addon.losses if not loss.needs]
    lines += [f"Outage: {text}" for text in plan.outage.lines]
    changing = plan.has_changes or any(addon.changes for addon in plan.addons)
    return (lines or ["Hosts: finish the last run"]) if changing else []


def list_spec_risks(plan: UpPlan) -> list[str]:
    """List what a plan of `up` destroys: machines, volumes, and the losses of addons that need consent."""
    risks = [f"node {name} is drained, and its machine is deleted" for name in plan.remove]
    for machine in plan.machines:
        if machine.action in ("delete", "replace") and machine.node not in plan.remove:
            risks.append(f"{machine.title} {machine.node}".strip())
    if plan.managed:
        risks += plan.managed.losses
    risks += [f"data is lost: {volume.title}" for volume in plan.volumes]
    for addon in plan.addons:  # the commit is consent enough for an uninstallation that destroys no data
        risks += [f"addon {addon.name}: {loss.text}" for loss in addon.losses if loss.needs and loss.kind != WHOLE_ADDON]
    return risks


def _format_redacted_value(path: str, value: str) -> str:
    """Shorten a field's value, and mask possible secrets.

    The lines appear in pull requests and pipeline logs, and a value may have been set by hand.
    """
    if redact_field(path, value) != value or (value.startswith(("[", "{")) and "value" in value):
        return MASK
    line = " ".join(value.split()) or "(none)"
    return line if len(line) <= _LONGEST_VALUE else f"{line[:_LONGEST_VALUE]}…"
