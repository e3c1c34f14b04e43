"""Converts a state to JSON and back. Secrets are marked, and unknown fields are refused.

A new field of the state or of a node is written only if it differs from its default. It therefore does not affect an older
sloth until the field is used, and that sloth then refuses the state (`NewerRecord`) instead of dropping the field at its next
save. For the same reason, a default must never change without a migration.
"""

from __future__ import annotations

import json
from collections.abc import Iterator, Mapping
from dataclasses import MISSING, Field, fields, is_dataclass, replace
from typing import Any

from sloth.model.applied_spec_history import SpecEdit
from sloth.model.redaction import hide_secrets
from sloth.model.saved_cluster_state import SCHEMA, NodeRecord, Record
from sloth.model.secret import Secret, mask
from sloth.state.migrations import ALWAYS_WRITTEN, ALWAYS_WRITTEN_FOR_NODES, migrate_state

_SECRET = "$secret"  # noqa: S105  a marker, not a secret
_ALWAYS_WRITTEN: dict[type, frozenset[str]] = {
    Record: ALWAYS_WRITTEN,
    NodeRecord: ALWAYS_WRITTEN_FOR_NODES,
    SpecEdit: frozenset({"former", "by", "at", "folder", "is_foreign"}),
}


class NewerRecord(Exception):
    """The state has a schema or fields that this version does not know."""


def require_known_schema(schema: int) -> None:
    """Raise NewerRecord if only a newer sloth knows this schema."""
    if schema > SCHEMA:
        raise NewerRecord(f"schema {schema}; this version knows {SCHEMA}")


def dump_record(record: Record) -> bytes:
    """Convert to UTF-8 JSON. Raises TypeError if `providers`, `document` or `runs` contain unsupported values."""
    return json.dumps(_to_json_value(record), separators=(",", ":"), sort_keys=True).encode()


def to_masked_dict(record: Record) -> dict[str, Any]:
    """The record as plain JSON values with masked secrets, for display."""
    record = replace(record, document=hide_secrets(record.document))
    if record.goal:
        record = replace(record, goal=replace(record.goal, document=hide_secrets(record.goal.document)))
    return {field.name: _mask_secrets(getattr(record, field.name)) for field in fields(record)}


def parse_record(text: bytes) -> Record:
    """Parse a state of any release. Raises NewerRecord; ValueError, TypeError, KeyError or AttributeError for other input."""
    import msgspec  # not needed by commands that find no state

    from sloth.files.msgspec_thread_safety import prepare

    values = _restore_secrets(json.loads(text))
    require_known_schema(values["schema"])
    values = migrate_state(values)
    record = msgspec.convert(values, prepare(Record))
    if unknown := set(_list_unknown_fields(values, record)):
        raise NewerRecord(f"unknown fields: {', '.join(sorted(unknown))}")
    return record


def _list_unknown_fields(stored: Any, converted: Any) -> Iterator[str]:
    """List the fields that the conversion has dropped, because msgspec cannot refuse them for a dataclass."""
    if is_dataclass(converted):
        converted = {field.name: getattr(converted, field.name) for field in fields(converted)}
        yield from stored.keys() - converted.keys()
    if isinstance(stored, dict):
        for key in stored.keys() & converted.keys():
            yield from _list_unknown_fields(stored[key], converted[key])
    elif isinstance(stored, list):
        for pair in zip(stored, converted, strict=True):
            yield from _list_unknown_fields(*pair)


def _to_json_value(value: Any) -> Any:
    if isinstance(value, Secret):
        return {_SECRET: value.reveal()}
    if is_dataclass(value):
        return {
            field.name: _to_json_value(getattr(value, field.name)) for field in fields(value) if _should_write_field(value, field)
        }
    if isinstance(value, Mapping):
        return {_escape_key(str(key)): _to_json_value(item) for key, item in value.items()}
    if isinstance(value, (list, tuple)):
        return [_to_json_value(item) for item in value]
    return value


def _should_write_field(holder: Any, field: Field[Any]) -> bool:
    always = _ALWAYS_WRITTEN.get(type(holder))
    return always is None or field.name in always or getattr(holder, field.name) != _get_field_default(field)


def _get_field_default(field: Field[Any]) -> Any:
    return field.default if field.default_factory is MISSING else field.default_factory()


def _mask_secrets(value: Any) -> Any:
    if is_dataclass(value):
        return {field.name: _mask_secrets(getattr(value, field.name)) for field in fields(value)}
    if isinstance(value, Mapping):
        return {str(key): _mask_secrets(item) for key, item in value.items()}
    if isinstance(value, (list, tuple)):
        return [_mask_secrets(item) for item in value]
    return mask(str(value)) if isinstance(value, (str, Secret)) else value


def _escape_key(key: str) -> str:
    """Escape a user's key that looks like our marker."""
    return f"${key}" if key.startswith("$") else key


def _restore_secrets(value: Any) -> Any:
    if isinstance(value, dict):
        if set(value) == {_SECRET}:
            return Secret(value[_SECRET])
        return {key[1:] if key.startswith("$$") else key: _restore_secrets(item) for key, item in value.items()}
    if isinstance(value, list):
        return [_restore_secrets(item) for item in value]
    return value
