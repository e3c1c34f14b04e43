"""Proves from the live object alone that an apply would change nothing, so that no request to the server is needed.

The server records which fields each manager applied in `metadata.managedFields`. The format is FieldsV1 of
kubernetes-sigs/structured-merge-diff: `f:` is a field, `k:` a list item by its keys, `v:` a value of a set, `.` the element
itself, and `{}` a leaf.

An apply changes nothing if the fields that sloth applied last are the manifest's fields, and each field still has the manifest's
value. In all other cases the result is unknown, and the server is asked.
"""

from __future__ import annotations

import json
from collections.abc import Mapping
from typing import Any

from sloth.kube.wire import Object

_IDENTITY = ("name", "namespace")  # no manager owns these
_NONE = object()


def unchanged(item: Object, live: Object, manager: str) -> bool:
    """Return whether `manager` last applied exactly `item`, and the live object still has these values."""
    meta = live.get("metadata") or {}
    entries = [
        each
        for each in meta.get("managedFields") or ()
        if (each.get("manager"), each.get("operation"), each.get("subresource", "")) == (manager, "Apply", "")
    ]
    if len(entries) != 1 or meta.get("deletionTimestamp") or entries[0].get("apiVersion") != item.get("apiVersion"):
        return False
    ours = {key: value for key, value in item.items() if key not in ("apiVersion", "kind", "metadata")}
    labelled = {key: value for key, value in item["metadata"].items() if key not in _IDENTITY}
    if labelled:
        ours["metadata"] = labelled
    return _is_owned_and_equal(ours, entries[0].get("fieldsV1"), live)


def _is_owned_and_equal(value: Any, owned: Any, live: Any) -> bool:
    """Return whether `owned` covers exactly the fields of `value`, and `live` has the same values."""
    if not isinstance(owned, Mapping):
        return False
    if not owned:
        return _is_json_equal(value, live)
    parts = [key for key in owned if key != "."]
    if isinstance(value, dict) and isinstance(live, dict):
        return {f"f:{key}" for key in value} == set(parts) and all(
            _is_owned_and_equal(inner, owned[f"f:{key}"], live.get(key, _NONE)) for key, inner in value.items()
        )
    if isinstance(value, list) and isinstance(live, list) and len(parts) == len(value):
        return all(_is_item_owned_and_equal(part, value, owned[part], live) for part in parts)
    return False


def _is_item_owned_and_equal(part: str, value: list[Any], owned: Any, live: list[Any]) -> bool:
    """Return whether the list item or set value that `part` selects is owned and has the same value in `live`."""
    try:
        wanted = json.loads(part[2:])
    except ValueError:
        return False
    if part.startswith("v:"):
        return any(_is_json_equal(each, wanted) for each in value) and any(_is_json_equal(each, wanted) for each in live)
    if not part.startswith("k:") or not isinstance(wanted, dict):
        return False
    # The manifest may leave a key to its default (the protocol of a port); what the server has, has all of them.
    ours = [each for each in value if isinstance(each, dict) and all(each.get(key, has) == has for key, has in wanted.items())]
    theirs = [each for each in live if isinstance(each, dict) and all(each.get(key, _NONE) == has for key, has in wanted.items())]
    return len(ours) == len(theirs) == 1 and _is_owned_and_equal(ours[0], owned, theirs[0])


def _is_json_equal(value: Any, live: Any) -> bool:
    """Return whether two values are equal as JSON, where true differs from 1."""
    if isinstance(value, dict) and isinstance(live, dict):
        return value.keys() == live.keys() and all(_is_json_equal(inner, live[key]) for key, inner in value.items())
    if isinstance(value, list) and isinstance(live, list):
        return len(value) == len(live) and all(_is_json_equal(one, other) for one, other in zip(value, live, strict=True))
    return value is not None and type(value) is type(live) and bool(value == live)
