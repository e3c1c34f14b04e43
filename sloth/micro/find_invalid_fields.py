"""Finds every invalid field of an input, because msgspec stops at the first one and accepts `NaN` as a number."""

from __future__ import annotations

import dataclasses
import math
import re
from collections.abc import Iterable, Iterator
from decimal import Decimal
from typing import Annotated, Any

import msgspec
from msgspec import inspect as types

from sloth.micro.faults import Fault, FieldError
from sloth.micro.pydantic_models import InvalidModel, is_model, read_model
from sloth.micro.type_inspection import Mismatch, Record, find_scalar, list_union_members, strip_none

MAX_ERRORS = 20
NOT_FINITE = "expected a finite number"
_NAMED_FIELD = re.compile(r"Object (?:missing required|contains unknown) field `(.*)`", re.DOTALL)
_CONSTRAINTS = ("gt", "ge", "lt", "le", "multiple_of", "pattern", "min_length", "max_length", "tz")
_NO_FRACTION = frozenset({str, int, bool, bytes, type(None)})


def create_fields_fault(errors: Iterable[FieldError]) -> Fault:
    """Return one 422 Fault that names each invalid field once."""
    first: dict[str, FieldError] = {}
    for error in errors:
        first.setdefault(error.field, error)
        if len(first) == MAX_ERRORS:
            break
    named = list(first.values())
    return Fault(422, "; ".join(f"{it.field}: {it.detail}" for it in named), field=named[0].field, errors=named)


def parse_validation_error(error: Exception) -> list[Mismatch]:
    """Turn msgspec's "Expected `int`, got `str` - at `$.items[0].id`" into its reason and the path `.items[0].id`."""
    if isinstance(error, Mismatch):
        return [error]
    reason, at, path = str(error).rpartition(" - at `")
    reason, path = (reason, path.rstrip("`").rpartition("$")[2]) if at else (path, "")
    if isinstance(error.__cause__, InvalidModel):
        return [Mismatch(each.reason, path + each.path) for each in error.__cause__.mismatches]
    if named := _NAMED_FIELD.fullmatch(reason):
        path += f".{named[1]}"
    return [Mismatch(reason, path)]


def find_mismatches(plain: Any, declared: types.Type, path: str = "") -> Iterator[Mismatch]:
    """Yield the type mismatches in decoded data. This only explains a rejection, so an ambiguous union may be skipped."""
    if plain is None and any(isinstance(choice, types.NoneType) for choice in list_union_members(declared)):
        return
    info = strip_none(declared)
    if isinstance(info, Record) and isinstance(plain, dict):
        yield from _find_record_mismatches(plain, info, path)
        return
    try:
        msgspec.convert(plain, _create_shallow_annotation(info), dec_hook=read_model)
    except (ValueError, ArithmeticError) as error:
        yield from (Mismatch(each.reason, path + each.path) for each in parse_validation_error(error))
        return
    if isinstance(info, types.CollectionType):
        for index, item in enumerate(plain):
            yield from find_mismatches(item, info.item_type, f"{path}[{index}]")
    elif isinstance(info, types.DictType):
        for item in plain.values():
            yield from find_mismatches(item, info.value_type, f"{path}[...]")


def _find_record_mismatches(plain: dict[Any, Any], info: Record, path: str) -> Iterator[Mismatch]:
    for field in info.fields:
        key = field.encode_name
        if key in plain:
            yield from find_mismatches(plain[key], field.type, f"{path}.{key}")
        elif field.required:
            yield Mismatch(f"Object missing required field `{key}`", f"{path}.{key}")
    if isinstance(info, types.StructType) and info.forbid_unknown_fields:
        known = {info.tag_field, *(field.encode_name for field in info.fields)}
        yield from (Mismatch(f"Object contains unknown field `{key}`", f"{path}.{key}") for key in plain if key not in known)


def _create_shallow_annotation(info: types.Type) -> Any:
    """Return an annotation that checks the value and its constraints, but not the items of a container."""
    kind = getattr(info, "cls", None) or find_scalar(info) or Any
    if isinstance(info, (types.CollectionType, types.DictType)):
        kind = dict if isinstance(info, types.DictType) else list
    constraints = {name: getattr(info, name) for name in _CONSTRAINTS if getattr(info, name, None) is not None}
    return Annotated[kind, msgspec.Meta(**constraints)] if constraints else kind


def require_finite(value: Any) -> None:
    """Refuse `NaN` and infinity at any depth: JSON has neither, and `NaN` passes every check with `<`. Raises Mismatch."""
    if isinstance(value, (float, Decimal)):
        if not (math.isfinite(value) if isinstance(value, float) else value.is_finite()):
            raise Mismatch(NOT_FINITE)
    elif type(value) not in _NO_FRACTION:
        for step, part in _list_child_values(value):
            try:
                require_finite(part)
            except Mismatch as mismatch:
                mismatch.path = (f".{step}" if isinstance(step, str) else f"[{'...' if step is None else step}]") + mismatch.path
                raise


def _list_child_values(value: Any) -> Iterable[tuple[str | int | None, Any]]:
    """Return a value's items or fields. A field at its default, such as `math.inf`, is skipped because no caller sent it."""
    fields: Iterable[tuple[str, Any, Any]] = ()
    if isinstance(value, (list, tuple, set, frozenset)):
        return enumerate(value)
    if isinstance(value, dict):
        return ((None, part) for pair in value.items() for part in pair)
    if isinstance(value, msgspec.Struct):
        names, defaults = value.__struct_encode_fields__, value.__struct_defaults__
        fields = zip(names, msgspec.structs.astuple(value), (None,) * (len(names) - len(defaults)) + defaults, strict=True)
    elif is_model(type(value)):
        fields = ((name, getattr(value, name, None), it.default) for name, it in type(value).model_fields.items())
    else:
        declared = dataclasses.fields(value) if dataclasses.is_dataclass(value) else getattr(value, "__attrs_attrs__", ())
        fields = ((it.name, getattr(value, it.name, None), it.default) for it in declared)
    return ((name, part) for name, part, default in fields if part is not default)
