"""Switches addons on and off in a spec's files, without changing comments, order, line endings and encoding."""

from __future__ import annotations

import os
from collections.abc import Callable, Mapping, Sequence
from typing import Any

from sloth.config.edit_spec_file import Edit, edit_file
from sloth.config.load import Loaded, load, read_spec_file
from sloth.config.set_spec_values_by_path import put_value
from sloth.config.yaml_reader import parse_spec_file
from sloth.errors import ConfigError, UsageError
from sloth.files.yaml_edit import YamlEditor

Values = Mapping[tuple[str, ...], Any]  # by their paths below an addon's `values`
_ADDONS = ("spec", "addons")


def enable_addons(loaded: Loaded, names: Sequence[str], values: Values, removals: Sequence[tuple[str, ...]] = ()) -> Edit:
    """Prepare an edit that adds or re-enables these addons, sets `values`, and deletes the values in `removals`.

    Writes nothing. Raises ConfigError, UsageError.
    """
    enabled = {addon.name for addon in loaded.spec.addons if addon.enabled}
    present = [path for path in removals if _has_value(loaded, names[0], path)]

    def change(document: YamlEditor) -> None:
        for name in names:
            _enable_addon(document, loaded, name)
            for path, value in values.items():
                put_value(document, [*_ADDONS, name, "values", *path], value)
            for path in present:
                _drop_value(document, name, path)

    keys = ", ".join(map(".".join, values))
    if added := ", ".join(name for name in names if name not in enabled):
        note = f"added {added}, and set {keys}" if values else f"added {added}"
        by_hand = f"write {', '.join(names)} into spec.addons by hand, then run `sloth up`"
    else:
        edits = {"set": keys, "removed": ", ".join(map(".".join, present))}
        note = f"{' and '.join(f'{verb} {paths}' for verb, paths in edits.items() if paths)} of {names[0]}"
        by_hand = f"edit the entry {names[0]} by hand, then run `sloth up`"
    edit = _prepare_addon_edit(loaded, change, note, by_hand)
    if kept := [".".join(path) for path in present if _has_value(edit.loaded, names[0], path)]:
        raise ConfigError("config/not-editable", f"another file of the spec also sets {', '.join(kept)}", hint=by_hand)
    return edit


def _enable_addon(document: YamlEditor, loaded: Loaded, name: str) -> None:
    entry = next((addon for addon in loaded.spec.addons if addon.name == name), None)
    at = _find_entry(document, name)
    if isinstance(document.get(*_ADDONS), dict):
        if entry and not entry.enabled:
            put_value(document, [*_ADDONS, name, "enabled"], True)
        elif not entry:
            put_value(document, [*_ADDONS, name], {})
    elif at is None:
        _append_entry(document, name)
    elif entry and not entry.enabled:
        document.put((*_ADDONS, at, "enabled"), True)


def _has_value(loaded: Loaded, name: str, path: Sequence[str]) -> bool:
    value: Any = next((addon.values for addon in loaded.spec.addons if addon.name == name), {})
    for step in path:
        if not isinstance(value, Mapping) or step not in value:
            return False
        value = value[step]
    return True


def _drop_value(document: YamlEditor, name: str, path: Sequence[str]) -> None:
    at = None if isinstance(document.get(*_ADDONS), dict) else _find_entry(document, name)
    full_path = (*_ADDONS, name if at is None else at, "values", *path)
    if list(document.get(*full_path[:-1]) or ()) == [full_path[-1]]:
        document.put(full_path[:-1], {})  # a key with nothing below it would be null
    else:
        document.drop(full_path)


def disable_addon(loaded: Loaded, name: str, *, is_default: bool) -> Edit:
    """Prepare an edit that removes an addon. A default addon, or an addon with settings, gets `enabled: false` instead.

    Raises ConfigError, UsageError.
    """

    def change(document: YamlEditor) -> None:
        at = _find_entry(document, name)
        if isinstance(document.get(*_ADDONS), dict):
            put_value(document, [*_ADDONS, name, "enabled"], False)
        elif at is None:
            _append_entry(document, {"name": name, "enabled": False})
        elif not is_default and document.get(*_ADDONS, at) in (name, {"name": name}):
            document.drop((*_ADDONS, at))
        else:
            put_value(document, [*_ADDONS, name, "enabled"], False)

    hint = f"write `{{name: {name}, enabled: false}}` in spec.addons, then run the same command again"
    return _prepare_addon_edit(loaded, change, f"switched {name} off", hint)


def _find_entry(document: YamlEditor, name: str) -> int | None:
    names = [entry.get("name") if isinstance(entry, dict) else entry for entry in document.get(*_ADDONS) or ()]
    return names.index(name) if name in names else None


def _append_entry(document: YamlEditor, entry: object) -> None:
    if entries := document.get(*_ADDONS):
        document.put((*_ADDONS, len(entries)), entry)
    else:
        put_value(document, _ADDONS, [entry])


def _change_as_map(document: YamlEditor, change: Callable[[YamlEditor], None]) -> None:
    """Create `spec.addons` as a map and apply `change`. A map is merged into the main spec's list, but a list replaces it."""
    put_value(document, _ADDONS, {})
    change(document)


def _has_addons(content: bytes, file: str) -> bool:
    return any(path == _ADDONS and tree.value is not None for path, tree in parse_spec_file(content, file).walk())


def _prepare_addon_edit(loaded: Loaded, change: Callable[[YamlEditor], None], note: str, by_hand: str) -> Edit:
    if not all(map(os.path.isfile, loaded.files)):
        raise UsageError(
            "usage/spec-from-stdin", "cannot edit a spec that is read from a pipe", hint="pass the spec file with `-f`"
        )
    before = {name: read_spec_file(name) for name in loaded.files}
    # An overlay's list or map wins over its base, so only the last one can be edited.
    file = next((name for name in reversed(loaded.files) if _has_addons(before[name], name)), loaded.files[-1])
    if loaded.is_shared(file):
        file = loaded.environment.file
        content = edit_file(file, before[file], lambda document: _change_as_map(document, change), by_hand)
    else:
        content = edit_file(file, before[file], change, by_hand)
    texts = {file: content} if content != before[file] else {}
    if file != loaded.files[-1]:
        note += ", also for other clusters that build on this file"
    edited = load(loaded.files, texts=before | texts, kept=loaded)
    return Edit(texts=texts, before=before, loaded=edited, notes=(f"{file}: {note}",) if texts else ())
