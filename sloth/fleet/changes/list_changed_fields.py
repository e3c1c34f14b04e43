"""Lists the fields that a change touches, and who set each field."""

from __future__ import annotations

import json
from collections.abc import Iterator, Sequence
from dataclasses import dataclass, field
from typing import Any

from sloth.fleet.changes.three_way_merge import strip_server_fields
from sloth.kube.applying.field_diff import diff_objects, find_list_key
from sloth.kube.wire import Object


@dataclass(frozen=True, kw_only=True)
class FieldChange:
    """A field's old and new value as text. A missing value is empty, and a Secret's values are `***`."""

    path: str
    before: str
    after: str
    owners: list[str] = field(metadata={"description": "The other managers of this field, which may set the field again."})
    changed_since: bool = field(
        metadata={"description": "Whether the field changed after the edit began, or after the change to undo."}
    )


def list_field_changes(
    before: Object, after: Object, *, live: Object, manager: str, clashes: Sequence[str] = ()
) -> list[FieldChange]:
    """List the fields that differ between `before` and `after`, with their owners in `live`, other than `manager`."""
    old, new = strip_server_fields(before), strip_server_fields(after)
    differing = [*((each.path, each.before, each.after) for each in diff_objects(old, new)), *_list_reordered_lists(old, new, "")]
    leaves, owners = _index_owners(live, manager) if differing else ({}, {})
    return [
        FieldChange(
            path=path,
            before=was,
            after=becomes,
            owners=sorted(owners.get(path) or {name for each in _list_prefixes(path) if was for name in leaves.get(each, ())}),
            changed_since=any(clash in _list_prefixes(path) or path in _list_prefixes(clash) for clash in clashes),
        )
        for path, was, becomes in differing
    ]


def _index_owners(live: Object, manager: str) -> tuple[dict[str, set[str]], dict[str, set[str]]]:
    """Return two maps from a path to other managers: the owners of exactly that field, and of that field or any field below."""
    leaves: dict[str, set[str]] = {}
    owners: dict[str, set[str]] = {}
    for entry in live["metadata"].get("managedFields") or ():
        if entry.get("manager", manager) != manager and entry.get("subresource") != "status":
            for path in _list_owned_paths(entry.get("fieldsV1") or {}, live, ""):
                leaves.setdefault(path, set()).add(entry["manager"])
                for prefix in _list_prefixes(path):
                    owners.setdefault(prefix, set()).add(entry["manager"])
    return leaves, owners


def _list_prefixes(path: str) -> list[str]:
    """Return every prefix of a field path. For example, `a.b[c]` gives `a`, `a.b` and `a.b[c]`."""
    return [*(path[:at] for at, letter in enumerate(path) if letter in ".["), path]


def _list_owned_paths(fields: Object, value: Any, path: str) -> Iterator[str]:
    """The leaves of a FieldsV1 (kubernetes.io, API reference, ObjectMeta), as the paths that `diff_objects` gives."""
    steps = {step: inner for step, inner in fields.items() if step != "."}
    if not fields or any(not step.startswith(("f:", "k:")) for step in steps):
        yield path
    for step, inner in steps.items():
        if step.startswith("f:") and isinstance(value, dict):
            yield from _list_owned_paths(inner, value.get(step[2:]), f"{path}.{step[2:]}" if path else step[2:])
        elif step.startswith("k:") and isinstance(value, list):
            key, wanted = find_list_key(value, value), json.loads(step[2:]).items()
            for item in (each for each in value if isinstance(each, dict) and wanted <= each.items()):
                yield from _list_owned_paths(inner, item, f"{path}[{item[key]}]") if key else [path]


def _list_reordered_lists(before: Any, after: Any, path: str) -> Iterator[tuple[str, str, str]]:
    """Yield the lists whose named items changed order.

    `diff_objects` ignores this order, but it matters for init containers and `env`.
    """
    if isinstance(before, dict) and isinstance(after, dict):
        for name in (each for each in before if each in after):
            yield from _list_reordered_lists(before[name], after[name], f"{path}.{name}" if path else name)
    elif isinstance(before, list) and isinstance(after, list) and (key := find_list_key(before, after)):
        old, new = ({item[key]: item for item in each} for each in (before, after))
        was, becomes = [str(name) for name in old if name in new], [str(name) for name in new if name in old]
        if was != becomes:
            yield f"{path} (order)", ", ".join(was), ", ".join(becomes)
        for name in (each for each in old if each in new):
            yield from _list_reordered_lists(old[name], new[name], f"{path}[{name}]")
