"""Tracks field ownership in `metadata.managedFields` like an API server, and implements server-side apply with it.

A field is a path of steps as `managedFields` write them (FieldsV1 of kubernetes-sigs/structured-merge-diff): `f:` a field, `k:`
an item of a list by its keys, `v:` a value of a set. What an update or an apply does to the owners follows merge/update.go there;
the words of a conflict are those of apimachinery, pkg/util/managedfields/internal/conflict.go.
"""

from __future__ import annotations

import copy
import json
from collections.abc import Iterable, Mapping
from dataclasses import dataclass, field
from typing import Any, TypeAlias

from sloth.kube.merge_schema import MergeSchema
from sloth.testing.fake_kube_patch import Refused

Path: TypeAlias = tuple[str, ...]
# No manager owns these (apimachinery, pkg/util/managedfields/internal/stripmeta.go).
_UNOWNED_METADATA = (
    "name",
    "namespace",
    "creationTimestamp",
    "selfLink",
    "uid",
    "generation",
    "managedFields",
    "resourceVersion",
)
_ITEM = object()  # the value of an item as such: what is in it has paths of its own


@dataclass(frozen=True, slots=True, order=True)
class Manager:
    """A field manager and its operation. Applies and updates under the same name count as two managers."""

    operation: str
    name: str
    subresource: str = ""

    def said(self, entry: OwnedFields) -> str:
        """Return the manager's name as it appears in conflict messages."""
        part = f' with subresource "{self.subresource}"' if self.subresource else ""
        how = f" using {entry.version}" if self.operation == "Update" else ""
        return f'"{self.name}"{part}{how}'


@dataclass(slots=True)
class OwnedFields:
    """The fields that one manager owns, with the API version and the time of the last change."""

    version: str
    time: str
    fields: set[Path] = field(default_factory=set)


Owners: TypeAlias = dict[Manager, OwnedFields]


def flatten_fields(value: Any, shape: MergeSchema, at: Path = ()) -> dict[Path, Any]:
    """Return the path and value of every field that can have an owner."""
    found: dict[Path, Any] = {}
    if isinstance(value, dict) and value and not shape.whole:
        for name, inner in value.items():
            found |= flatten_fields(inner, shape.field(name), (*at, f"f:{name}"))
        return found
    if isinstance(value, list) and value and shape.is_set:
        return {(*at, f"v:{json.dumps(each)}"): each for each in value}
    if isinstance(value, list) and value and shape.keys:
        for each in value:
            step = (*at, shape.key(each))
            found |= {step: _ITEM, **flatten_fields(each, shape.item, step)}
        return found
    return {at: value}


def list_owned_fields(item: Mapping[str, Any], shape: MergeSchema) -> dict[Path, Any]:
    """Return the fields that a manager owns after sending this object."""
    fields = {key: value for key, value in item.items() if key not in ("apiVersion", "kind", "metadata")}
    meta = {key: value for key, value in (item.get("metadata") or {}).items() if key not in _UNOWNED_METADATA}
    return flatten_fields({**fields, "metadata": meta} if meta else fields, shape) if meta or fields else {}


def decode_managed_fields(entries: Iterable[Mapping[str, Any]]) -> Owners:
    """Parse `managedFields` entries into `Owners`. Raises Refused (422) if an entry is invalid."""
    found: Owners = {}
    for each in entries:
        try:
            who = Manager(each["operation"], each["manager"], each.get("subresource", ""))
            found[who] = OwnedFields(each["apiVersion"], each.get("time", ""), set(_list_field_paths(each["fieldsV1"])))
        except (KeyError, AttributeError) as error:
            raise Refused(422, "Invalid", f"metadata.managedFields: Invalid value: {error}") from error
    return found


def _list_field_paths(fields: Mapping[str, Any], at: Path = ()) -> Iterable[Path]:
    for step, inner in fields.items():
        if step == ".":
            yield at
        elif inner:
            yield from _list_field_paths(inner, (*at, step))
        else:
            yield (*at, step)


def encode_managed_fields(owners: Owners) -> list[dict[str, Any]]:
    """Convert the owners to `managedFields` entries, with applies first and then sorted by time."""
    found = []
    for who, entry in sorted(owners.items(), key=lambda pair: (pair[0].operation, pair[1].time, pair[0])):
        if not entry.fields:
            continue
        fields: dict[str, Any] = {}
        for path in sorted(entry.fields):
            at = fields
            for step in path:
                at = at.setdefault(step, {})
        _mark_owned_parents(fields, (), entry.fields)
        found.append(
            {
                "manager": who.name,
                "operation": who.operation,
                "apiVersion": entry.version,
                "time": entry.time,
                "fieldsType": "FieldsV1",
                "fieldsV1": fields,
                **({"subresource": who.subresource} if who.subresource else {}),
            }
        )
    return found


def _mark_owned_parents(fields: dict[str, Any], at: Path, members: set[Path]) -> None:
    """Add the key `.` to each field that has children and is also owned itself."""
    for step, inner in fields.items():
        _mark_owned_parents(inner, (*at, step), members)
        if inner and (*at, step) in members:
            inner["."] = {}


def record_update(
    owners: Owners, before: Mapping[str, Any] | None, item: Mapping[str, Any], shape: MergeSchema, who: Manager, *, now: str
) -> None:
    """Adjust `owners` after an update. Changed fields belong to `who` alone, and removed fields belong to nobody."""
    old, new = list_owned_fields(before or {}, shape), list_owned_fields(item, shape)
    touched = {path for path, value in new.items() if path not in old or old[path] != value}
    for entry in owners.values():
        entry.fields = (entry.fields - touched) & (set(new) | (entry.fields - set(old)))
    if touched:
        mine = owners.setdefault(who, OwnedFields("", now))
        mine.version, mine.time = str(item["apiVersion"]), now
        mine.fields |= touched


def server_side_apply(
    live: dict[str, Any] | None,
    wanted: dict[str, Any],
    owners: Owners,
    shape: MergeSchema,
    who: Manager,
    *,
    now: str,
    force: bool,
) -> dict[str, Any]:
    """Return the object that results from a server-side apply, and update `owners` to match.

    Raises Refused: 409 where others own fields, 500 for items of a list with the same keys.
    """
    _reject_duplicate_keys(wanted, shape)
    mine, have = list_owned_fields(wanted, shape), list_owned_fields(live or {}, shape)
    conflicts = [
        (other, path)
        for other, entry in owners.items()
        for path in entry.fields
        if other != who and path in mine and have.get(path) != mine[path]
    ]
    if who.name == "kubectl" and not set(conflicts) - _find_last_applied_conflicts(live or {}, conflicts, have, shape):
        force = True
    if conflicts and not force:
        causes = [
            {
                "reason": "FieldManagerConflict",
                "message": f"conflict with {other.said(owners[other])}",
                "field": format_field_path(path),
            }
            for other, path in sorted(conflicts)
        ]
        lines = "\n".join(f"- {cause['field']}" for cause in causes)
        raise Refused(409, "Conflict", f"Apply failed with {len(causes)} conflict(s):\n{lines}", causes)
    for other, path in conflicts:
        owners[other].fields.discard(path)
    before = owners[who].fields if who in owners else set()
    if before != set(mine) or not live:
        owners[who] = OwnedFields(str(wanted["apiVersion"]), now, set(mine))
    kept = {path[:length] for entry in owners.values() for path in entry.fields for length in range(1, len(path) + 1)}
    kept.add(("f:metadata",))  # its name is in every apply
    found = merge_values(live or {}, wanted, shape)
    for path in sorted(before):
        _remove_field(found, path, kept, shape)
    return dict(found)


def _find_last_applied_conflicts(
    live: Mapping[str, Any], conflicts: Iterable[tuple[Manager, Path]], have: Mapping[Path, Any], shape: MergeSchema
) -> set[tuple[Manager, Path]]:
    """Return the conflicts in fields that still have the value that kubectl's client-side apply recorded.

    Only kubectl may change such fields (pkg/util/managedfields/internal/lastappliedmanager.go).
    """
    note = (live.get("metadata") or {}).get("annotations", {}).get("kubectl.kubernetes.io/last-applied-configuration")
    noted = list_owned_fields(json.loads(note), shape) if note else {}
    return {(other, path) for other, path in conflicts if path in noted and noted[path] == have.get(path)}


def _reject_duplicate_keys(value: Any, shape: MergeSchema, at: Path = ()) -> None:
    """Raise Refused if two list items have the same keys. The message follows structured-merge-diff, typed/validate.go."""
    if isinstance(value, dict):
        for name, inner in value.items():
            _reject_duplicate_keys(inner, shape.field(name), (*at, f"f:{name}"))
    elif isinstance(value, list) and shape.keys:
        steps = [shape.key(each) for each in value]
        again = next((step for step in steps if steps.count(step) > 1), "")
        if again:
            why = f"{format_field_path(at)}: duplicate entries for key {format_field_path((again,))}"
            raise Refused(500, "InternalError", f"failed to create typed patch object: errors:\n  {why}")
        for step, each in zip(steps, value, strict=True):
            _reject_duplicate_keys(each, shape.item, (*at, step))


def merge_values(live: Any, wanted: Any, shape: MergeSchema) -> Any:
    """Return `wanted` merged on top of `live`."""
    if isinstance(live, dict) and isinstance(wanted, dict) and not shape.whole:
        return {
            key: merge_values(live.get(key), wanted[key], shape.field(key)) if key in wanted else live[key]
            for key in dict.fromkeys((*live, *wanted))
        }
    if isinstance(live, list) and isinstance(wanted, list) and shape.is_set:
        return [*live, *(each for each in wanted if each not in live)]
    if isinstance(live, list) and isinstance(wanted, list) and shape.keys:
        items = {shape.key(each): each for each in live}
        items |= {shape.key(each): merge_values(items.get(shape.key(each)), each, shape.item) for each in wanted}
        return list(items.values())
    return copy.deepcopy(wanted)


def _remove_field(target: Any, path: Path, kept: set[Path], shape: MergeSchema, at: int = 0) -> None:
    """Remove the field at `path` and any parents that become empty, unless a manager still owns a part of them."""
    step, name = path[at], path[at][2:]
    here = path[: at + 1]
    if step.startswith("f:"):
        if not isinstance(target, dict) or name not in target:
            return
        if here not in kept:
            del target[name]
        elif at + 1 < len(path):
            _remove_field(target[name], path, kept, shape.field(name), at + 1)
    elif isinstance(target, list):
        for each in [each for each in target if step == (f"v:{json.dumps(each)}" if shape.is_set else shape.key(each))]:
            if here not in kept:
                target.remove(each)
            elif at + 1 < len(path):
                _remove_field(each, path, kept, shape.item, at + 1)


def format_field_path(path: Path) -> str:
    """Format a field path as the API server does, such as `.spec.containers[name="app"].image`."""
    words = []
    for step in path:
        if step.startswith("k:"):
            words.append("[" + ",".join(f"{key}={json.dumps(value)}" for key, value in json.loads(step[2:]).items()) + "]")
        else:
            words.append(f"[={step[2:]}]" if step.startswith("v:") else f".{step[2:]}")
    return "".join(words)
