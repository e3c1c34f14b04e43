"""Converts cron expressions to systemd's OnCalendar. Sources: crontab(5), systemd.time(7)."""

from __future__ import annotations

import re
from collections.abc import Callable, Iterator, Mapping
from dataclasses import dataclass
from datetime import UTC, datetime
from itertools import islice
from types import MappingProxyType

_DAYS = ("Sun", "Mon", "Tue", "Wed", "Thu", "Fri", "Sat")
_MONTHS = ("Jan", "Feb", "Mar", "Apr", "May", "Jun", "Jul", "Aug", "Sep", "Oct", "Nov", "Dec")
_NAMES: Mapping[str, tuple[str, ...]] = MappingProxyType({"month": _MONTHS, "weekday": _DAYS})
_MACROS = {"@hourly": "0 * * * *", "@daily": "0 0 * * *", "@weekly": "0 0 * * 0", "@monthly": "0 0 1 * *"}
_LEAP_DAYS = 4 * 366  # the longest time between two runs
_PART = re.compile(r"(?P<from>\*|[0-9]{1,2})(-(?P<to>[0-9]{1,2}))?(/(?P<step>[0-9]{1,2}))?\Z")
_LIMITS: Mapping[str, tuple[int, int]] = MappingProxyType(
    {"minute": (0, 59), "hour": (0, 23), "day": (1, 31), "month": (1, 12), "weekday": (0, 7)}
)


def convert_cron_to_calendar(line: str) -> str:
    """Convert a cron expression to OnCalendar in UTC. Raises ValueError that names the wrong part."""
    words = _MACROS.get(line.strip(), line).split()
    if len(words) != len(_LIMITS):
        raise ValueError(f"a schedule has five fields (minute hour day month weekday) or is one of {', '.join(_MACROS)}")
    values = {name: _parse_cron_field(name, word) for name, word in zip(_LIMITS, words, strict=True)}
    if values["day"] is not None and values["weekday"] is not None:
        raise ValueError(
            "cron reads a day of the month together with a weekday as `either of them`, which systemd timers do not support"
        )
    weekday = values.pop("weekday")
    days = "" if weekday is None else ",".join(_DAYS[number] for number in sorted({number % 7 for number in weekday})) + " "
    say: Callable[[str], str] = lambda name: _format_calendar_field(values[name])  # noqa: E731
    return f"{days}*-{say('month')}-{say('day')} {say('hour')}:{say('minute')}:00 UTC"


@dataclass(frozen=True)
class Recurrence:
    """A schedule that fires at one time of day in UTC. Without weekdays and days, it fires daily."""

    hour: int
    minute: int
    weekdays: tuple[int, ...]  # 0 is Sunday
    days: tuple[int, ...]  # of the month


def read_recurrence(line: str) -> Recurrence:
    """Parse an expression that fires at one time of day, and in every month. Raises ValueError for any other."""
    convert_cron_to_calendar(line)
    minutes, hours, days, months, weekdays = map(_parse_cron_field, _LIMITS, _MACROS.get(line.strip(), line).split())
    if not minutes or not hours or len(minutes) * len(hours) > 1:
        raise ValueError("it opens more than once a day")
    if months and len(months) < 12:
        raise ValueError("it leaves out months")
    week = tuple(sorted({number % 7 for number in weekdays or ()}))
    return Recurrence(hours[0], minutes[0], week if len(week) < 7 else (), tuple(days) if days and len(days) < 31 else ())


def list_runs_before(line: str, moment: float, count: int) -> list[int]:
    """Return the last `count` run times of a valid cron expression up to `moment`, newest first, in Unix seconds.

    Returns fewer if the expression does not fire.
    """
    today = int(moment // 86400)
    runs = _iterate_runs(line, range(today, max(0, today - count * _LEAP_DAYS), -1))
    return list(islice((run for run in runs if run <= moment), count))


def find_next_run(line: str, moment: float) -> int | None:
    """Return the first run time of a valid cron expression after `moment`, or None if the expression never fires."""
    today = int(moment // 86400)
    return next((run for run in _iterate_runs(line, range(today, today + _LEAP_DAYS)) if run > moment), None)


def _iterate_runs(line: str, days: range) -> Iterator[int]:
    """Yield the run times on `days`, which count from 1970, in the direction of the range."""
    words = _MACROS.get(line.strip(), line).split()
    allowed = {
        name: _parse_cron_field(name, word) or range(_LIMITS[name][0], _LIMITS[name][1] + 1)
        for name, word in zip(_LIMITS, words, strict=True)
    }
    weekdays = {number % 7 for number in allowed["weekday"]}
    offsets = [hour * 3600 + minute * 60 for hour in allowed["hour"] for minute in allowed["minute"]][:: days.step]
    for day in days:
        date = datetime.fromtimestamp(day * 86400, UTC)
        if date.month in allowed["month"] and date.day in allowed["day"] and date.isoweekday() % 7 in weekdays:
            yield from (day * 86400 + offset for offset in offsets)


def _format_calendar_field(numbers: list[int] | None) -> str:
    return "*" if numbers is None else ",".join(f"{number:02d}" for number in numbers)


def _replace_names_with_numbers(field: str, part: str) -> str:
    """Write the months or weekdays of a value or range as numbers."""
    numbers = {name: str(number) for number, name in enumerate(_NAMES.get(field, ()), _LIMITS[field][0])}
    span, slash, step = part.title().partition("/")
    ends = [numbers.get(end, end) for end in span.split("-")]
    if field == "weekday" and span.endswith("-Sun") and ends[0] != "0":
        ends[-1] = "7"
    return "-".join(ends) + slash + step


def _parse_cron_field(name: str, word: str) -> list[int] | None:
    """Return all values that a cron field allows, or None for any value."""
    if word == "*":
        return None
    lowest, highest = _LIMITS[name]
    found: set[int] = set()
    for part in word.split(","):
        match = _PART.match(_replace_names_with_numbers(name, part))
        if not match or (match["from"] == "*" and match["to"]):
            named = f", or a name such as {_NAMES[name][0].lower()}" if name in _NAMES else ""
            raise ValueError(f"{name}: `{part}` is not a number, range or step{named}")
        first = lowest if match["from"] == "*" else int(match["from"])
        last = int(match["to"]) if match["to"] else highest if match["from"] == "*" or match["step"] else first
        step = int(match["step"] or 1)
        if lowest <= last < first <= highest:
            raise ValueError(f"{name}: `{part}` runs backwards; write it as two parts with a comma")
        if not lowest <= first <= last <= highest or step == 0:
            raise ValueError(f"{name}: `{part}` must be from {lowest} to {highest}")
        found.update(range(first, last + 1, step))
    return sorted(found)
