"""jsonschema's Draft 2020-12 validator with stricter rules. Imports jsonschema on first use."""

from __future__ import annotations

import re
from collections.abc import Iterator
from functools import cache
from typing import Any

from sloth.config.schema_assembly import Schema
from sloth.config.schema_errors import Fault
from sloth.config.schema_formats import FORMATS

_MAX_COMPARED_ITEMS = 1000  # items; comparing unlike items with each other is quadratic


def find_schema_errors(document: Schema, given: Any) -> list[Fault]:
    """All violations of the schema in `given`."""
    return [_convert_error(error) for error in _build_validator_class()(document).iter_errors(given)]


@cache
def _build_validator_class() -> Any:
    from jsonschema.validators import Draft202012Validator, extend

    own = {
        "pattern": _validate_pattern,
        "format": _validate_format,
        "uniqueItems": _limit_unique_items_check(Draft202012Validator.VALIDATORS["uniqueItems"]),
    }
    types = Draft202012Validator.TYPE_CHECKER.redefine("integer", _is_integer)
    return extend(Draft202012Validator, own, type_checker=types)  # type: ignore[no-untyped-call]


def _is_integer(_: Any, value: Any) -> bool:
    """Refuse 3.0 as an integer, which JSON Schema allows."""
    return isinstance(value, int) and not isinstance(value, bool)


def _validate_pattern(_: Any, pattern: str, value: Any, __: Any) -> Iterator[Any]:
    """Match to the very end: Python's `$` also matches before a final newline."""
    from jsonschema.exceptions import ValidationError

    if isinstance(value, str) and (value.endswith("\n") or not re.search(pattern, value)):
        yield ValidationError("does not match")


def _validate_format(_: Any, name: str, value: Any, __: Any) -> Iterator[Any]:
    """Enforce `format`, which JSON Schema treats only as an annotation. An unknown format is a mistake in the schema."""
    from jsonschema.exceptions import ValidationError

    if isinstance(value, str) and not FORMATS[name](value):
        yield ValidationError("does not match")


def _limit_unique_items_check(original: Any) -> Any:
    def limited(validator: Any, wanted: bool, value: Any, schema: Any) -> Iterator[Any]:
        if not isinstance(value, list) or len(value) <= _MAX_COMPARED_ITEMS:
            yield from original(validator, wanted, value, schema)

    return limited


def _convert_error(error: Any) -> Fault:
    keywords = list(error.absolute_schema_path)
    return Fault(
        path=tuple(error.absolute_path),
        keyword=str(error.validator),
        limit=error.validator_value,
        value=error.instance,
        schema=error.schema if isinstance(error.schema, dict) else {},
        message=error.message,
        in_names="propertyNames" in keywords[-2:-1],
    )
