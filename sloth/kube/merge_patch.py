"""JSON merge patches (RFC 7386): create, apply and compare them."""

from __future__ import annotations

from collections.abc import Mapping
from typing import Any


def is_json_equal(one: Any, other: Any) -> bool:
    """Return whether two values are equal as JSON. Python's `==` is not enough, because `0 == False`."""
    if one != other:
        return False
    if isinstance(one, dict):
        return all(is_json_equal(value, other[key]) for key, value in one.items())
    if isinstance(one, list):
        return all(map(is_json_equal, one, other))
    return isinstance(one, bool) == isinstance(other, bool)


def create_merge_patch(old: Mapping[str, Any], new: Mapping[str, Any]) -> dict[str, Any]:
    """Return the merge patch that turns `old` into `new`. Lists are replaced as a whole."""
    patch: dict[str, Any] = {key: None for key in old if key not in new}
    for key, value in new.items():
        before = old.get(key)
        if isinstance(value, dict) and isinstance(before, dict):
            if inner := create_merge_patch(before, value):
                patch[key] = inner
        elif key not in old or not is_json_equal(value, before):
            patch[key] = value
    return patch


def apply_merge_patch(item: Mapping[str, Any], patch: Mapping[str, Any]) -> dict[str, Any]:
    """The object after a patch."""
    found = {key: value for key, value in item.items() if key not in patch}
    for key, value in patch.items():
        if isinstance(value, dict):
            inner = item.get(key)
            found[key] = apply_merge_patch(inner if isinstance(inner, dict) else {}, value)
        elif value is not None:
            found[key] = value
    return found


def find_patch_conflicts(one: Mapping[str, Any], other: Mapping[str, Any], prefix: str = "") -> list[str]:
    """Return the paths of the fields that both patches set to different values."""
    found: list[str] = []
    for key in one.keys() & other.keys():
        mine, theirs = one[key], other[key]
        if isinstance(mine, dict) and isinstance(theirs, dict):
            found += find_patch_conflicts(mine, theirs, f"{prefix}{key}.")
        elif not is_json_equal(mine, theirs):
            found.append(f"{prefix}{key}")
    return sorted(found)
