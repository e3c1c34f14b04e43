"""Validates objects against their schemas: finds unknown fields, wrong types and missing fields, each with its path.

The keywords of a Kubernetes schema are described at kubernetes.io, "Extend the Kubernetes API with CustomResourceDefinitions",
Validation. Patterns and CEL rules are not checked here; the server checks those in a dry run.
"""

from __future__ import annotations

import base64
import binascii
import difflib
import json
from collections.abc import Callable, Iterable, Iterator, Mapping
from dataclasses import dataclass
from typing import Any, TypeAlias

from sloth.kube.applying.openapi_schemas import Schema
from sloth.kube.wire import Object

Path: TypeAlias = tuple[str | int, ...]
_HEAD = ("apiVersion", "kind", "metadata")
_TYPES: dict[str, Callable[[Any], bool]] = {
    "object": lambda value: isinstance(value, dict),
    "array": lambda value: isinstance(value, list),
    "string": lambda value: isinstance(value, str),
    "integer": lambda value: isinstance(value, int) and not isinstance(value, bool),
    "number": lambda value: isinstance(value, (int, float)) and not isinstance(value, bool),
    "boolean": lambda value: isinstance(value, bool),
}
_TYPE_NAMES = {
    "object": "a mapping", "array": "a list", "string": "a string", "integer": "a whole number", "number": "a number",
    "boolean": "true or false",
}  # fmt: skip


@dataclass(frozen=True, slots=True)
class Finding:
    """A schema violation, with its path in the object."""

    path: Path
    what: str


def validate_object(item: Object, schema: Schema) -> list[Finding]:
    """Return all findings for an object, in the order of its fields. The status is skipped, because the server ignores it."""
    fields = {key: value for key, value in item.items() if key != "status"}
    return list(
        _SchemaValidator(schema).value(fields, {**schema.resolved(schema.root), "x-kubernetes-embedded-resource": True}, ())
    )


class _SchemaValidator:
    def __init__(self, schema: Schema) -> None:
        self._of = schema

    def value(self, value: Any, schema: Mapping[str, Any], path: Path) -> Iterator[Finding]:
        """Yield the findings for a value. Null is always valid, because the server treats null as an absent field."""
        schema = self._of.resolved(schema)
        if value is None:
            return
        wrong = _describe_type_mismatch(value, schema)
        if wrong:
            yield Finding(path, wrong)
            return
        yield from (Finding(path, what) for what in _find_constraint_violations(value, schema))
        if isinstance(value, dict):
            yield from self._validate_mapping(value, schema, path)
        elif isinstance(value, list):
            yield from (Finding((*path, at), what) for at, what in self._find_duplicate_items(value, schema))
            for at, each in enumerate(value):
                yield from self.value(each, schema.get("items") or {}, (*path, at))

    def _validate_mapping(self, value: dict[str, Any], schema: Mapping[str, Any], path: Path) -> Iterator[Finding]:
        known: Mapping[str, Any] = schema.get("properties") or {}
        more = schema.get("additionalProperties")
        open_ = bool(more) or not known or schema.get("x-kubernetes-preserve-unknown-fields") is True
        head = _HEAD if schema.get("x-kubernetes-embedded-resource") else ()
        for name in schema.get("required") or ():
            if value.get(name) is None:
                yield Finding(path, f"`{name}` is missing")
        for name, inner in value.items():
            if name in known:
                yield from self.value(inner, known[name], (*path, name))
            elif isinstance(more, Mapping):
                yield from self.value(inner, more, (*path, name))
            elif not open_ and name not in head:
                yield Finding((*path, str(name)), f"there is no field `{name}` here{suggest_close_match(str(name), known)}")

    def _find_duplicate_items(self, items: list[Any], schema: Mapping[str, Any]) -> Iterator[tuple[int, str]]:
        """Yield the list items that repeat an earlier key or set value. The server rejects such items in an apply."""
        kind, keys = schema.get("x-kubernetes-list-type"), schema.get("x-kubernetes-list-map-keys") or ()
        fields = self._of.resolved(schema.get("items") or {}).get("properties") or {}
        seen = set()
        for at, each in enumerate(items):
            if kind == "map" and isinstance(each, dict):
                mark = tuple(str(each.get(key, fields.get(key, {}).get("default"))) for key in keys)
                words = ", ".join(f"{key}={value}" for key, value in zip(keys, mark, strict=True))
            elif kind == "set":
                mark, words = (json.dumps(each, default=str),), str(each)
            else:
                return
            if mark in seen:
                yield at, f"an item with {words} is there already"
            seen.add(mark)


def suggest_close_match(name: str, known: Iterable[str]) -> str:
    """Return `, did you mean …?` if a known name is similar to `name`, otherwise an empty string."""
    names = list(known)
    same = [each for each in names if each.lower() == name.lower()]
    close = same or difflib.get_close_matches(name, names, 1, 0.6)
    return f", did you mean `{close[0]}`?" if close else ""


def _describe_type_mismatch(value: Any, schema: Mapping[str, Any]) -> str:
    """Describe the expected type if the value has another type. Otherwise return an empty string."""
    types = [str(schema["type"])] if "type" in schema else []
    if schema.get("x-kubernetes-int-or-string") or schema.get("format") == "int-or-string":
        types = ["integer", "string"]
    elif not types:
        types = [str(each["type"]) for each in schema.get("oneOf") or schema.get("anyOf") or () if "type" in each]
    if not types or any(_TYPES[name](value) for name in types if name in _TYPES) or not set(types) <= set(_TYPES):
        return ""
    wanted = " or ".join(_TYPE_NAMES[name] for name in types)
    got = next(word for name, word in _TYPE_NAMES.items() if _TYPES[name](value))
    quotes = "; put it in quotes" if "string" in types and isinstance(value, (bool, int, float)) else ""
    bare = "; without quotes" if isinstance(value, str) and _has_type_when_unquoted(value, types) else ""
    return f"{wanted} is wanted, and this is {got if not isinstance(value, bool) else str(value).lower()}{quotes}{bare}"


def _has_type_when_unquoted(text: str, types: list[str]) -> bool:
    """Whether a text would be of one of the types if it stood without quotes."""
    try:
        found = json.loads(text)
    except ValueError:
        return False
    return any(_TYPES[name](found) for name in types if name != "string")


def _find_constraint_violations(value: Any, schema: Mapping[str, Any]) -> Iterator[str]:
    """Yield a message for each schema constraint that the value violates. The value is not quoted: it may be a Secret's."""
    if schema.get("enum") and value not in schema["enum"]:
        choices = ", ".join(str(each) for each in schema["enum"])
        yield f"it must be one of {choices}{suggest_close_match(str(value), map(str, schema['enum']))}"
    number = _TYPES["number"](value)
    if number and "minimum" in schema and value < schema["minimum"]:
        yield f"it must be at least {schema['minimum']}"
    if number and "maximum" in schema and value > schema["maximum"]:
        yield f"it must be at most {schema['maximum']}"
    for low, high, kind, word in (
        ("minLength", "maxLength", str, "characters"),
        ("minItems", "maxItems", list, "items"),
        ("minProperties", "maxProperties", dict, "entries"),
    ):
        if isinstance(value, kind):
            size = len(value)
            if size < schema.get(low, 0) or size > schema.get(high, size):
                yield f"it must have {schema.get(low, 0)} to {schema.get(high, 'any number of')} {word}, and has {size}"
    if schema.get("format") == "byte" and isinstance(value, str) and not _is_base64(value):
        yield "it must be base64; `stringData` takes plain text"


def _is_base64(text: str) -> bool:
    try:
        base64.b64decode("".join(text.split()), validate=True)
    except (binascii.Error, ValueError):
        return False
    return True
