"""Converts the JSON Schemas of OpenAPI 3.0 and 3.1 to Python types that msgspec can decode."""

from __future__ import annotations

import math
from collections import deque
from collections.abc import Iterable, Iterator
from typing import Any
from urllib.parse import unquote

from sloth.operations.micro.openapi_client.identifiers import (
    claim_class_name,
    claim_member_name,
    render_docstring,
    render_literal,
)

Object = dict[str, Any]
Union = dict[str, str]  # JSON's kind -> the Python type for it. msgspec takes one type of each kind in a union.
_GENERAL = {
    "string": "str",
    "integer": "int",
    "number": "float",
    "boolean": "bool",
    "array": "list[Any]",
    "object": "dict[str, Any]",
    "null": "None",
}
_KINDS = {str: "string", int: "integer", float: "number", bool: "boolean", list: "array", dict: "object", type(None): "null"}
_FORMATS = {"date-time": "dt.datetime", "date": "dt.date", "uuid": "UUID"}
ANY, NULL = {"any": "Any"}, {"null": "None"}
_DEEPEST, _LONGEST = 20, 20_000  # levels and characters of one annotation; beyond them it is Any


def render_union(union: Union) -> str:
    """Return a union as a type annotation, with None last."""
    return "Any" if "any" in union else " | ".join(sorted(union.values(), key=lambda text: text == "None"))


def merge_unions(unions: Iterable[Union]) -> Union:
    """Merge several unions into one. Two different types of the same JSON kind become the general type of that kind."""
    merged: Union = {}
    for union in unions:
        for kind, text in union.items():
            merged[kind] = text if merged.get(kind, text) == text else _GENERAL[kind]
    return merged if merged and "any" not in merged else ANY


class Schemas:
    """Converts schemas to types. `read` returns a type, and `write_classes` then yields the Structs that the types name."""

    def __init__(self, document: Object, taken: set[str]) -> None:
        self._document, self._taken = document, taken
        self._known: dict[int, tuple[Object, Union]] = {}  # by identity; the entry keeps the schema alive
        self._waiting: deque[tuple[str, Object]] = deque()

    def resolve(self, item: Any) -> Any:
        """Follow `$ref`. Raises ValueError if a reference leads to another file, is not found, or is circular."""
        for _ in range(_DEEPEST):
            if not (isinstance(item, dict) and isinstance(pointer := item.get("$ref"), str)):
                return item
            if not pointer.startswith("#/"):
                raise ValueError(f"$ref {pointer[:100]!r} leads to another document")
            item = self._document
            try:
                for step in unquote(pointer[2:]).split("/"):
                    item = item[int(step) if isinstance(item, list) else step.replace("~1", "/").replace("~0", "~")]
            except (LookupError, TypeError, ValueError):
                raise ValueError(f"$ref {pointer[:100]!r} is not found") from None
        raise ValueError("$ref leads in a circle")

    def read(self, schema: Any, name: str, depth: int = 0) -> Union:
        """Return the type of a schema. `name` names its Struct, unless the schema has its own name. Raises ValueError."""
        if isinstance(schema, dict) and isinstance(schema.get("$ref"), str):
            name, schema = unquote(schema["$ref"]).rpartition("/")[2], self.resolve(schema)
        if not isinstance(schema, dict) or depth > _DEEPEST:
            return ANY
        if id(schema) not in self._known:
            self._known[id(schema)] = schema, ANY  # for a list that contains itself
            union = self._read_uncached(schema, name, depth + 1) | (NULL if schema.get("nullable") is True else {})
            self._known[id(schema)] = schema, union if len(render_union(union)) < _LONGEST else ANY
        return self._known[id(schema)][1]

    def _read_uncached(self, schema: Object, name: str, depth: int) -> Union:
        if values := [schema["const"]] if "const" in schema else schema.get("enum"):
            return _read_enum_values(values)
        if "properties" not in schema:
            if choices := schema.get("anyOf") or schema.get("oneOf"):
                return merge_unions(self.read(choice, name, depth) for choice in choices)
            if len(schema.get("allOf", ())) == 1:
                return self.read(schema["allOf"][0], name, depth)
        kinds = schema.get("type") or (
            "object" if any(part.get("properties") for part in self._list_all_of_parts(schema)) else []
        )
        return merge_unions(
            self._read_kind(kind, schema, name, depth) for kind in (kinds if isinstance(kinds, list) else [kinds])
        )

    def _read_kind(self, kind: str, schema: Object, name: str, depth: int) -> Union:
        if kind == "string":
            return {kind: _FORMATS.get(schema.get("format", ""), "str")}
        if kind == "array" and "prefixItems" not in schema:
            return {kind: f"list[{render_union(self.read(schema.get('items'), f'{name} item', depth))}]"}
        if kind != "object":
            return {kind: _GENERAL[kind]} if kind in _GENERAL else ANY
        parts, others = self._list_all_of_parts(schema), schema.get("additionalProperties")
        if any("oneOf" in part or "anyOf" in part for part in parts):  # a Struct would drop the fields of the choices
            return {kind: _GENERAL[kind]}
        if not any(part.get("properties") for part in parts):
            return {kind: f"dict[str, {render_union(self.read(others, f'{name} value', depth))}]"}
        self._waiting.append((claim_class_name(name, self._taken), schema))
        return {kind: self._waiting[-1][0]}

    def _list_all_of_parts(self, schema: Object) -> list[Object]:
        """Return the schemas in the `allOf` of a schema at any depth, followed by the schema itself."""
        parts, seen = [schema], {id(schema)}
        for part in parts:
            for base in reversed([self.resolve(each) for each in part.get("allOf", ())]):
                if isinstance(base, dict) and id(base) not in seen:
                    seen.add(id(base))
                    parts.append(base)
        return parts[::-1]

    def write_classes(self) -> Iterator[str]:
        """The source of each Struct. Raises ValueError."""
        while self._waiting:
            name, schema = self._waiting.popleft()
            parts = self._list_all_of_parts(schema)
            properties = {key: value for part in parts for key, value in part.get("properties", {}).items()}
            required = {key for part in parts if isinstance(part.get("required"), list) for key in part["required"]}
            taken: set[str] = set()
            # msgspec refuses a name that JSON would have to escape.
            keys = [key for key in properties if not any(char in '"\\' or not char.isprintable() for char in key)]
            fields = [self._write_field(name, key, properties[key], taken, required=key in required) for key in keys]
            docstring = render_docstring(schema.get("description"), "    ")
            body = [*docstring, *([""] if docstring and fields else []), *fields] or ["    pass"]
            yield "\n".join([f"class {name}(msgspec.Struct, kw_only=True, omit_defaults=True):", *body])

    def _write_field(self, owner: str, key: str, schema: Any, taken: set[str], *, required: bool) -> str:
        name, union = claim_member_name(key, taken), self.read(schema, f"{owner} {key}")
        about = schema if isinstance(schema, dict) else {}
        default = ""
        if not required or about.get("readOnly") or about.get("writeOnly"):
            default = _render_default(about.get("default"), union, self.resolve(about))
            union = union | NULL if default == "None" else union
        if name != key:
            argument = ", default_factory=list" if default == "[]" else default and f", default={default}"
            default = f"msgspec.field(name={render_literal(key)}{argument})"
        return f"    {name}: {render_union(union)}{default and f' = {default}'}"


def _read_enum_values(values: list[Any]) -> Union:
    union = {}
    for kind in dict.fromkeys(_KINDS[type(value)] for value in values):
        literals = dict.fromkeys(render_literal(value) for value in values if _KINDS[type(value)] == kind)
        union[kind] = f"Literal[{', '.join(literals)}]" if kind in ("string", "integer") else _GENERAL[kind]
    return union


def _render_default(value: Any, union: Union, schema: Any) -> str:
    """Return the document's default as source code if it is a plain value of the field's type, else "None"."""
    kind = _KINDS[type(value)]
    if value == [] and kind in union:
        return "[]"
    if not isinstance(value, (str, int, float)) or (isinstance(value, float) and not math.isfinite(value)):
        return "None"
    listed = kind == "string" and isinstance(schema, dict) and value in schema.get("enum", ())
    fits = listed or union.get(kind) == _GENERAL[kind] or (kind == "integer" and "number" in union)
    return render_literal(value) if fits else "None"
