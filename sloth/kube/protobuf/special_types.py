"""Converts the messages whose JSON form is not an object: times, quantities, int-or-string values and embedded JSON.

Forms: the MarshalJSON methods of k8s.io/apimachinery (meta/v1 Time, MicroTime, Duration, FieldsV1; api/resource Quantity;
util/intstr IntOrString; runtime RawExtension) and k8s.io/apiextensions-apiserver (JSON, JSONSchemaPropsOr…).
"""

from __future__ import annotations

from collections.abc import Callable
from datetime import UTC, datetime, timedelta
from functools import lru_cache
from typing import Any, TypeAlias

import msgspec

ConvertFunction: TypeAlias = Callable[[Any], Any]
_START = datetime(1970, 1, 1, tzinfo=UTC)


def convert_quantity(message: Any) -> str:
    """Return a Quantity as the string in which it was written."""
    text: str = message.string
    return text or "0"


@lru_cache(4096)
def _format_unix_time(seconds: int) -> str:
    return (_START + timedelta(seconds=seconds)).strftime("%Y-%m-%dT%H:%M:%S").rjust(19, "0")


def convert_time(message: Any) -> str | None:
    """Format a Time as RFC 3339 in UTC, to the second. The zero time gives None."""
    return f"{_format_unix_time(message.seconds)}Z" if message.ListFields() else None


def convert_micro_time(message: Any) -> str | None:
    """Format a MicroTime as RFC 3339 in UTC, to the microsecond. The zero time gives None."""
    return f"{_format_unix_time(message.seconds)}.{message.nanos // 1000:06}Z" if message.ListFields() else None


def convert_duration(message: Any) -> str:
    """Format a Duration as Go does (pkg.go.dev, time, Duration.String): `1h2m3.5s`, `1.5ms`."""
    total: int = message.duration
    sign, total = ("-", -total) if total < 0 else ("", total)
    for unit, size in (("ns", 1), ("µs", 1_000), ("ms", 1_000_000)):
        if 0 < total < size * 1000 and total < 1_000_000_000:
            return sign + _format_decimal(total, size) + unit
    hours, rest = divmod(total, 3_600_000_000_000)
    minutes, rest = divmod(rest, 60_000_000_000)
    head = f"{hours}h" if hours else ""
    head += f"{minutes}m" if hours or minutes else ""
    return f"{sign}{head}{_format_decimal(rest, 1_000_000_000)}s"


def _format_decimal(value: int, size: int) -> str:
    whole, rest = divmod(value, size)
    digits = str(rest).rjust(len(str(size)) - 1, "0").rstrip("0") if rest else ""
    return f"{whole}.{digits}" if digits else str(whole)


def convert_int_or_string(message: Any) -> int | str:
    """Return the integer or the string that an IntOrString holds."""
    found: int | str = message.strVal if message.type else message.intVal
    return found


def convert_fields_v1(message: Any) -> Any:
    """Decode the JSON bytes of a FieldsV1 message."""
    return _decode_json(message.Raw)


def within(message: Any) -> Any:
    """Decode the bytes of an apiextensions JSON message."""
    return _decode_json(message.raw)


def _decode_json(raw: bytes) -> Any:
    return msgspec.json.decode(raw) if raw else None


def make_schema_or_array_converter(schema: ConvertFunction) -> ConvertFunction:
    """Return a converter for a message that holds either one schema or a list of schemas."""

    def take(message: Any) -> Any:
        return [schema(each) for each in message.jSONSchemas] or (schema(message.schema) if message.HasField("schema") else None)

    return take


def make_schema_or_bool_converter(schema: ConvertFunction) -> ConvertFunction:
    """Return a converter for a message that holds either a schema or a boolean."""
    return lambda message: schema(message.schema) if message.HasField("schema") else message.allows


def make_schema_or_names_converter(schema: ConvertFunction) -> ConvertFunction:
    """Return a converter for a message that holds either a schema or a list of property names."""

    def take(message: Any) -> Any:
        return list(message.property) or (schema(message.schema) if message.HasField("schema") else None)

    return take


def items(message: Any) -> list[Any]:
    """Unwrap a list that is a message of its own so that the list can be absent."""
    return list(message.items)
