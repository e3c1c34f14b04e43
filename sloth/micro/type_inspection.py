"""Helpers that inspect a declared type, as `msgspec.inspect` describes it."""

from __future__ import annotations

import datetime as dt
import typing
from collections.abc import Iterator
from decimal import Decimal
from typing import Any, Literal
from uuid import UUID

from msgspec import inspect as types

Record = types.StructType | types.DataclassType | types.TypedDictType | types.NamedTupleType
_BINARY: dict[type, type] = {types.BytesType: bytes, types.ByteArrayType: bytearray, types.MemoryViewType: memoryview}
SCALARS: dict[type, type] = {
    types.StrType: str, types.IntType: int, types.FloatType: float, types.BoolType: bool, types.NoneType: type(None),
    types.UUIDType: UUID, types.DecimalType: Decimal, types.DateTimeType: dt.datetime, types.DateType: dt.date,
    types.TimeType: dt.time, types.TimeDeltaType: dt.timedelta, **_BINARY,
}  # fmt: skip


def strip_metadata(info: types.Type) -> types.Type:
    """The type without its title and description."""
    return info.type if isinstance(info, types.Metadata) else info


def list_union_members(info: types.Type) -> list[types.Type]:
    """The members of a union, or the type itself."""
    info = strip_metadata(info)
    return [choice for each in info.types for choice in list_union_members(each)] if isinstance(info, types.UnionType) else [info]


def strip_none(info: types.Type) -> types.Type:
    """`T` for `T | None`; any other type as it is."""
    choices = [choice for choice in list_union_members(info) if not isinstance(choice, types.NoneType)]
    return choices[0] if len(choices) == 1 else strip_metadata(info)


def find_scalar(info: types.Type) -> Any:
    """Return the annotation of a scalar type without its constraints, or None for any other type."""
    if isinstance(info, types.LiteralType):
        return Literal[info.values]
    return info.cls if isinstance(info, types.EnumType) else SCALARS.get(type(info))


def find_class(info: types.Type) -> Any:
    """The class of a record, an enum or a type that msgspec does not know: `Page` for `Page[User]`. Else None."""
    cls = getattr(info, "cls", None)
    return typing.get_origin(cls) or cls


def is_simple_type(info: types.Type) -> bool:
    """Return whether a value of this type is sent as a single string in a path, a query, a header or a form."""
    return all(find_scalar(choice) is not None and type(choice) not in _BINARY for choice in list_union_members(info))


def is_simple_collection(info: types.Type) -> bool:
    """Return whether the type is a collection of simple values, which a query sends as a repeated key."""
    info = strip_none(info)
    return isinstance(info, types.CollectionType) and is_simple_type(info.item_type)


def walk_type(info: types.Type) -> Iterator[types.Type]:
    """Yield the type and its parts at every depth, each once."""
    waiting, seen = [info], set()
    while waiting:
        part = strip_metadata(waiting.pop())
        if id(part) in seen:
            continue
        seen.add(id(part))
        yield part
        waiting += [field.type for field in getattr(part, "fields", ())]
        waiting += [*getattr(part, "types", ()), *getattr(part, "item_types", ())]
        waiting += [getattr(part, name) for name in ("item_type", "key_type", "value_type") if hasattr(part, name)]


class Mismatch(ValueError):
    """A value is not of its declared type. The message names the field's path and the types, never the value."""

    def __init__(self, reason: str, path: str = "") -> None:
        super().__init__(reason)
        self.reason = reason
        self.path = path  # such as `.lines[0].count`

    def __str__(self) -> str:
        return f"{self.path.lstrip('.')}: {self.reason}" if self.path else self.reason
