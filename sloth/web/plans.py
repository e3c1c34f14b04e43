"""Plans and applies uploads, edits and undos for one request, and defines how the API shows these plans."""

from __future__ import annotations

import asyncio
from collections.abc import Sequence
from dataclasses import replace
from functools import partial

from pydantic import BaseModel, Field

from sloth.errors import KubernetesError, SlothError
from sloth.files.go_safe_yaml_writer import yaml_text
from sloth.fleet.changes.draft import Action, Draft, Outcome, Source, Step
from sloth.fleet.changes.list_changed_fields import FieldChange
from sloth.fleet.changes.three_way_merge import strip_server_fields
from sloth.fleet.changes.undo_history import ChangeHistory
from sloth.fleet.plans.app_settings import SettingsChange, find_settings_change, looks_secret, unescape_value
from sloth.fleet.plans.confirmation_name import choose_typed_name
from sloth.fleet.plans.identify_app_workloads import identify_app_workload
from sloth.fleet.plans.risks import describe_spec_conflict
from sloth.fleet.plans.store_previewed_changes import Previews, compute_digest
from sloth.fleet.request_scope import Scope
from sloth.kube.applying.extract_and_encrypt_secrets import mask_secret_values
from sloth.kube.losses import Loss

_UNFOLDED = 2**30


class PlannedObject(BaseModel):
    """The planned change to one object. For a deletion, `fields` lists the fields that have changed since the creation."""

    action: Action
    group: str
    kind: str
    namespace: str
    name: str
    fields: list[FieldChange]
    yaml: str = Field(description="An object that is created or deleted, without a Secret's values.")
    note: str
    losses: list[Loss] = Field(description="What the change destroys.")


class EntryChange(BaseModel):
    """The equivalent change to the application's entry in the spec, which survives a deploy."""

    application: str
    settings: SettingsChange = Field(description="The body for `POST …/applications/NAME/settings`.")


class Plan(BaseModel):
    """The result of a server-side dry run of a change."""

    digest: str = Field(description="Identifies the plan, also in the audit log.")
    cluster: str = Field(description="The name of the cluster that the plan changes.")
    objects: list[PlannedObject]
    force_reason: str = Field(description="Why the plan requires `force`. Otherwise empty.")
    warnings: list[str]
    confirm: str = Field(default="", description="The name that the user must type to confirm. Empty for ordinary changes.")
    change: str = Field(default="", description="The ID for an undo, once the plan has changed something.")
    entry: EntryChange | None = Field(default=None, description="Set if only an application's variables or resources change.")


class Planner:
    """Plans and applies changes for one request. All methods raise SlothError and ManyErrors."""

    def __init__(self, scope: Scope, history: ChangeHistory) -> None:
        self.history = history
        self._cluster = scope.cluster.name
        self._has_spec = not scope.cluster.is_demo
        self._warnings: list[str] = []
        self._client = scope.client.with_warnings(self._warnings.append)
        self._previews = Previews(replace(scope, client=self._client), history)

    async def plan(self, source: Source) -> Plan:
        """Compare the source with the cluster, and store the resulting plan."""
        draft = await source.compare(self._client)
        return await self._describe_plan(await self._previews.add(source, draft), draft)

    async def find_source(self, digest: str) -> Source:
        """Return the upload, edit or undo from which a pending plan was created."""
        return await self._previews.find_source(digest)

    async def apply(self, digest: str, *, force: bool) -> Plan:
        """Apply a pending plan. A plan can be applied only once."""
        source, draft = await self._previews.take(digest, partial(_require_force, force=force))
        return await self._apply_draft(source, digest, draft)

    async def apply_at_once(self, source: Source, *, force: bool, dry_run: bool) -> Plan:
        """Compare the source with the cluster and apply the change, without storing a plan."""
        draft = await source.compare(self._client)
        _require_force(draft, force=force)
        digest = await asyncio.to_thread(compute_digest, source, draft)
        return await (self._describe_plan(digest, draft) if dry_run else self._apply_draft(source, digest, draft))

    async def _apply_draft(self, source: Source, digest: str, draft: Draft) -> Plan:
        done: list[Outcome] = []
        try:
            await draft.carry_out(self._client.part_of(digest), done)
        finally:
            change = await self._record_for_undo(source, done) if done else ""
        return await self._describe_plan(digest, draft, change)

    async def _record_for_undo(self, source: Source, done: Sequence[Outcome]) -> str:
        try:
            return (await asyncio.to_thread(self.history.add, source.verb, done)).id
        except SlothError as error:  # the change is made; an error would say that it is not
            self._warnings.append(f"this change cannot be undone: {error.summary}")
            return ""

    async def _describe_plan(self, digest: str, draft: Draft, change: str = "") -> Plan:
        objects = await asyncio.to_thread(lambda: [_describe_step(each) for each in draft.steps])
        return Plan(
            digest=digest,
            cluster=self._cluster,
            objects=objects,
            force_reason=draft.force_reason,
            warnings=self._warnings,
            confirm=choose_typed_name(self._cluster, draft.steps),
            change=change,
            entry=_find_entry_change(draft.steps) if self._has_spec else None,
        )


def _find_entry_change(steps: Sequence[Step]) -> EntryChange | None:
    if len(steps) != 1 or not (steps[0].live and steps[0].result and (found := identify_app_workload(steps[0].live))):
        return None
    settings = find_settings_change(found, strip_server_fields(steps[0].live), strip_server_fields(steps[0].result))
    if not settings:
        return None
    variables = {name: value and unescape_value(value) for name, value in settings.variables.items()}
    if any(looks_secret(name, value) for name, value in variables.items()):
        return None
    return EntryChange(application=found.application, settings=replace(settings, variables=variables))


def _require_force(draft: Draft, *, force: bool) -> None:
    if draft.force_reason and not force:
        lines = [
            f"{step.label}  {each.path}: {'changed since' if each.changed_since else 'set by ' + ', '.join(each.owners)}"
            for step in draft.steps
            for each in step.fields
            if each.changed_since or each.owners
        ]
        lines += [loss.text for step in draft.steps for loss in step.losses]
        hint = "add force=true to apply it anyway"
        raise KubernetesError("web/needs-force", f"nothing was applied: {draft.force_reason}", detail="\n".join(lines), hint=hint)


def _describe_step(step: Step) -> PlannedObject:
    entry, shown = step.entry, {"create": step.result, "delete": step.live}.get(step.action)
    if shown:
        shown = mask_secret_values(strip_server_fields(shown))
        shown["metadata"] = {key: value for key, value in shown["metadata"].items() if value}
    return PlannedObject(
        action=step.action,
        group=entry.group,
        kind=entry.kind,
        namespace=entry.namespace,
        name=entry.name,
        fields=list(step.fields),
        yaml=yaml_text(shown, width=_UNFOLDED) if shown else "",
        note=step.note or describe_spec_conflict(step),
        losses=list(step.losses),
    )
