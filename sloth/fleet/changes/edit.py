"""Edits an object like `kubectl edit`: with a patch of only the fields that the user changed, whoever owns those fields."""

from __future__ import annotations

import asyncio
from collections.abc import Sequence
from dataclasses import dataclass
from functools import partial
from typing import Literal

from sloth.errors import UsageError
from sloth.fleet.changes.draft import Draft, Outcome, Step, add_losses, build_stale_plan_error, reword_for_browser
from sloth.fleet.changes.list_changed_fields import list_field_changes
from sloth.fleet.changes.masked_secret_edit import resolve_masked_values
from sloth.fleet.changes.parse_manifests import read_manifest
from sloth.fleet.changes.three_way_merge import merge_three_way, strip_server_fields
from sloth.kube import ApiError, AsyncClient, Resource
from sloth.kube.applying.field_diff import is_secret
from sloth.kube.applying.plan_types import build_inventory_entry
from sloth.kube.applying.rejection_errors import add_manifest_positions
from sloth.kube.merge_patch import create_merge_patch, is_json_equal
from sloth.kube.wire import Object

_ATTEMPTS = 5  # a controller may write the status between a read and the patch


@dataclass(frozen=True)
class Edit:
    """An edit of one object, with the object's text before and after the user's changes."""

    resource: Resource
    name: str
    namespace: str
    original: bytes
    edited: bytes
    verb: Literal["edit"] = "edit"

    @property
    def content(self) -> Sequence[bytes]:
        return [self.original, self.edited]

    async def compare(self, client: AsyncClient) -> Draft:
        original, edited = await read_manifest("original", self.original), await read_manifest("editor", self.edited)
        live = await client.get(self.resource, self.name, self.namespace)
        for each in (original, edited):
            if build_inventory_entry(each.object) != build_inventory_entry(live):
                summary, hint = "apiVersion, kind, name and namespace are immutable", "to make a copy, use Apply"
                raise UsageError("kube/edit", summary, where=each.where, hint=hint)
        if original.object["metadata"].get("uid") not in (None, live["metadata"]["uid"]):
            raise UsageError("kube/edit", f"{self.name} was deleted and created again", hint="cancel, and edit it again")
        base, wanted = original.object, edited.object
        if is_secret(live):
            base, wanted = resolve_masked_values(base, wanted, live)
        try:
            step = await dry_run_merge(client, base, wanted, live)
        except ApiError as error:
            raise reword_for_browser(add_manifest_positions(error, edited)) from None  # also takes values out of the message
        except UsageError as error:
            raise reword_for_browser(error) from None
        step = await add_losses(client, step)
        reason = ""
        if any(field.changed_since for field in step.fields):
            reason = f"somebody has changed {'this Secret' if is_secret(live) else 'the same fields'} meanwhile"
        return Draft([step], partial(apply_patch_step, step), reason)


async def apply_patch_step(step: Step, client: AsyncClient, done: list[Outcome]) -> None:
    if step.action == "change":
        done.append((step.live, await send_patch(client, step)))


async def dry_run_merge(client: AsyncClient, base: Object, wanted: Object, live: Object) -> Step:
    """Return the step that applies the changes from `base` to `wanted` to `live`, checked by a dry run. Raises ApiError."""
    entry = build_inventory_entry(live, live)
    merged, clashes = await asyncio.to_thread(
        merge_three_way, strip_server_fields(base), strip_server_fields(wanted), strip_server_fields(live)
    )
    patch = create_merge_patch(strip_server_fields(live), merged)
    if not patch:
        return Step("same", entry, live)
    result = await client.patch(entry.resource, entry.name, patch, entry.namespace, how="merge", dry_run=True)
    fields = await asyncio.to_thread(list_field_changes, live, result, live=live, manager=client.manager, clashes=clashes)
    return Step("change", entry, live, result, fields, patch=patch) if fields else Step("same", entry, live)


async def send_patch(client: AsyncClient, step: Step) -> Object:
    """Patch the object, provided that only its status has changed since the comparison. Raises ApiError or KubernetesError."""
    entry, live = step.entry, step.live
    assert live and step.live and step.patch  # noqa: S101  a step that changes an object has them
    for _ in range(_ATTEMPTS):
        meta = {**step.patch.get("metadata", {}), "resourceVersion": live["metadata"]["resourceVersion"]}
        try:
            return await client.patch(entry.resource, entry.name, {**step.patch, "metadata": meta}, entry.namespace, how=step.how)
        except ApiError as error:
            if error.code != "kube/conflict":
                raise
        live = await client.get(entry.resource, entry.name, entry.namespace)
        if live["metadata"]["uid"] != entry.uid or not is_json_equal(strip_server_fields(live), strip_server_fields(step.live)):
            break
    raise build_stale_plan_error([step.label])
