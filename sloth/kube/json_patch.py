"""JSON patches (RFC 6902), with the result of `kubectl patch --local` and of the API server."""

from __future__ import annotations

import copy
from collections.abc import Sequence
from typing import Any

from sloth.kube.strategic_merge import PatchError


def apply_json_patch(item: Any, operations: Sequence[Any]) -> Any:
    """Return a patched copy. Raises PatchError."""
    holder = {"": copy.deepcopy(item)}  # so that the empty path has a parent, too
    for each in operations:
        if not isinstance(each, dict) or not isinstance(each.get("path"), str):
            raise PatchError("", "each operation is a map with `op` and `path`")
        try:
            _apply_operation(holder, each)
        except (KeyError, IndexError, TypeError, AttributeError):
            raise PatchError(each["path"], f"`{each.get('op')}` failed: a path is not found, or a field is missing") from None
    return holder.get("")


def _apply_operation(holder: dict[str, Any], operation: dict[str, Any]) -> None:
    name, path = operation["op"], operation["path"]
    if name == "test":
        parent, key = _resolve_pointer(holder, path)
        if (parent.get(key) if isinstance(parent, dict) else parent[key]) != operation["value"]:
            raise PatchError(path, "the test failed")
    elif name == "remove":
        parent, key = _resolve_pointer(holder, path)
        del parent[key]
    elif name == "replace":
        parent, key = _resolve_pointer(holder, path)
        parent[key] = copy.deepcopy(operation["value"])  # Kubernetes also "replaces" a missing key, against the RFC
    elif name == "add":
        _add_value(holder, path, operation["value"])
    elif name in ("move", "copy"):
        parent, key = _resolve_pointer(holder, operation["from"])
        _add_value(holder, path, parent.pop(key) if name == "move" else parent[key])
    else:
        raise PatchError(path, f"unknown operation `{name}`")


def _add_value(holder: dict[str, Any], path: str, value: Any) -> None:
    parent, key = _resolve_pointer(holder, path)
    if not isinstance(parent, list):
        parent[key] = copy.deepcopy(value)
    elif -len(parent) - 1 <= key <= len(parent):
        parent.insert(key if key >= 0 else len(parent) + key + 1, copy.deepcopy(value))
    else:
        raise IndexError(key)


def _resolve_pointer(holder: dict[str, Any], path: str) -> tuple[Any, Any]:
    """Return the map or list that contains the value at `path`, and the value's key or index."""
    parent: Any = holder
    *steps, last = (step.replace("~1", "/").replace("~0", "~") for step in path.split("/"))
    if (steps or [last])[0]:
        raise PatchError(path, "a path begins with a slash")
    for step in steps:
        parent = parent[_parse_key_or_index(parent, step)]
    return parent, _parse_key_or_index(parent, last)


def _parse_key_or_index(parent: Any, step: str) -> str | int:
    if not isinstance(parent, list):
        return step
    if step != "-" and not step.removeprefix("-").isdecimal():
        raise IndexError(step)
    return len(parent) if step == "-" else int(step)
