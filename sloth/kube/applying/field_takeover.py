"""Takes over fields from other field managers before an apply, so that a field removed from a manifest leaves the object.

A field that another manager owns stays when sloth stops applying the field. The fields that client-side `kubectl apply` sets have
such an owner, so `kubectl apply --server-side` moves their ownership to itself. This module follows the same rule (kubectl,
pkg/cmd/apply/apply.go, `migrateToSSAIfNecessary`; client-go, util/csaupgrade).

A field that was in kubectl's last-applied manifest is taken over even if another command had set the field before. The fields of
other managers are taken over only if the caller names those managers, because a manifest may contain only a part of what they
created.
"""

from __future__ import annotations

import json
import re
from collections.abc import Collection, Iterable, Sequence
from typing import Any

from sloth.kube.applying.drop_stale_union_defaults import find_stale_union_fields
from sloth.kube.applying.field_diff import is_secret
from sloth.kube.applying.managed_field_set_operations import (
    covers_path,
    intersect_field_sets,
    remove_fields,
    select_last_applied_fields,
    subtract_field_set,
    unite_field_sets,
)
from sloth.kube.faults import ApiError, Cause
from sloth.kube.resource import Resource
from sloth.kube.well_known_annotations_kinds import LAST_APPLIED
from sloth.kube.wire import JSON_PATCH, Object, Request, dumps

NOBODY = ""
_CLIENT_SIDE = "kubectl-client-side-apply"
# Tools that people set fields with, once: what only they still hold is worth a word when it is not in the manifest.
_MANUAL_TOOLS = re.compile(r"kubectl|helm|sloth|before-first-apply", re.I)
_OWNER = re.compile(r'conflict with "((?:[^"\\]|\\.)*)"(?: with subresource "([^"]*)")?( using )?')


def list_manager_entries(item: Object) -> list[Object]:
    """Return the entries of `metadata.managedFields`, except the entries for subresources."""
    found = (item.get("metadata") or {}).get("managedFields") or ()
    return [each for each in found if not each.get("subresource")]


def find_entries_to_take_over(live: Object, item: Object, manager: str, named: Collection[str] = ()) -> list[Object]:
    """Return the `managedFields` entries, or parts of entries, whose fields `manager` takes over when it applies `item`."""
    note, stale = _read_last_applied(live), find_stale_union_fields(live, item)
    foreign = [each for each in list_manager_entries(live) if not _is_own_apply(each, manager) and not _is_manual_update(each)]
    if any(intersect_field_sets(each.get("fieldsV1") or {}, stale) for each in foreign):
        stale = {}  # somebody wants them: the server will say that they do not go with the manifest
    found = []
    for each in list_manager_entries(live):
        if _is_own_apply(each, manager):
            continue
        if each.get("manager") in named:
            found.append(each)
        elif _is_client_side_apply(each):
            part = subtract_field_set(each.get("fieldsV1") or {}, _find_keys_kubectl_keeps(live, item, note))
            found += [{**each, "fieldsV1": part}] if part else []
        elif (note or stale) and _is_manual_update(each):
            fields = each.get("fieldsV1") or {}
            part = unite_field_sets([select_last_applied_fields(fields, note, item, live), intersect_field_sets(fields, stale)])
            found += [{**each, "fieldsV1": part}] if part else []
    if stale:  # defaults have no owner
        found.append({"manager": NOBODY, "apiVersion": live["apiVersion"], "fieldsType": "FieldsV1", "fieldsV1": stale})
    return found + _adopt_string_data(live, manager, named)


def _find_keys_kubectl_keeps(live: Object, item: Object, note: Object | None) -> Object:
    """Find the keys of a Secret that `kubectl apply` of this item would keep.

    kubectl removes only keys that it sent as `data`.
    """
    if not is_secret(live):
        return {}
    sections = (item.get("data"), item.get("stringData"), (note or {}).get("data"))
    mentioned = {key for section in sections if isinstance(section, dict) for key in section}
    kept: Object = {f"f:{key}": {} for key in live.get("data") or () if key not in mentioned}
    return {"f:data": {".": {}, **kept}} if kept else {}


def _adopt_string_data(live: Object, manager: str, named: Collection[str]) -> list[Object]:
    """Build a `managedFields` entry for the Secret keys that this manager or the named managers applied as `stringData`.

    The server stores these keys in `data`, where the keys have no owner.
    """
    if not is_secret(live):
        return []
    applied: set[str] = set()
    foreign: set[str] = set()
    for entry in list_manager_entries(live):
        fields = entry.get("fieldsV1") or {}
        foreign.update(fields.get("f:data", ()))
        if _is_own_apply(entry, manager) or entry.get("manager") in named:
            applied.update(fields.get("f:stringData", ()))
        else:
            foreign.update(fields.get("f:stringData", ()))
    stored = {f"f:{key}" for key in live.get("data") or ()}
    keys: Object = {step: {} for step in sorted((stored & applied) - foreign)}
    if not keys:
        return []
    return [{"manager": manager, "apiVersion": "v1", "fieldsType": "FieldsV1", "fieldsV1": {"f:data": keys}}]


def _is_manual_update(entry: Object) -> bool:
    return entry.get("operation") == "Update" and bool(_MANUAL_TOOLS.match(str(entry.get("manager"))))


def _read_last_applied(live: Object) -> Any:
    """Return the manifest in kubectl's last-applied annotation, or None if it is missing or has another API version."""
    try:
        found = json.loads(((live.get("metadata") or {}).get("annotations") or {})[LAST_APPLIED])
    except (KeyError, ValueError):
        return None
    return found if isinstance(found, dict) and found.get("apiVersion") == live.get("apiVersion") else None


def _is_own_apply(entry: Object, manager: str) -> bool:
    return (entry.get("manager"), entry.get("operation")) == (manager, "Apply")


def _is_client_side_apply(entry: Object) -> bool:
    """Return whether the entry comes from a client-side apply: it wrote the last-applied annotation, under any manager name."""
    meta = (entry.get("fieldsV1") or {}).get("f:metadata") or {}
    written = f"f:{LAST_APPLIED}" in (meta.get("f:annotations") or {})
    return entry.get("operation") == "Update" and (written or entry.get("manager") == _CLIENT_SIDE)


def _subtract_entries(listed: Iterable[Object], going: Sequence[Object]) -> list[Object]:
    """Return the `listed` entries without the fields in `going`. Entries with no fields left are dropped."""
    parts = {_identify_entry(each): each.get("fieldsV1") or {} for each in going}
    rest = [
        {**each, "fieldsV1": subtract_field_set(each.get("fieldsV1") or {}, parts.get(_identify_entry(each), {}))}
        for each in listed
    ]
    return [each for each in rest if each["fieldsV1"]]


def _identify_entry(entry: Object) -> tuple[Any, ...]:
    return tuple(entry.get(name) for name in ("manager", "operation", "subresource", "apiVersion"))


def moved(live: Object, item: Object, manager: str, named: Collection[str] = ()) -> list[Object] | None:
    """Return `managedFields` as they are after the takeover, or None if there is nothing to take over."""
    going = find_entries_to_take_over(live, item, manager, named)
    if not going:
        return None
    ours = next((each for each in list_manager_entries(live) if _is_own_apply(each, manager)), None)
    base = ours or next((each for each in reversed(going) if _is_client_side_apply(each)), going[-1])
    # Fields of another version of the API may have other paths: as at kubectl they are nobody's then.
    fields = unite_field_sets(
        each.get("fieldsV1") or {} for each in [base, *going] if each.get("apiVersion") == base.get("apiVersion")
    )
    mine = {**base, "manager": manager, "operation": "Apply", "fieldsV1": fields}
    return [mine, *_subtract_entries((each for each in live["metadata"]["managedFields"] if each is not ours), going)]


def left(live: Object, after: Object, going: Sequence[Object]) -> Object:
    """Return the dry-run result `after` without the fields that only the entries in `going` own."""
    rest = _subtract_entries(after["metadata"].get("managedFields") or (), going)
    kept = unite_field_sets(each["fieldsV1"] for each in rest)
    gone = unite_field_sets(each.get("fieldsV1") or {} for each in going if each.get("apiVersion") == live.get("apiVersion"))
    found: Object = remove_fields(after, gone, unite_field_sets([kept, {"f:metadata": {}}]))  # its name is in every manifest
    return found


def find_leftover_entries(live: Object, after: Object, manager: str, going: Sequence[Object] = ()) -> list[Object]:
    """Return the `managedFields` entries whose fields are not in the manifest but stay because a manual tool set them.

    The result is the input for `left`. If this manager applied the object before, only the fields that the manifest has just
    dropped count, because the earlier apply already reported the other fields.
    """
    before = next((each for each in list_manager_entries(live) if _is_own_apply(each, manager)), None)
    now = next((each.get("fieldsV1") or {} for each in list_manager_entries(after) if _is_own_apply(each, manager)), {})
    found = []
    for each in list_manager_entries(live):
        if _MANUAL_TOOLS.match(str(each.get("manager"))) and not _is_own_apply(each, manager) and each not in going:
            fields = each.get("fieldsV1") or {}
            fields = intersect_field_sets(fields, before.get("fieldsV1") or {}) if before else fields
            if unite_field_sets([fields, now]) != unite_field_sets([now]):
                found.append({**each, "fieldsV1": fields})
    return found


def others(error: ApiError, going: Sequence[Object]) -> list[Cause]:
    """Return the conflicts on fields that are not taken over before the apply."""
    return [cause for cause in error.causes if not any(_is_conflict_with_entry(cause, each) for each in going)]


def has_only_own_conflicts(error: ApiError, manager: str) -> bool:
    """Return whether all conflicts are with sloth's other subcommands (`scale`, `set image`), which an apply may override."""
    owners = [_OWNER.match(cause.message) for cause in error.causes]
    return error.code == "kube/owned" and all(owner and owner[3] and owner[1] in (manager, "sloth") for owner in owners)


def _is_conflict_with_entry(cause: Cause, entry: Object) -> bool:
    """Return whether `cause` is a conflict with `entry` on a field that is taken over from the entry."""
    owner = _OWNER.match(cause.message)
    if not owner or owner[2]:
        return False
    same = (json.loads(f'"{owner[1]}"'), bool(owner[3])) == (entry.get("manager"), entry.get("operation") == "Update")
    return same and covers_path(entry.get("fieldsV1") or {}, cause.field)


def patch(manager: str, resource: Resource, live: Object, wanted: Object, *, dry_run: bool = False) -> Request:
    """Build a JSON patch request that turns `live` into `wanted`. Server-managed fields are left out."""
    changes = [
        *_list_patch_operations(live, wanted, "", ("apiVersion", "kind", "metadata", "status")),
        *_list_patch_operations(
            live["metadata"], wanted["metadata"], "/metadata", ("managedFields", "generation", "resourceVersion")
        ),
    ]
    return _build_patch_request(manager, resource, live, changes, dry_run=dry_run)


def _list_patch_operations(before: Object, after: Object, at: str, passed: Sequence[str]) -> list[Object]:
    found: list[Object] = []
    for key in dict.fromkeys((*before, *after)):
        path = f"{at}/{key.replace('~', '~0').replace('/', '~1')}"
        if key not in passed and key not in after:
            found.append({"op": "remove", "path": path})
        elif key not in passed and before.get(key) != after[key]:
            found.append({"op": "add", "path": path, "value": after[key]})
    return found


def _build_patch_request(manager: str, resource: Resource, live: Object, changes: list[Object], *, dry_run: bool) -> Request:
    meta = live["metadata"]
    # A version that is not the stored one any more is a conflict (409), not a damaged patch.
    version = {"op": "replace", "path": "/metadata/resourceVersion", "value": meta["resourceVersion"]}
    namespace = meta.get("namespace", "")
    query = (("fieldManager", manager), *((("dryRun", "All"),) if dry_run else ()))
    return Request(
        "PATCH",
        resource.path(namespace, meta["name"]),
        query,
        {"Content-Type": JSON_PATCH},
        dumps([*changes, version]),
        resource.words("take over", namespace, meta["name"]),
    )


def build_ownership_patch(manager: str, resource: Resource, live: Object, owners: list[Object]) -> Request:
    """Build the request that changes only the ownership of fields."""
    return _build_patch_request(
        manager, resource, live, [{"op": "replace", "path": "/metadata/managedFields", "value": owners}], dry_run=False
    )
