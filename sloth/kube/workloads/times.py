"""Parses the API's timestamps, and formats ages and durations for display."""

from __future__ import annotations

from datetime import UTC, datetime
from email.utils import parsedate_to_datetime

_MINUTE, _HOUR, _DAY, _YEAR = 60, 3600, 86400, 365 * 86400


def when(text: object) -> datetime | None:
    """Parse an RFC 3339 time, such as `2026-01-02T03:04:05.678901Z`. Return None for any other value."""
    if not isinstance(text, str):
        return None
    try:
        found = datetime.fromisoformat(text)
    except ValueError:
        return None
    return found if found.tzinfo else found.replace(tzinfo=UTC)


def read_http_date(header: str) -> datetime | None:
    """Parse the header `Date`, which tells the server's clock; None if it is no date."""
    try:
        return parsedate_to_datetime(header).replace(tzinfo=UTC)
    except ValueError:
        return None


def measure_age(time: object, now: datetime) -> float:
    """Return the seconds since `time`, or infinity if `time` is not a valid time."""
    then = when(time)
    return max(0, (now - then).total_seconds()) if then else float("inf")


def format_age(since: object, now: datetime) -> str:
    """Format the time since `since`, with a second unit where it matters: `42s`, `5m30s`, `3h`, `4d6h`, `2y10d`."""
    start = when(since)
    return "<unknown>" if start is None else format_duration((now - start).total_seconds())


def format_duration(length: float) -> str:
    """Format a number of seconds like an age, such as `42s`, `5m30s` or `3h`."""
    seconds = max(0, int(length))
    if seconds < 2 * _MINUTE:
        return f"{seconds}s"
    for limit, unit, letter, below, small in (
        (10 * _MINUTE, _MINUTE, "m", 1, "s"),
        (3 * _HOUR, _MINUTE, "m", 0, ""),
        (8 * _HOUR, _HOUR, "h", _MINUTE, "m"),
        (2 * _DAY, _HOUR, "h", 0, ""),
        (8 * _DAY, _DAY, "d", _HOUR, "h"),
        (2 * _YEAR, _DAY, "d", 0, ""),
        (8 * _YEAR, _YEAR, "y", _DAY, "d"),
    ):
        if seconds < limit:
            rest = seconds % unit // below if below else 0
            return f"{seconds // unit}{letter}{rest}{small}" if rest else f"{seconds // unit}{letter}"
    return f"{seconds // _YEAR}y"
