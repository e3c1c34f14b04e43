"""Undoes a change by restoring the values that the change replaced and deleting the objects that the change created."""

from __future__ import annotations

import asyncio
from collections.abc import Sequence
from dataclasses import dataclass, replace
from functools import partial
from typing import Literal

from sloth.fleet.changes.draft import Draft, Outcome, Step, add_losses_to_all
from sloth.fleet.changes.edit import dry_run_merge, send_patch
from sloth.fleet.changes.list_changed_fields import list_field_changes
from sloth.fleet.changes.undo_history import ChangeHistory
from sloth.kube import ApiError, AsyncClient
from sloth.kube.applying.plan_types import build_inventory_entry
from sloth.kube.wire import Object

_CONTROL_PLANE = {"kube-controller-manager", "kube-scheduler", "kubelet", "k3s"}


@dataclass(frozen=True)
class Undo:
    """A request to undo one change from a user's history."""

    history: ChangeHistory
    change: str
    verb: Literal["undo"] = "undo"

    @property
    def content(self) -> Sequence[bytes]:
        return [self.change.encode()]

    async def compare(self, client: AsyncClient) -> Draft:
        outcomes = await asyncio.to_thread(self.history.read, self.change)
        steps = [await _plan_undo_step(client, before, after) for before, after in reversed(outcomes)]
        steps = await add_losses_to_all(client, steps)
        reason = ""
        if any(field.changed_since for each in steps for field in each.fields):
            reason = "this overwrites later changes"
        elif any(_loses_unrelated_data(step) for step in steps):
            reason = "this can lose data that the change did not create"
        return Draft(steps, partial(self._apply_steps, steps), reason)

    async def _apply_steps(self, steps: Sequence[Step], client: AsyncClient, done: list[Outcome]) -> None:
        for step in steps:
            if step.action == "change":
                await send_patch(client, step)
            elif step.action == "delete":
                await client.delete(step.entry.resource, step.entry.name, step.entry.namespace, uid=step.entry.uid)
        await asyncio.to_thread(self.history.mark_undone, self.change)


def _loses_unrelated_data(step: Step) -> bool:
    """Return whether the step loses more than the keys and fields that are undone.

    Later changes to those keys and fields are reported as conflicts instead.
    """
    own = (step.entry.kind, step.entry.namespace, step.entry.name)
    for loss in step.losses:
        is_undone = loss.code in ("secret", "field") and (loss.kind, loss.namespace, loss.name) == own
        if loss.needs_consent and not is_undone:
            return True
    return False


async def _plan_undo_step(client: AsyncClient, before: Object | None, after: Object) -> Step:
    entry = build_inventory_entry(after, after)
    try:
        live = await client.get(entry.resource, entry.name, entry.namespace)
    except ApiError as error:
        if error.status != 404:
            raise
        return Step("same", entry, note="It has been deleted since.")
    if live["metadata"]["uid"] != entry.uid:
        return Step("same", entry, note="It has been deleted and created again since; the new one is left alone.")
    if before is not None:
        return await dry_run_merge(client, after, before, live)
    await client.delete(entry.resource, entry.name, entry.namespace, uid=entry.uid, dry_run=True)
    later = [
        replace(each, changed_since=True)
        for each in list_field_changes(after, live, live=live, manager=client.manager)
        if each.path != "spec.nodeName" and not (each.owners and _CONTROL_PLANE.issuperset(each.owners))
    ]
    return Step("delete", entry, live, fields=later)
