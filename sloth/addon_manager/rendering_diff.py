"""Compares renderings of a chart."""

from __future__ import annotations

import base64
import copy
import json
import re
from collections.abc import Iterable, Iterator, Sequence
from contextlib import suppress
from typing import Any, TypeAlias

from sloth.addon_manager.manifest_source_protocols import Object
from sloth.addon_manager.object_lookup import Identity, get_object_identity
from sloth.addon_manager.render_manifest_templates import CONFIG, KEEP, LABEL, MANAGED_BY, RELEASE_NAME, RELEASE_NAMESPACE
from sloth.kube.applying.apply_set_members import PART_OF
from sloth.kube.applying.field_diff import is_secret
from sloth.kube.resource import format_object_title

Path: TypeAlias = Sequence[Any]  # keys and positions
RANDOM_NAME: Path = ("metadata", "name")
_ADDED_BY_SLOTH = (CONFIG, KEEP, LABEL, MANAGED_BY, RELEASE_NAME, RELEASE_NAMESPACE, PART_OF)
_TOKEN = re.compile(r"\w+|\S")
_CHECKSUM = re.compile(r"[0-9a-f]{40,128}")


def find_differences(first: Any, second: Any, path: Path = ()) -> Iterator[Path]:
    """Yield the paths at which two values differ."""
    if isinstance(first, dict) and isinstance(second, dict) and first.keys() == second.keys():
        for key in first:
            yield from find_differences(first[key], second[key], (*path, key))
    elif isinstance(first, list) and isinstance(second, list) and len(first) == len(second):
        for index, (one, other) in enumerate(zip(first, second, strict=True)):
            yield from find_differences(one, other, (*path, index))
    elif first != second:
        yield path


def get_field(root: Any, path: Path) -> Any:
    """Return the value at a path, or None."""
    try:
        for step in path:
            root = root[step]
    except (KeyError, IndexError, TypeError):
        return None
    return root


def blank_fields(root: Any, paths: Iterable[Path]) -> Any:
    """Return a copy with None at these paths."""
    found = copy.deepcopy(root)
    for path in paths:
        if not path:  # even the number of objects is random
            return []
        with suppress(IndexError, TypeError):
            get_field(found, path[:-1])[path[-1]] = None
    return found


def build_unordered_outline(objects: Sequence[Object], *, checksums: bool = False) -> Object:
    """Group the objects by kind and title, in a form that ignores the order of objects, list items and words.

    Helm's `keys` and `values` return a different order in each rendering, which also changes the `checksums` in annotations.
    """
    found: Object = {}
    for item in objects:
        same_title = found.setdefault(item["kind"], {}).setdefault(format_object_title(item), [])  # hooks may share a name
        same_title.append(_without_order(_decode_secret_data(item), checksums=checksums))
    return found


def _decode_secret_data(item: Object) -> Object:
    if not is_secret(item) or not isinstance(item.get("data"), dict):
        return item
    data = dict(item["data"])
    for key, value in item["data"].items():
        with suppress(ValueError, TypeError):
            data[key] = base64.b64decode(value).decode()
    return {**item, "data": data}


def _without_order(value: Any, *, checksums: bool, field: str = "") -> Any:
    if isinstance(value, str):
        return " ".join(sorted(_TOKEN.findall(value)))
    if isinstance(value, list):
        items = [_without_order(item, checksums=checksums) for item in value]
        names = [f"[{item['name']}]" for item in value if isinstance(item, dict) and "name" in item]
        if len(set(names)) == len(items):
            return dict(zip(names, items, strict=True))
        return " ".join(sorted(json.dumps(item, sort_keys=True) for item in items))
    if not isinstance(value, dict):
        return value
    if field == "annotations" and not checksums:
        value = {key: text for key, text in value.items() if not _CHECKSUM.fullmatch(str(text))}
    fields = {key: _without_order(inner, checksums=checksums, field=key) for key, inner in value.items()}
    return {key: inner for key, inner in fields.items() if key not in _ADDED_BY_SLOTH and inner not in (None, {})}


def find_random_fields(first: Sequence[Object], second: Sequence[Object]) -> dict[Identity, list[Path]]:
    """Return the fields of each object of `first` that differ in `second` by more than order."""
    one, other = build_unordered_outline(first), build_unordered_outline(second)
    found: dict[Identity, list[Path]] = {}
    for item in first:
        outline_path = (item["kind"], format_object_title(item))
        twin = get_field(other, outline_path)
        paths = [path[1:] for path in find_differences(get_field(one, outline_path), twin)] if twin else [RANDOM_NAME]
        if paths:
            found[get_object_identity(item)] = paths
    return found


def matches_renderings(
    first: Sequence[Object], second: Sequence[Object], stored: Sequence[Object], *, checksums: bool = False
) -> bool:
    """Return whether `stored` equals the two renderings in every field except those in which the renderings differ."""
    one, other, third = (build_unordered_outline(objects, checksums=checksums) for objects in (first, second, stored))
    random = list(find_differences(one, other))
    return bool(blank_fields(one, random) == blank_fields(third, random))


def format_field_path(path: Path) -> str:
    """Return a path of an outline as `spec.containers[db].args`."""
    return ".".join(map(str, path)).replace(".[", "[")
