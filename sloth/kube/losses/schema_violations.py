"""Finds the stored values that a stricter schema refuses.

The server keeps such an object, but does not create it again from a manifest or an export. Source: kubernetes.io, "Extend the
Kubernetes API with CustomResourceDefinitions", Validation ratcheting. A dry run cannot tell: it uses the old definition.
"""

from __future__ import annotations

from collections.abc import Iterator
from dataclasses import dataclass

from sloth.kube.wire import Object

_TYPES: dict[str, tuple[type, ...]] = {
    "string": (str,), "integer": (int,), "number": (int, float), "boolean": (bool,), "array": (list,), "object": (dict,),
}  # fmt: skip
_SIZES: dict[type, str] = {str: "Length", list: "Items", dict: "Properties"}
# Only the server evaluates these faithfully. Its patterns are RE2, and may never end in Python.
_UNCHECKED = ("pattern", "format", "multipleOf", "x-kubernetes-validations", "allOf", "anyOf", "oneOf", "not")


@dataclass(frozen=True, order=True)
class Violation:
    """A rule that the value at a path breaks; or may break, if it is not `certain`."""

    path: str
    rule: str
    certain: bool = True


def list_violations(value: object, old: Object, new: Object, path: str = "") -> Iterator[Violation]:
    """List the rules of `new` that a value breaks, unless it breaks them in `old` too."""
    if value is None or old == new or path in (".metadata", ".status"):  # a controller writes the status again
        return
    shown = path.removeprefix(".") or "the object"
    for rule in set(_list_broken_rules(value, new)) - set(_list_broken_rules(value, old)):
        yield Violation(shown, rule)
    for rule in _UNCHECKED:
        if rule in new and new[rule] != old.get(rule):
            yield Violation(shown, rule, certain=False)
    if isinstance(value, list):
        for item in value:
            yield from list_violations(item, old.get("items") or {}, new.get("items") or {}, f"{path}[]")
    elif isinstance(value, dict):
        for key, inner in value.items():
            yield from list_violations(inner, _get_property_schema(key, old), _get_property_schema(key, new), f"{path}.{key}")


def _get_property_schema(key: str, parent: Object) -> Object:
    schema = (parent.get("properties") or {}).get(key, parent.get("additionalProperties"))
    return schema if isinstance(schema, dict) else {}


def _list_broken_rules(value: object, schema: Object) -> Iterator[str]:
    types = _TYPES.get(schema.get("type", ""))
    if types and type(value) not in types:
        yield "type"
    if schema.get("enum") and value not in schema["enum"]:
        yield "enum"
    if isinstance(value, dict):
        for key in schema.get("required") or ():
            if key not in value and "default" not in _get_property_schema(key, schema):
                yield f"requires {key}"
    if isinstance(value, (str, list, dict)):
        size = _SIZES[type(value)]
        yield from _list_exceeded_bounds(len(value), schema, f"min{size}", f"max{size}")
    elif isinstance(value, (int, float)):
        yield from _list_exceeded_bounds(value, schema, "minimum", "maximum")


def _list_exceeded_bounds(number: float, schema: Object, lower: str, upper: str) -> Iterator[str]:
    minimum = schema.get(lower)
    maximum = schema.get(upper)
    if minimum is not None and (number < minimum or (number == minimum and schema.get("exclusiveMinimum"))):
        yield lower
    if maximum is not None and (number > maximum or (number == maximum and schema.get("exclusiveMaximum"))):
        yield upper
