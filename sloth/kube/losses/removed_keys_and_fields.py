"""Finds the keys and fields that an object loses, and the managers that wrote them (`metadata.managedFields`)."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Collection, Iterator, Sequence
from itertools import zip_longest

from sloth.kube.convert_secret_string_data import fold_string_data
from sloth.kube.losses.object_properties import get_built_in_kind, is_custom
from sloth.kube.losses.write_and_loss_types import Loss, format_named_list, make_loss
from sloth.kube.well_known_annotations_kinds import LAST_APPLIED
from sloth.kube.wire import Object

SLOTH = "sloth"
_CONTROL_PLANE = {"kube-controller-manager", "kube-scheduler", "kubelet", "k3s"}  # they write their fields again
_ITEM = "[]"  # the step into a list; the item's name follows


def _find_writers(live: Object, path: Sequence[str]) -> list[Object]:
    """Find the entries of `managedFields` that cover a field.

    For a field within a list, return the entries that cover any part of the list.
    """
    found = []
    for entry in live["metadata"].get("managedFields") or ():
        fields = entry.get("fieldsV1") or None
        for step in path:
            if not fields or step.startswith(_ITEM):
                break
            fields = fields.get(f"f:{step}")
        if fields is not None:
            found.append(entry)
    return found


def _is_own_entry(entry: Object, managers: Collection[str]) -> bool:
    # What a person has set with `sloth kube patch` or `edit` is in no manifest.
    by_hand = entry.get("manager") == SLOTH and entry.get("operation") != "Apply"
    return entry.get("manager") in managers and not by_hand


def _find_key_writers(secret: Object, key: str) -> list[Object]:
    """Find the `managedFields` entries that wrote a Secret's key.

    An apply of `stringData` overwrites a value without changing its owner, so the timestamps of the entries decide.
    """
    owners = []
    appliers = []
    for entry in secret["metadata"].get("managedFields") or ():
        fields = entry.get("fieldsV1") or {}
        if f"f:{key}" in fields.get("f:data", ()):
            owners.append(entry)
        elif f"f:{key}" in fields.get("f:stringData", ()):
            appliers.append(entry)
    written = max((entry.get("time", "") for entry in owners), default="")
    # In doubt the value is not sloth's: it sends `data`, and its entry for `stringData` is an old one.
    later = [entry for entry in appliers if entry.get("time", "") >= written and entry.get("manager") != SLOTH]
    return later or owners or appliers


def is_foreign_value(secret: Object, key: str, managers: Collection[str]) -> bool:
    """Tell whether a key holds a value that none of these managers is known to have written."""
    return bool(secret["data"][key]) and not any(_is_own_entry(entry, managers) for entry in _find_key_writers(secret, key))


def find_secret_key_losses(live: Object, result: Object, managers: Collection[str]) -> list[Loss]:
    """Find the keys of a Secret that are removed, emptied or overwritten."""
    live = fold_string_data(live)
    after = fold_string_data(result).get("data") or {}
    groups: dict[tuple[str, str, bool], list[str]] = defaultdict(list)
    for key, value in sorted((live.get("data") or {}).items()):
        if key not in after:
            fate = "removed"
        elif not value or after[key] == value:
            continue
        else:
            fate = "overwritten" if after[key] else "emptied"
        writers = {str(entry.get("manager")) for entry in _find_key_writers(live, key)} - {SLOTH}
        groups[fate, ", ".join(sorted(writers)), is_foreign_value(live, key, managers)].append(key)
    losses = []
    for (fate, names, foreign), keys in groups.items():
        predicate = f"has {format_named_list('key', keys)} {fate}"
        if names:
            predicate += f" (written by {names})"
        losses.append(make_loss("secret", live, predicate, keys, needs_consent=foreign))
    return losses


def find_field_losses(live: Object, result: Object, managers: Collection[str], *, recreated: bool) -> list[Loss]:
    """Find the lost fields: any data in ConfigMaps and custom objects, and what other managers wrote into a recreated object."""
    holds_data = is_custom(live) or get_built_in_kind(live) == "ConfigMap"
    if not holds_data and not recreated:
        return []
    paths = []
    loses_data = False
    for path in _list_missing_paths(_select_content(live, recreated=recreated), result, ()):
        writers = _find_writers(live, path)
        others = {entry.get("manager") for entry in writers if not _is_own_entry(entry, managers)} - _CONTROL_PLANE
        is_data = holds_data and path[0] not in ("metadata", "status")
        if path[-1] != LAST_APPLIED and (others or is_data or (path[0] == "status" and not recreated)):
            paths.append(_format_path(path))
        if is_data and (others or not writers):
            loses_data = True
    paths = list(dict.fromkeys(paths))
    if not paths:
        return []
    # A change removes only what it was told to. A recreation drops these fields as a side effect.
    return [make_loss("field", live, f"loses {format_named_list('field', paths)}", paths, needs_consent=recreated and loses_data)]


def _select_content(live: Object, *, recreated: bool) -> Object:
    content = {key: value for key, value in live.items() if key not in ("apiVersion", "kind", "metadata", "status")}
    if get_built_in_kind(live) == "Secret":
        content.pop("data", None)  # `find_secret_key_losses` names its keys
    if recreated:
        content["metadata"] = {key: live["metadata"].get(key) for key in ("labels", "annotations")}
    # Without a subresource of its own, the status is replaced like any other field.
    is_plain_field = any(not entry.get("subresource") for entry in _find_writers(live, ["status"]))
    if is_custom(live) and (recreated or is_plain_field):
        content["status"] = live.get("status")
    return content


def _list_missing_paths(before: object, after: object, path: tuple[str, ...]) -> Iterator[tuple[str, ...]]:
    """List the paths that have a value before, and none after. An empty map is a value, as in `selfSigned: {}`."""
    if before == after or before is None:
        return
    if isinstance(before, dict) and before:
        remaining = after if isinstance(after, dict) else {}
        for key, value in before.items():
            yield from _list_missing_paths(value, remaining.get(key), (*path, key))
    elif isinstance(before, list) and isinstance(after, list):
        yield from _list_missing_items(before, after, path)
    elif after in (None, "") and before != []:
        yield path


def _list_missing_items(before: list[object], after: list[object], path: tuple[str, ...]) -> Iterator[tuple[str, ...]]:
    """Yield the paths that a list has lost.

    Items are matched by name if every item has a unique name. Otherwise the changed items are matched in their order.
    """
    old = _index_by_name(before)
    new = _index_by_name(after)
    if len(old) == len(before):
        for name, item in old.items():
            if name in new:
                yield from _list_missing_paths(item, new[name], (*path, _ITEM + name))
            else:
                yield (*path, _ITEM + name)
    elif len(after) < len(before):
        yield (*path, _ITEM)
    else:
        removed = [item for item in before if item not in after]
        added = [item for item in after if item not in before]
        for old_item, new_item in zip_longest(removed, added):
            yield from _list_missing_paths(old_item, new_item, (*path, _ITEM))


def _index_by_name(items: list[object]) -> dict[str, Object]:
    return {str(item["name"]): item for item in items if isinstance(item, dict) and "name" in item}


def _format_path(path: Sequence[str]) -> str:
    steps = [f"[{step.removeprefix(_ITEM)}]" if step.startswith(_ITEM) else f".{step}" for step in path]
    return "".join(steps).removeprefix(".")
