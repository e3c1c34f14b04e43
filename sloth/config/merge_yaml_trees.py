"""Merges an overlay file into a spec.

Maps are merged by key. Pools, and addons that are given as a map, are merged by name. Other lists replace the earlier list, and
`null` removes a value. A `null` in the first file means "not given".
"""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import replace

from sloth.config.yaml_tree_with_positions import Path, Tree
from sloth.errors import ConfigError

_BY_NAME: tuple[Path, ...] = (("spec", "pools"),)
ADDONS: Path = ("spec", "addons")
SOURCES = frozenset({"chart", "path", "git", "oci"})  # keys of an addon that may be a chart


def merge(base: Tree, over: Tree, path: Path = ()) -> Tree:
    """Merge `over` into `base`; marks come from the file that wrote the value."""
    if isinstance(base.value, dict) and isinstance(over.value, dict):
        merged = dict(base.value)
        for name, child in over.value.items():
            if (*path, name) == ADDONS and isinstance(child.value, dict):
                merged[name] = _merge_addons(merged.get(name), child)
            else:
                merged[name] = merge(merged[name], child, (*path, name)) if name in merged else child
        return replace(base, value=merged)
    if path in _BY_NAME and isinstance(base.value, list) and isinstance(over.value, list):
        return replace(base, value=_merge_items_by_name(base.value, over.value, path))
    return over


def _merge_addons(base: Tree | None, over: Tree) -> Tree:
    """Merge an overlay's map into the list: `null` takes an entry out, and a new name is appended. Raises ConfigError."""
    if base is None or base.value is None:
        base = replace(over, value=[])
    if not isinstance(base.value, list):
        return base  # the check refuses it
    entries = list(base.value)
    for name, given in over.value.items():
        at = next((at for at, entry in enumerate(entries) if name in (entry.value, _get_item_name(entry))), None)
        mark = given.key or given.mark
        if given.value is None and at is None:
            hint = "correct the name; a default addon is switched off with `{enabled: false}`"
            raise ConfigError(
                "config/addon-source", f"spec.addons has no `{name}` that `null` could remove", where=str(mark), hint=hint
            )
        if given.value is None:
            entries = [entry for index, entry in enumerate(entries) if index != at]
            continue
        entry = entries[at] if at is not None else Tree(value=name, mark=mark)
        if isinstance(entry.value, str):
            entry = replace(entry, value={"name": entry}, text="")
        merged = merge(entry, given, (*ADDONS, name))
        if at is None:
            entries.append(merged)
        else:
            entries[at] = merged
    return replace(base, value=entries)


def describe_replaced_addons(trees: Sequence[Tree]) -> str:
    """Return an example of the map syntax if an overlay's addon list repeats an addon of the first file; otherwise ""."""
    base, *overlays = (_list_addon_names(tree) for tree in trees)
    name = next((name for names in overlays for name in names if name and name in base), None)
    return f"`addons: {{{name}: {{values: {{KEY: VALUE}}}}}}`" if name else ""


def _list_addon_names(tree: Tree) -> list[object]:
    for step in ADDONS:
        tree = dict(tree.children()).get(step) or replace(tree, value=None)
    return [_get_item_name(entry) for entry in tree.value] if isinstance(tree.value, list) else []


def _merge_items_by_name(base: list[Tree], over: list[Tree], path: Path) -> list[Tree]:
    """Merge items with the same name in place and append new ones. Items without a name are kept for the check."""
    merged = list(base)
    names = [_get_item_name(item) for item in base]
    for item in over:
        name = _get_item_name(item)
        if name is not None and name in names:
            at = names.index(name)
            merged[at] = merge(merged[at], item, (*path, at))
        else:
            merged.append(item)
    return merged


def _get_item_name(tree: Tree) -> object:
    found = tree.value.get("name") if isinstance(tree.value, dict) else None
    return found.value if isinstance(found, Tree) and isinstance(found.value, str) else None


def remove_null_keys(tree: Tree) -> Tree:
    """Return the tree without keys whose value is `null`. Patches and chart values keep `null`, which other tools interpret."""
    if isinstance(tree.value, dict):
        theirs = {"patch", "values", "chart"} if SOURCES.intersection(tree.value) else {"patch"}
        kept = {
            name: child if name in theirs else remove_null_keys(child)
            for name, child in tree.value.items()
            if child.value is not None
        }
        return replace(tree, value=kept)
    if isinstance(tree.value, list):
        return replace(tree, value=[remove_null_keys(item) for item in tree.value])
    return tree
