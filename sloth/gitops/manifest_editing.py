"""Edits the objects in a manifest file one by one, and preserves comments, order, quotes and line endings."""

from __future__ import annotations

import re
from typing import Any

from sloth.errors import UsageError
from sloth.files.yaml_edit import KeyPath, YamlEditor
from sloth.kube.applying.field_diff import find_list_key
from sloth.kube.applying.parse_manifests import parse_manifests
from sloth.kube.wire import Object

_START = re.compile(r"^(?=---(?:\s|\Z))", re.MULTILINE)
_BOM = b"\xef\xbb\xbf"


def rewrite_object(name: str, content: bytes, old: Object, new: Object | None) -> bytes | None:
    """Return the file's content with one object changed or deleted, or None if no object is left. Raises UsageError."""
    try:
        documents = _START.split(content.decode("utf-8-sig"))
        objects = [_read_objects(name, each) for each in documents]
        if [old] not in objects:
            raise ValueError("it is an item of a List, or shares anchors with another document")
        at = objects.index([old])
        if new is None and sum(map(len, objects)) == 1:
            return None
        documents[at] = "" if new is None else _edit_document(documents[at], old, new)
        if _read_objects(name, documents[at]) != ([new] if new else []):
            raise ValueError("the result would be another object")
    except (ValueError, UsageError) as error:
        why = "it is not UTF-8" if isinstance(error, UnicodeError) else str(error)
        raise build_unwritable_error(f"{old['kind']} {old['metadata']['name']} in {name} cannot be edited: {why}") from None
    return (_BOM if content.startswith(_BOM) else b"") + "".join(documents).encode()


def keep_list_order(old: Any, new: Any) -> Any:
    """Return `new` with its list items in the order of `old`, and added items last. A strategic merge puts added items first."""
    if isinstance(old, dict) and isinstance(new, dict):
        return {key: value if key == "initContainers" else keep_list_order(old.get(key), value) for key, value in new.items()}
    if isinstance(old, list) and isinstance(new, list) and (key := find_list_key(old, new)):
        before, after = ({each[key]: each for each in items} for items in (old, new))
        return [keep_list_order(before.get(name), after[name]) for name in {**before, **after} if name in after]
    return new


def build_unwritable_error(summary: str) -> UsageError:
    return UsageError("git/not-in-files", summary, hint="edit the files by hand and propose that, or apply the plan directly")


def _read_objects(name: str, text: str) -> list[Object]:
    return [each.object for each in parse_manifests([(name, text.encode())])]


def _edit_document(text: str, old: Object, new: Object) -> str:
    document = YamlEditor(text)
    _update_value(document, (), old, new)
    return document.text


def _update_value(document: YamlEditor, path: KeyPath, old: Any, new: Any) -> None:
    if isinstance(old, dict) and isinstance(new, dict) and old and new:
        for key, value in new.items():
            if key in old:
                _update_value(document, (*path, key), old[key], value)
            else:
                document.put((*path, key), value)
        for key in old.keys() - new.keys():
            document.drop((*path, key))
    elif isinstance(old, list) and isinstance(new, list) and old and new:
        _update_list(document, path, old, new)
    elif old != new:
        document.put(path, new)


def _update_list(document: YamlEditor, path: KeyPath, old: list[Any], new: list[Any]) -> None:
    """Edit a YAML list from `old` to `new`. Removed items are dropped first, so that the other items keep their comments."""
    key = find_list_key(old, new)
    names = [each[key] if key else each for each in new]
    leaving = [at for at, each in enumerate(old) if (each[key] if key else each) not in names][: max(0, len(old) - len(new))]
    for at in reversed(leaving):
        document.drop((*path, at))
    left = [each for at, each in enumerate(old) if at not in leaving]
    for at, value in enumerate(new):
        if at < len(left):
            _update_value(document, (*path, at), left[at], value)
        else:
            document.put((*path, at), value)
    for at in reversed(range(len(new), len(left))):
        document.drop((*path, at))
