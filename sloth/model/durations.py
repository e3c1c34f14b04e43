"""Parses the durations in the spec and on command lines: Go's syntax, plus days and plain seconds."""

from __future__ import annotations

import re

_UNITS = {"ns": 1e-9, "us": 1e-6, "\u00b5s": 1e-6, "ms": 1e-3, "s": 1.0, "m": 60.0, "h": 3600.0, "d": 86400.0}
_NUMBER = r"[0-9]+(?:\.[0-9]*)?|\.[0-9]+"
_PART = rf"({_NUMBER})({'|'.join(_UNITS)})"  # compiled on first use: every command imports this module
_LONGEST = 2**63 / 1e9  # 292 years: Go's limit, and that of Python's timeouts


def parse_duration(text: str) -> float:
    """Return the seconds of `90`, `1.5s`, `5m`, `1h30m` or `2d`. Raises ValueError."""
    with_unit = f"{text}s" if re.fullmatch(_NUMBER, text) else text
    if re.fullmatch(rf"(?:{_PART})+", with_unit):
        seconds = sum(float(number) * _UNITS[unit] for number, unit in re.findall(_PART, with_unit))
        if seconds < _LONGEST:
            return seconds
    raise ValueError(f"invalid duration {text!r}")
