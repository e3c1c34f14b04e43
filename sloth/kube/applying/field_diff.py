"""Computes what an apply would change, field by field, without server-managed fields and without secret values."""

from __future__ import annotations

import hashlib
from collections.abc import Iterator
from dataclasses import dataclass
from typing import Any

from sloth.kube.convert_secret_string_data import fold_string_data
from sloth.kube.merge_patch import is_json_equal
from sloth.kube.wire import Object
from sloth.model.redaction import redact_field

_SERVER_METADATA = ("managedFields", "resourceVersion", "generation", "uid", "creationTimestamp", "selfLink")
_ANNOTATION, _NOTE = "metadata.annotations.", "last-applied-configuration"
_VALUES = ("data", "stringData")
_NONE = object()
_KEYS = ("name", "containerPort", "mountPath", "type", "port", "ip", "key")


@dataclass(frozen=True, slots=True)
class Field:
    """One field that differs: its path, and both values as text. A missing value is empty."""

    path: str
    before: str
    after: str

    def redact(self) -> Field:
        """Return the field with secrets redacted, because printed plans end up in the logs of pipelines."""
        return Field(self.path, redact_field(self.path, self.before), redact_field(self.path, self.after))


def is_secret(item: Object) -> bool:
    """Return whether the object is a Secret, whose values must never be shown."""
    return item.get("kind") == "Secret" and item.get("apiVersion") == "v1"


def may_repeat_secret_values(annotation: str) -> bool:
    """Whether an annotation of a Secret may repeat its values: kapp and others keep a copy of the whole object there."""
    return any(f'"{key}"' in annotation for key in _VALUES)


def diff_objects(live: Object | None, wanted: Object) -> tuple[Field, ...]:
    """Return every leaf field that differs. The values of a Secret are masked, so only the fact that they differ shows.

    The removal of kubectl's last-applied annotation is not listed. sloth's first apply removes that annotation, and the user did
    not ask for that change.
    """
    before = _normalize_for_diff(fold_string_data(live or {}))
    after = _normalize_for_diff(fold_string_data(wanted))
    if is_secret(wanted):  # so that the first key and the last one are named too
        before["data"] = before.get("data") or {}
        after["data"] = after.get("data") or {}
    fields = _diff_values(before, after, "", is_secret(wanted))
    return tuple(each for each in fields if each.after or not _is_last_applied_path(each.path))


def _is_last_applied_path(path: str) -> bool:
    """Return whether the path is kubectl's last-applied annotation. A container with that name must not be hidden."""
    return path.startswith(_ANNOTATION) and _NOTE in path


def _normalize_for_diff(item: Object) -> Object:
    """Strip server fields and add empty annotations, so each is diffed alone: last-applied repeats a Secret's values."""
    found = _strip_server_fields(item)
    return {**found, "metadata": {**found["metadata"], "annotations": found["metadata"].get("annotations") or {}}}


def fingerprint_change(live: Object | None, wanted: Object) -> str:
    """Return a SHA-256 of the object's uid and its changes. Hidden values are included, so never show a Secret's hash."""
    from sloth.kube.wire import dumps

    fields = (
        ()
        if wanted is live
        else _diff_values(_strip_server_fields(live) if live else {}, _strip_server_fields(wanted), "", False)
    )
    uid = ((live or {}).get("metadata") or {}).get("uid", "")
    return hashlib.sha256(dumps([uid, [[each.path, each.before, each.after] for each in fields]])).hexdigest()


def _strip_server_fields(item: Object) -> Object:
    meta = {key: value for key, value in (item.get("metadata") or {}).items() if key not in _SERVER_METADATA}
    return {**{key: value for key, value in item.items() if key not in ("status", "apiVersion", "kind")}, "metadata": meta}


def _diff_values(before: Any, after: Any, path: str, secret: bool) -> Iterator[Field]:
    if isinstance(before, dict) and isinstance(after, dict):
        for key in dict.fromkeys((*before, *after)):
            yield from _diff_values(before.get(key, _NONE), after.get(key, _NONE), f"{path}.{key}" if path else str(key), secret)
    elif isinstance(before, list) and isinstance(after, list) and (key := find_list_key(before, after)):
        old, new = ({each[key]: each for each in items} for items in (before, after))
        for name in dict.fromkeys((*old, *new)):
            yield from _diff_values(old.get(name, _NONE), new.get(name, _NONE), f"{path}[{name}]", secret)
    elif not is_json_equal(before, after):
        is_copy = path.startswith(_ANNOTATION) and may_repeat_secret_values(f"{before}{after}")
        hidden = (secret and (path.split(".", maxsplit=1)[0] in _VALUES or is_copy)) or _is_last_applied_path(path)
        yield Field(path, _format_value(before, hidden), _format_value(after, hidden))


def find_list_key(before: list[Any], after: list[Any]) -> str:
    """Return a field that identifies the items of both lists, so that one added item does not show all items as changed."""
    both = [*before, *after]
    if not all(isinstance(each, dict) for each in both):
        return ""
    for key in _KEYS:
        if all(isinstance(each.get(key), (str, int)) for each in both) and all(
            len({each[key] for each in items}) == len(items) for items in (before, after)
        ):
            return key
    return ""


def _format_value(value: Any, hidden: bool) -> str:
    if value is _NONE:
        return ""
    if hidden:
        return "***"
    if isinstance(value, (dict, list)):
        import json

        return json.dumps(value, ensure_ascii=False)
    return str(value)
