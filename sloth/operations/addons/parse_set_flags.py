"""Reads `--set KEY=VALUE`."""

from __future__ import annotations

import re
from collections.abc import Mapping, Sequence
from typing import Any

from sloth.config.enable_and_disable_addons import Values
from sloth.config.yaml_reader import parse_spec_file
from sloth.errors import UsageError

_DOT = re.compile(r"(?<!\\)\.")
# Only what is written the same way again: 007 and 1.30 stay text.
_TYPED = re.compile(r"true|false|null|-?(0|[1-9]\d{0,17})(\.\d{0,9}[1-9])?")


def parse_settings(settings: Sequence[str], schema: Mapping[str, Any]) -> Values:
    """Parse `--set` arguments into values by path, using the `schema` of the addon's values. Raises UsageError, ConfigError."""
    values = {}
    for setting in settings:
        key, equals, text = setting.partition("=")
        path = split_key(key)
        if not equals or not all(path) or "[" in key:
            summary = "--set takes KEY=VALUE, and a list only as a whole: KEY=[a, b]"
            raise UsageError("usage/command-line", summary, hint="sloth addons add --help")
        field = _find_field_schema(schema, path)
        is_text = field.get("type") == "string" and not field.get("secret")
        is_yaml = not is_text and (text.startswith(("{", "[", '"', "'")) or _TYPED.fullmatch(text))
        line = f"value: {text}".encode(errors="replace")
        values[path] = parse_spec_file(line, f"--set {key}", strict=True).plain()["value"] if is_yaml else text
    return values


def split_key(key: str) -> tuple[str, ...]:
    """Split a dotted key into a path. A backslash escapes a dot."""
    return tuple(step.replace("\\.", ".") for step in _DOT.split(key))


def _find_field_schema(schema: Mapping[str, Any], path: Sequence[str]) -> Mapping[str, Any]:
    for step in path:
        inner = schema.get("properties", {}).get(step) or schema.get("additionalProperties")
        schema = inner if isinstance(inner, Mapping) else {}
    return schema
