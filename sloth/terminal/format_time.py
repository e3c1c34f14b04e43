"""Formats times and ages in a human-readable form."""

from __future__ import annotations

import time

from sloth.model.text_formatting import format_age

FUTURE_TIME_WARNING = "the last one has a time in the future: a node's clock or this machine's is wrong"
age = format_age


def format_time(seconds: int) -> str:
    """Format Unix seconds as a date and time in UTC, or return `never` for 0."""
    return time.strftime("%Y-%m-%dT%H:%M:%SZ", time.gmtime(seconds)) if seconds else "never"
