"""Normalizes values in a URL, header or form that FastAPI accepts and msgspec does not, such as `on` and `007`."""

from __future__ import annotations

import re
from collections.abc import Set as AbstractSet

from msgspec import inspect as types

_BOOLEANS = dict.fromkeys(("on", "yes", "y", "t"), "true") | dict.fromkeys(("off", "no", "n", "f"), "false")
_NUMBER = re.compile(r"([+-]?)(?=\.?\d)(\d+(?:_\d+)*)?(?:\.(\d*))?([eE][+-]?\d+)?", re.ASCII)
_COMPLETIONS = (
    (types.DateTimeType, re.compile(r"\d{4}-\d\d-\d\d"), r"\g<0>T00:00:00"),
    (types.DateTimeType, re.compile(r"(.{10}[T ]\d\d:\d\d)(Z|[+-].+)?"), r"\1:00\2"),  # a browser's input has no seconds
    (types.TimeType, re.compile(r"(\d\d:\d\d)(Z|[+-].+)?"), r"\1:00\2"),
    (types.DateType, re.compile(r"(.{10})[T ]00:00(?::00(?:\.0+)?)?Z?"), r"\1"),
    (types.UUIDType, re.compile(r"urn:uuid:(.{36})|\{(.{36})\}"), r"\1\2"),
)


def normalize_value_text(text: str, expected: AbstractSet[type]) -> str:
    """Rewrite `text` into the form that msgspec parses for one of the `expected` types, or return it unchanged."""
    if types.BoolType in expected and text.lower() in _BOOLEANS:
        return _BOOLEANS[text.lower()]
    number = _NUMBER.fullmatch(text.strip())  # the `+` of a query arrives as a blank
    if number and (types.IntType in expected or types.FloatType in expected):
        sign, whole, fraction, exponent = number.groups("")
        digits = whole.replace("_", "").lstrip("0") or "0"
        return sign.strip("+") + digits + (f".{fraction}" if fraction.strip("0") else "") + exponent
    for kind, pattern, template in _COMPLETIONS:
        match = pattern.fullmatch(text)
        if match and kind in expected:
            return match.expand(template)
    return text
