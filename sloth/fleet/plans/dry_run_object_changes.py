"""Plans changes to Kubernetes objects with a server-side dry run."""

from __future__ import annotations

import json
from collections.abc import Iterator, Sequence
from dataclasses import replace
from functools import partial
from typing import Any

from sloth.errors import ManyErrors, SlothError, flat
from sloth.fleet.changes.apply_uploaded_manifests import Upload
from sloth.fleet.changes.draft import Draft, Outcome, Step, add_losses_to_all, can_dry_run_deletion
from sloth.fleet.changes.edit import apply_patch_step
from sloth.fleet.changes.list_changed_fields import list_field_changes
from sloth.fleet.changes.parse_manifests import check_path_segments
from sloth.fleet.changes.three_way_merge import strip_server_fields
from sloth.fleet.plans.keep_omitted_secret_keys import dry_run_keeping_secret_keys
from sloth.fleet.plans.planned_change import Part, refuse_change
from sloth.fleet.plans.risks import list_risks
from sloth.fleet.request_scope import Scope
from sloth.kube import ApiError, AsyncClient
from sloth.kube.applying.extract_and_encrypt_secrets import mask_secret_values
from sloth.kube.applying.field_diff import find_list_key, is_secret
from sloth.kube.applying.plan_types import build_inventory_entry
from sloth.kube.selectors_patches_and_pages import PatchKind
from sloth.kube.tasks import together
from sloth.kube.wire import Object
from sloth.model.change import ApplyManifests, DeleteObject, PatchObject
from sloth.model.redaction import redact_document, redact_field

_UNSUPPORTED = 415  # custom kinds know no strategic merge


async def plan_object_change(scope: Scope, change: PatchObject | ApplyManifests | DeleteObject) -> Part:
    """Plan a patch, an apply or a deletion with a server-side dry run. Raises SlothError, ManyErrors."""
    try:
        draft = await _build_draft(scope, change)
    except (SlothError, ManyErrors) as failure:
        for error in flat([failure]):
            if error.code == "kube/masked-value":
                error.hint = "propose a patch (propose_patch) with only the fields that change; hidden values then stay"
        raise
    return await describe_draft(scope.client, draft)


async def _build_draft(scope: Scope, change: PatchObject | ApplyManifests | DeleteObject) -> Draft:
    client, namespace = scope.client, change.namespace or scope.namespace
    if isinstance(change, ApplyManifests):
        check_path_segments(namespace)
        return await dry_run_keeping_secret_keys(
            client, Upload([("manifest", change.text.encode(errors="surrogatepass"))], namespace)
        )
    check_path_segments(change.name, namespace)
    live = await client.get(change.kind, change.name, namespace or None)
    if isinstance(change, PatchObject):
        draft = await dry_run_patch(client, live, dict(change.patch), change.how)
    else:
        draft = await dry_run_delete(client, live)
    return replace(draft, steps=await add_losses_to_all(client, draft.steps))


async def describe_draft(client: AsyncClient, draft: Draft) -> Part:
    steps = [each for each in draft.steps if each.action != "same"]
    risks = [risk for found in await together([partial(list_risks, client, each) for each in steps]) for risk in found]
    lines = [line for each in steps for line in _describe_step(each)]
    return Part(lines=lines, risks=risks, marks=[each.mark for each in steps], steps=steps, carry_out=draft.carry_out)


async def dry_run_patch(client: AsyncClient, live: Object, patch: Object, how: PatchKind) -> Draft:
    entry = build_inventory_entry(live, live)
    if not isinstance(patch.get("metadata", {}), dict):
        raise refuse_change("`metadata` of the patch is not a mapping")
    attempt = partial(client.patch, entry.resource, entry.name, patch, entry.namespace, dry_run=True)
    try:
        try:
            result = await attempt(how=how)
        except ApiError as error:
            if error.status != _UNSUPPORTED:
                raise
            how = "merge"
            result = await attempt(how=how)
    except ApiError as error:
        if is_secret(live):  # the server quotes the patched object
            error.detail = "\n".join(cause.field for cause in error.causes)
        raise
    fields = list_field_changes(live, result, live=live, manager=client.manager)
    step = Step("change" if fields else "same", entry, live, result, fields, patch=patch, how=how)
    return Draft([step], partial(apply_patch_step, step))


async def dry_run_delete(client: AsyncClient, live: Object) -> Draft:
    entry = build_inventory_entry(live, live)

    async def delete(client: AsyncClient, done: Sequence[Outcome], *, dry_run: bool = False) -> None:
        await client.delete(entry.resource, entry.name, entry.namespace, uid=entry.uid, dry_run=dry_run)

    if live["metadata"].get("deletionTimestamp"):
        return Draft([Step("same", entry, live)], delete)
    if await can_dry_run_deletion(client, live):
        await delete(client, (), dry_run=True)
    return Draft([Step("delete", entry, live)], delete)


def _describe_step(step: Step) -> Iterator[str]:
    if step.action == "change":
        for each in step.fields:
            before, after = (redact_field(each.path, text) or "(none)" for text in (each.before, each.after))
            yield f"{step.label}: {each.path} {before} → {after}"
        return
    yield f"{step.label}: {step.action}"
    if step.action == "create" and (given := step.given or step.result):
        shown = {
            key: value
            for key, value in mask_secret_values(strip_server_fields(given)).items()
            if key not in ("apiVersion", "kind")
        }
        shown["metadata"] = {key: value for key, value in shown["metadata"].items() if value and key not in ("name", "namespace")}
        yield from (f"  {path} = {value}" for path, value in _list_leaf_fields(redact_document(shown), "") if path != "metadata")


def _list_leaf_fields(value: Any, path: str) -> Iterator[tuple[str, str]]:
    if isinstance(value, dict) and value:
        for name, inner in value.items():
            yield from _list_leaf_fields(inner, f"{path}.{name}" if path else name)
    elif isinstance(value, list) and value and (key := find_list_key(value, value)) and all(len(each) > 1 for each in value):
        for each in value:
            yield from _list_leaf_fields({name: inner for name, inner in each.items() if name != key}, f"{path}[{each[key]}]")
    else:
        yield path, value if isinstance(value, str) and value else json.dumps(value, ensure_ascii=False)
