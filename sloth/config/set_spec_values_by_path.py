"""Sets any values in a spec's files by their paths, without changing comments, order and line endings."""

from __future__ import annotations

import json
from collections.abc import Mapping, Sequence
from functools import partial
from typing import Any

from sloth.config.edit_spec_file import Edit, edit_file, ensure_pool_entry
from sloth.config.load import Loaded, load, read_spec_file
from sloth.config.yaml_tree_with_positions import Path
from sloth.files.yaml_edit import YamlEditor


def edit_values(loaded: Loaded, values: Mapping[str, Any], contents: Mapping[str, bytes] | None = None) -> Edit:
    """Return an edit that sets `values` in the spec's files.

    Each key is a path below `spec` that addresses list items by name, such as `pools.work.count`. Writes nothing. Raises
    ConfigError.
    """
    before = dict(contents) if contents else {name: read_spec_file(name) for name in loaded.files}
    texts: dict[str, bytes] = {}
    notes = []
    for key, value in values.items():
        steps = ["spec", *key.split(".")]
        path, old = _resolve_path(loaded.raw, steps)
        if old == value:
            continue
        mark = next((loaded.origins[path[:end]] for end in range(len(path), 0, -1) if path[:end] in loaded.origins), None)
        file = mark.file if mark else loaded.files[0]
        if loaded.is_shared(file):
            file = loaded.environment.file
        hint = f"write {json.dumps(value)} at spec.{key} by hand, then `sloth up`"
        if file == loaded.environment.file and steps[1] == "pools" and len(steps) > 3:
            texts[file] = edit_file(file, texts.get(file, before[file]), partial(ensure_pool_entry, name=steps[2]), hint)
        texts[file] = edit_file(file, texts.get(file, before[file]), partial(put_value, steps=steps, value=value), hint)
        notes.append(f"{file}: spec.{key} {'(none)' if old is None else json.dumps(old)} → {json.dumps(value)}")
    return Edit(texts=texts, before=before, loaded=load(loaded.files, texts=before | texts, kept=loaded), notes=tuple(notes))


def _resolve_path(tree: Any, steps: Sequence[str]) -> tuple[Path, Any]:
    """Return the existing part of the path, with item names replaced by indices, and the value at the full path, or None."""
    path: Path = ()
    for step in steps:
        if isinstance(tree, (list, tuple)):
            names = [each.get("name") if isinstance(each, Mapping) else each for each in tree]
            if step not in names:
                return path, None
            path, tree = (*path, names.index(step)), tree[names.index(step)]
        elif isinstance(tree, Mapping) and step in tree:
            path, tree = (*path, step), tree[step]
        else:
            return path, None
    return path, tree


def put_value(document: YamlEditor, steps: Sequence[str], value: Any) -> None:
    """Set the value at the path `steps`, creating any missing parent maps. Raises ValueError."""
    path, _ = _resolve_path(document.get(), steps)
    here, rest = document.get(*path), steps[len(path) :]
    for step in reversed(rest[1:]):
        value = {step: value}
    if not rest:
        document.put(path, value)
    elif isinstance(here, list):
        if len(rest) > 1 or not isinstance(value, Mapping):  # a new item is given whole, so a wrong name adds none
            raise ValueError(f"{'.'.join(steps[: len(path)])} has no {rest[0]}")
        document.put((*path, len(here)), {"name": rest[0], **value})
    elif isinstance(here, dict):
        document.put((*path, rest[0]), value)
    else:  # an item that is only its name, or an empty key
        document.put(path, {**({"name": here} if isinstance(path[-1], int) else {}), rest[0]: value})
