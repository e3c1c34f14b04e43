"""Coerces a value to its declared type before it is sent, because msgspec alone encodes whatever class it is given.

A value that is exactly of its type stays the same object. Any other becomes plain data, so no constructor runs twice.
"""

from __future__ import annotations

import datetime as dt
import math
import operator
from collections.abc import Callable, Mapping
from contextlib import suppress
from decimal import Decimal
from functools import partial
from typing import Any

import msgspec
from msgspec import NODEFAULT, UNSET
from msgspec import inspect as types

from sloth.micro import pydantic_models
from sloth.micro.bulk_type_check import VALUE_TESTS, BulkCheck, create_bulk_check, find_exact_class
from sloth.micro.find_invalid_fields import NOT_FINITE, require_finite
from sloth.micro.type_inspection import SCALARS, Mismatch, Record, find_class, find_scalar, list_union_members, strip_metadata

Coercer = Callable[[Any], Any]  # raises Mismatch
_ARRAYS = (list, tuple, set, frozenset)
_BYTES = (bytes, bytearray, memoryview)
_NO_RECORDS = frozenset({*SCALARS.values(), *_ARRAYS})
_MINUTE = dt.timedelta(minutes=1)


def create_coercer(kind: Any, *, is_argument: bool = False) -> Coercer:
    """Return a function that prepares values of `kind` for a codec. Models serialize differently as arguments and responses."""
    return _CoercerCompiler(is_argument).compile(types.type_info(kind))


class _CoercerCompiler:
    def __init__(self, is_argument: bool) -> None:
        self._is_argument = is_argument
        self._write_model = pydantic_models.serialize_argument_model if is_argument else pydantic_models.serialize_response_model
        self._records: dict[int, _RecordCoercer] = {}  # a record may contain itself

    def compile(self, info: types.Type) -> Coercer:  # noqa: PLR0911
        info = strip_metadata(info)
        if isinstance(info, Record):
            return self._compile_record(info)
        if isinstance(info, types.UnionType):
            return _UnionCoercer([(choice, self.compile(choice)) for choice in list_union_members(info)]).cut
        if isinstance(info, types.CollectionType):
            return partial(_coerce_items, self.compile(info.item_type), create_bulk_check(info.item_type))
        if isinstance(info, types.TupleType):
            return partial(_coerce_tuple, [self.compile(item) for item in info.item_types])
        if isinstance(info, types.DictType):
            return partial(_coerce_mapping, self.compile(info.key_type), self.compile(info.value_type))
        if pydantic_models.is_model(find_class(info)):
            return partial(self._coerce_model, find_class(info))
        scalar = find_scalar(info)
        return (lambda value: value) if scalar is None else partial(_coerce_scalar, scalar)

    def _compile_record(self, info: Record) -> Coercer:
        if id(info) not in self._records:
            record = self._records[id(info)] = _RecordCoercer(info, self._is_argument)
            record.fields = [(it, _list_always_valid_classes(it.type), self.compile(it.type)) for it in _list_sent_fields(info)]
        return self._records[id(info)].cut

    def _coerce_model(self, kind: Any, value: Any) -> Any:
        model = pydantic_models.to_model(kind, value)
        require_finite(model)
        return self._write_model(kind, model)


def _list_sent_fields(info: Record) -> list[types.Field]:
    hides_private = hasattr(find_class(info), "__attrs_attrs__")  # as msgspec does
    return [field for field in info.fields if not (hides_private and field.name.startswith("_"))]


def _list_always_valid_classes(info: types.Type) -> frozenset[type]:
    """Return the classes whose instances are always valid for this type."""
    scalars = map(find_scalar, list_union_members(info))
    return frozenset(each for each in scalars if isinstance(each, type) and each not in VALUE_TESTS)


def _create_type_mismatch(expected: str, value: Any) -> Mismatch:
    return Mismatch(f"expected {expected}, got {'None' if value is None else type(value).__name__}")


def _coerce_scalar(kind: Any, value: Any) -> Any:
    if type(value) is not kind:
        value = _convert_scalar(kind, value)
    if (kind is float and not math.isfinite(value)) or (kind is Decimal and not value.is_finite()):
        raise Mismatch(NOT_FINITE)
    if (kind is dt.datetime or kind is dt.time) and (value.utcoffset() or _MINUTE) % _MINUTE:
        if kind is dt.time:
            raise Mismatch("expected an offset of whole minutes")
        return value.astimezone(dt.UTC)  # RFC 3339 has no seconds in an offset, and rounding would move the instant
    return value


def _convert_scalar(kind: Any, value: Any) -> Any:
    """Convert a scalar to `kind`, accepting what databases return: a string for a date, 1 for true, a Decimal for a sum."""
    lax = isinstance(value, Decimal) or (kind is bool and type(value) is int)
    try:
        plain = msgspec.to_builtins(value, builtin_types=_BYTES)
        converted = msgspec.convert(plain, kind, strict=not lax, builtin_types=_BYTES)
    except (ValueError, TypeError, ArithmeticError):
        raise _create_type_mismatch(kind.__name__ if isinstance(kind, type) else str(kind), value) from None
    return value if type(converted) is type(value) else converted


def _coerce_items(shape: Coercer, are_right: BulkCheck, items: Any) -> Any:
    if not isinstance(items, _ARRAYS):
        raise _create_type_mismatch("a list", items)
    with suppress(AttributeError):  # a dataclass may leave a field unset
        if are_right(items):
            return items
    return _coerce_tuple([shape] * len(items), items)


def _coerce_tuple(shapes: list[Coercer], items: Any) -> Any:
    if not isinstance(items, _ARRAYS) or len(items) != len(shapes):
        raise _create_type_mismatch(f"{len(shapes)} items", items)
    done = []
    try:
        for shape, item in zip(shapes, items, strict=True):
            done.append(shape(item))
    except Mismatch as mismatch:
        mismatch.path = f"[{len(done)}]{mismatch.path}"
        raise
    return items if all(map(operator.is_, done, items)) else done


def _coerce_mapping(cut_key: Coercer, cut_value: Coercer, mapping: Any) -> Any:
    if isinstance(mapping, msgspec.Struct) or hasattr(type(mapping), "__dataclass_fields__"):
        mapping = msgspec.to_builtins(mapping, builtin_types=_BYTES)
    if not isinstance(mapping, Mapping):
        raise _create_type_mismatch("a dict", mapping)
    try:
        done = {cut_key(key): cut_value(value) for key, value in mapping.items()}
    except Mismatch as mismatch:
        mismatch.path = f"[...]{mismatch.path}"
        raise
    same = all(map(operator.is_, done, mapping)) and all(map(operator.is_, done.values(), mapping.values()))
    return mapping if same and isinstance(mapping, dict) else done


class _RecordCoercer:
    """Takes the declared fields from an instance, a subclass's instance, a mapping, or any object that has them."""

    def __init__(self, info: Record, is_argument: bool) -> None:
        self.fields: list[tuple[types.Field, frozenset[type], Coercer]] = []
        self._cls, self._exact = find_class(info), find_exact_class(info)
        self._tag = {info.tag_field: info.tag} if isinstance(info, types.StructType) and info.tag_field else {}
        self._forbids_unknown = is_argument and getattr(info, "forbid_unknown_fields", False)
        self._is_array = isinstance(info, types.NamedTupleType) or getattr(info, "array_like", False)
        self._omits_defaults = isinstance(info, types.StructType) and self._cls.__struct_config__.omit_defaults

    def cut(self, value: Any) -> Any:
        same = type(value) is self._exact
        found = None if same else self._read_fields(value)
        parts = []
        try:
            for field, plain, shape in self.fields:
                part = getattr(value, field.name, UNSET) if found is None else found[field.name]
                if part is UNSET and field.required:
                    raise Mismatch("required")
                is_right = type(part) in plain or part is UNSET or (part is field.default and _is_placeholder(part))
                parts.append(part if is_right else shape(part))
                same = same and parts[-1] is part
        except Mismatch as mismatch:
            mismatch.path = f".{field.encode_name}{mismatch.path}"
            raise
        return value if same else self._write(parts)

    def _read_fields(self, value: Any) -> dict[str, Any]:
        fields = [field for field, _, _ in self.fields]
        if self._is_array and type(value) in (list, tuple):
            value = dict(zip([*self._tag, *(field.name for field in fields)], value, strict=False))
        if type(value) in _NO_RECORDS:
            raise _create_type_mismatch(self._cls.__name__, value)
        if callable(getattr(type(value), "keys", None)) and hasattr(value, "__getitem__"):  # also rows of sqlite3 and asyncpg
            given = dict(value)
            if any(given.get(key, tag) != tag for key, tag in self._tag.items()):
                raise _create_type_mismatch(self._cls.__name__, value)
            if self._forbids_unknown:  # the receiver would refuse them, but never sees what is cut here
                known = {*self._tag, *(it.name for it in fields), *(it.encode_name for it in fields)}
                if unknown := [key for key in given if key not in known]:
                    raise Mismatch("unknown field", f".{unknown[0]}")
            found = [given.get(it.encode_name, given.get(it.name, NODEFAULT)) for it in fields]
        else:
            found = [getattr(value, it.name, NODEFAULT) for it in fields]
            if found and all(part is NODEFAULT for part in found):  # such as a coroutine that was not awaited
                raise _create_type_mismatch(self._cls.__name__, value)
        return {it.name: _create_default(it) if part is NODEFAULT else part for it, part in zip(fields, found, strict=True)}

    def _write(self, parts: list[Any]) -> Any:
        if self._is_array:
            return (*self._tag.values(), *parts)
        written = dict[str, Any](self._tag)
        for (field, _, _), part in zip(self.fields, parts, strict=True):
            if part is not UNSET and not (self._omits_defaults and _is_default(field, part)):
                written[field.encode_name] = part
        return written


def _is_placeholder(default: Any) -> bool:
    """Whether a default stands for "not given", as in `name: str = None` and `most: float = math.inf`."""
    return default is None or (isinstance(default, float) and math.isinf(default))


def _is_default(field: types.Field, part: Any) -> bool:
    return part is field.default or (field.default_factory is type(part) and type(part) in (list, set, dict) and not part)


def _create_default(field: types.Field) -> Any:
    if field.default_factory is not NODEFAULT:
        return field.default_factory()
    return UNSET if field.default is NODEFAULT else field.default


class _UnionCoercer:
    """Coerces a value to a union: to the member nearest in the value's class hierarchy, or else the first that accepts it."""

    def __init__(self, choices: list[tuple[types.Type, Coercer]]) -> None:
        self._by_class = {find_class(info) or find_scalar(info): shape for info, shape in choices}
        # Literals come first, or `Decimal | Literal[1]` would turn the 1 into a Decimal.
        ordered = sorted(choices, key=lambda choice: not isinstance(choice[0], types.LiteralType))
        self._shapes = [shape for info, shape in ordered if not isinstance(info, types.NoneType)]

    def cut(self, value: Any) -> Any:
        for cls in type(value).__mro__:
            if cls in self._by_class:
                return self._by_class[cls](value)
        for shape in self._shapes[:-1]:
            with suppress(Mismatch):
                return shape(value)
        return self._shapes[-1](value)
