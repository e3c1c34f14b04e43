"""Copies the changes that a post hook has made to an object into the object's manifest."""

from __future__ import annotations

from typing import Any

from sloth.addon_manager.manifest_source_protocols import Object
from sloth.kube.convert_secret_string_data import fold_string_data


def merge_hook_changes(live: Object, item: Object, applied: Object) -> Object:
    """Return the manifest `item`, updated with the values of its fields that differ between `live` and `applied`.

    `applied` is the object that the server would make from `item`.
    """
    return dict(_merge_live_values(fold_string_data(item), applied, live))


def _merge_live_values(wanted: Any, applied: Any, live: Any) -> Any:
    if live is None or live == applied:
        return wanted
    sides = (wanted, applied, live)
    if all(isinstance(side, dict) for side in sides):
        return {key: _merge_live_values(value, applied.get(key), live.get(key)) for key, value in wanted.items()}
    if all(map(_is_list_of_named_items, sides)):  # by name, because webhooks add containers and variables
        applied_items = {item["name"]: item for item in applied}
        live_items = {item["name"]: item for item in live}
        return [_merge_live_values(item, applied_items.get(item["name"]), live_items.get(item["name"])) for item in wanted]
    return live


def _is_list_of_named_items(value: Any) -> bool:
    return isinstance(value, list) and all(isinstance(item, dict) and "name" in item for item in value)
