"""Checks quickly that all items of a list have exactly their declared type, and so can be encoded without conversion.

The check is generated source code, as in `dataclasses`, because a function call for each field of each row would cost several
times as much as the encoding. The check may reject a valid value, which then gets the full, slower check.
"""

from __future__ import annotations

import datetime as dt
import keyword
from collections.abc import Callable, Iterable
from decimal import Decimal
from typing import Any

from msgspec import inspect as types

from sloth.micro.type_inspection import Record, find_class, find_scalar, strip_metadata

BulkCheck = Callable[[Iterable[Any]], bool]
_MAX_DEPTH = 3  # of records in records, which may contain themselves
_IS_UTC_OR_NAIVE = "({0}.tzinfo is None or {0}.tzinfo is UTC)"
# Classes that have instances which cannot be sent.
VALUE_TESTS = {float: "{0} * 0.0 == 0.0", Decimal: "{0}.is_finite()", dt.datetime: _IS_UTC_OR_NAIVE, dt.time: _IS_UTC_OR_NAIVE}


def find_exact_class(info: Record) -> Any:
    """Return the record's class if msgspec encodes only the declared fields of its instances, or else None.

    msgspec encodes all attributes of an attrs class, and any ClassVar that a dataclass instance has set.
    """
    cls = find_class(info)
    has_class_variables = len(getattr(cls, "__dataclass_fields__", ())) > len(info.fields)
    return None if has_class_variables or hasattr(cls, "__attrs_attrs__") else cls


def create_bulk_check(item: types.Type, depth: int = 0) -> BulkCheck:
    """Generate the check for items of this type. The generated source contains only field names, never data."""
    names: dict[str, Any] = {"UTC": dt.UTC, "type": type}
    test = _generate_test_expression(item, "row", names, depth)
    constants = ", ".join(f"{name}={name}" for name in names)  # local names are read faster than global ones
    exec(f"def check(rows, {constants}):\n for row in rows:\n  if not ({test}): return False\n return True", names)  # noqa: S102
    check: BulkCheck = names["check"]
    return check


def _generate_test_expression(info: types.Type, value: str, names: dict[str, Any], depth: int) -> str:
    def bind(constant: Any) -> str:
        name = f"constant{len(names)}"
        names[name] = constant
        return name

    info = strip_metadata(info)
    scalar = find_scalar(info)
    if isinstance(info, types.UnionType):
        return "(" + " or ".join(_generate_test_expression(choice, value, names, depth) for choice in info.types) + ")"
    if isinstance(info, types.LiteralType):
        tests = [f"type({value}) is str", f"{value} in {bind(info.values)}"]
    elif scalar is not None:
        tests = [f"type({value}) is {bind(scalar)}", VALUE_TESTS.get(scalar, "").format(value)]
    elif isinstance(info, types.CollectionType):
        tests = [f"type({value}) is list", f"{bind(create_bulk_check(info.item_type, depth))}({value})"]
    elif isinstance(info, types.DictType):
        keys, values = (bind(create_bulk_check(part, depth)) for part in (info.key_type, info.value_type))
        tests = [f"type({value}) is dict", f"{keys}({value})", f"{values}({value}.values())"]
    elif isinstance(info, Record) and depth < _MAX_DEPTH and all(_is_identifier(field.name) for field in info.fields):
        tests = [f"type({value}) is {bind(find_exact_class(info))}"]
        tests += [_generate_test_expression(field.type, f"{value}.{field.name}", names, depth + 1) for field in info.fields]
    else:
        tests = [str(isinstance(info, types.AnyType))]
    return " and ".join(filter(None, tests))


def _is_identifier(text: str) -> bool:
    return text.isidentifier() and not keyword.iskeyword(text)
