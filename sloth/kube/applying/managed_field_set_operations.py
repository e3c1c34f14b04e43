"""Implements set operations on the field sets of `metadata.managedFields`.

The form is FieldsV1 of kubernetes-sigs/structured-merge-diff: `f:` a field, `k:` an item of a list by its keys, `v:` a value of a
set; nothing in it: a leaf; `.`: the thing itself is owned, beside what is in it.
"""

from __future__ import annotations

import json
from collections.abc import Iterable, Mapping
from typing import Any, TypeAlias

Fields: TypeAlias = Mapping[str, Any]
_NONE = object()


def unite_field_sets(sets: Iterable[Fields]) -> dict[str, Any]:
    """All fields of several sets."""
    found: dict[str, Any] = {}
    for fields in sets:
        for step, inner in fields.items():
            if step not in found:
                found[step] = inner
            elif inner != found[step]:
                # A field that is owned itself, beside what is in it, has a dot.
                parts = [part or {".": {}} for part in (found[step], inner)]
                found[step] = unite_field_sets(parts)
    return found


def intersect_field_sets(one: Fields, other: Fields) -> dict[str, Any]:
    """Return the fields that are in both field sets."""
    found = {}
    for step, inner in one.items():
        theirs = other.get(step)
        if inner and theirs:
            if both := intersect_field_sets(inner, theirs):
                found[step] = both
        elif theirs is not None and (not inner or "." in inner) and (not theirs or "." in theirs):
            found[step] = {}
    return found


def remove_fields(value: Any, gone: Fields, kept: Fields) -> Any:
    """Return `value` without the fields that are in `gone` but not in `kept`, as the server would remove them."""
    if isinstance(value, dict):
        found = dict(value)
        for step, inner in gone.items():
            if not step.startswith("f:") or step[2:] not in found:
                continue
            if step not in kept:
                del found[step[2:]]
            elif inner:
                found[step[2:]] = remove_fields(found[step[2:]], inner, kept[step])
        return found
    if not isinstance(value, list):
        return value
    items = []
    for each in value:
        step = next((step for step in gone if _matches_list_item(step, each)), "")
        if not step or step in kept:
            items.append(remove_fields(each, gone[step], kept[step]) if step and gone[step] else each)
    return items


def extract_fields(value: Any, fields: Fields) -> Any:
    """Return the part of `value` that `fields` covers, like the `Extract` functions of client-go."""
    if not fields or not isinstance(value, dict | list):
        return value
    if isinstance(value, dict):
        return {key: extract_fields(each, fields[f"f:{key}"]) for key, each in value.items() if f"f:{key}" in fields}
    return [_extract_item(each, step, fields[step]) for each in value for step in fields if _matches_list_item(step, each)]


def _extract_item(item: Any, step: str, fields: Fields) -> Any:
    """Extract `fields` from a list item. The item keeps its keys, including the keys that the server filled in."""
    return {**json.loads(step[2:]), **extract_fields(item, fields)} if step.startswith("k:") else item


def _matches_list_item(step: str, item: Any, *, loose: bool = False) -> bool:
    """Whether a step into a list (`k:{"name":"app"}`, `v:"x"`) leads to this item."""
    try:
        wanted = json.loads(step[2:]) if step[:2] in ("k:", "v:") else None
    except ValueError:
        return False
    if step.startswith("v:"):
        return bool(item == wanted)
    if not isinstance(wanted, dict) or not isinstance(item, dict):
        return False
    return all(item.get(key, value if loose else _NONE) == value for key, value in wanted.items())


def subtract_field_set(one: Fields, other: Fields) -> dict[str, Any]:
    """Return the fields of `one` that are not in `other`."""
    found = {}
    for step, inner in one.items():
        theirs = other.get(step)
        if theirs is None:
            found[step] = inner
        elif inner and (rest := subtract_field_set(inner, theirs or {".": {}})):
            found[step] = rest
        elif not inner and theirs and "." not in theirs:
            found[step] = inner
    return found


def select_last_applied_fields(fields: Fields, note: Any, wanted: Any, live: Any) -> dict[str, Any]:
    """Return the `fields` that the previously applied manifest (`note`) set and that still have that manifest's values.

    A field that the current manifest no longer has is returned with all its nested fields, including defaults.
    """
    found = {}
    for step, inner in fields.items():
        was, now, current = _follow_step(note, step, loose=True), _follow_step(wanted, step, loose=True), _follow_step(live, step)
        if was is _NONE or current is _NONE:
            continue
        if now is _NONE:
            if _is_contained_in(was, current):
                found[step] = inner
        elif inner and (more := select_last_applied_fields(inner, was, now, current)):
            found[step] = more
        elif not inner and was == current:
            found[step] = {}
    return found


def value_at(value: Any, steps: Iterable[str]) -> Any:
    """Return the value at the path `steps`, or None if the path does not exist."""
    for step in steps:
        value = _follow_step(value, step)
    return None if value is _NONE else value


def _follow_step(value: Any, step: str, *, loose: bool = False) -> Any:
    """Return the part of `value` that `step` selects. With `loose`, a manifest may omit a list key that has a default."""
    if isinstance(value, dict) and step.startswith("f:"):
        return value.get(step[2:], _NONE)
    if isinstance(value, list):
        return next((each for each in value if _matches_list_item(step, each, loose=loose)), _NONE)
    return _NONE


def _is_contained_in(was: Any, current: Any) -> bool:
    """Return whether `current` contains all values of `was`. `current` may have additional fields."""
    if isinstance(was, dict) and isinstance(current, dict):
        return all(_is_contained_in(value, current.get(key, _NONE)) for key, value in was.items())
    if isinstance(was, list) and isinstance(current, list):
        return len(was) == len(current) and all(map(_is_contained_in, was, current))
    return bool(was == current)


def covers_path(fields: Fields, path: str) -> bool:
    """Whether a path as the server writes it (`.spec.containers[name="app"].image`) is among the fields."""
    for step, inner in fields.items():
        text = f".{step[2:]}"
        if step.startswith("k:"):
            text = "[" + ",".join(f"{key}={json.dumps(value)}" for key, value in json.loads(step[2:]).items()) + "]"
        elif step.startswith("v:"):
            text = f"[={step[2:]}]"
        if path == text or (inner and path.startswith(text) and covers_path(inner, path[len(text) :])):
            return True
    return False
