"""Formats counts, lists of names, times and sizes for messages, and makes text safe for a terminal."""

from __future__ import annotations

import re
import time
from collections.abc import Sequence

_SHOWN = 3  # entries of a shortened list
_NUMBERED = re.compile(r"(.*-)(\d+)")
# What a terminal acts on: control characters, other line ends, and what turns the direction of text.
_CONTROL_CHARACTERS = re.compile("[\x00-\x1f\x7f-\x9f\u061c\u200e\u200f\u2028-\u202e\u2066-\u2069\ud800-\udfff]")


def pluralize(count: int, noun: str) -> str:
    """Return a count with a noun whose plural ends in s: `1 pod`, `2 pods`."""
    return f"{count} {noun}{'' if count == 1 else 's'}"


def format_short_list(names: Sequence[str], plural: str = "") -> str:
    """Shorten a list to three entries: `a, b, c and 7 more`.

    With a `plural`, consecutive numbers are one entry, and all are counted: `cp-1, work-1 … work-497 (498 nodes)`.
    """
    if not plural:
        rest = f" and {len(names) - _SHOWN} more" if len(names) > _SHOWN else ""
        return ", ".join(names[:_SHOWN]) + rest
    distinct = list(dict.fromkeys(names))
    runs = _group_consecutive_names(distinct)
    words = [format_name_ranges(run) for run in runs[:_SHOWN]]
    if len(runs) > _SHOWN:
        words.append("…")
    return ", ".join(words) + (f" ({len(distinct)} {plural})" if len(distinct) > 2 else "")


def format_name_ranges(names: Sequence[str]) -> str:
    """Join all names, with consecutive numbers shortened to a range: `cp-1, work-1 … work-497`."""
    return ", ".join(f"{run[0]} … {run[-1]}" if len(run) > 2 else ", ".join(run) for run in _group_consecutive_names(names))


def sort_node_names(nodes: Sequence[str]) -> list[str]:
    """Sort by pool and number: `work-9` comes before `work-10`."""
    return sorted(nodes, key=lambda name: (name.rpartition("-")[0], len(name), name))


def _group_consecutive_names(names: Sequence[str]) -> list[list[str]]:
    runs: list[list[str]] = []
    before: tuple[str, int] | None = None
    for name in names:
        found = _NUMBERED.fullmatch(name)
        key = (found[1], int(found[2])) if found else None
        if key and before and key == (before[0], before[1] + 1):
            runs[-1].append(name)
        else:
            runs.append([name])
        before = key
    return runs


def format_timestamp(seconds: float) -> str:
    """Format Unix seconds like `2026-01-31 12:00:00 UTC`."""
    return time.strftime("%Y-%m-%d %H:%M:%S UTC", time.gmtime(seconds))


def format_age(seconds: int) -> str:
    """Format a duration in one unit: `3 d`, `5 h`, `12 min`, `40 s`."""
    for size, unit in ((86400, "d"), (3600, "h"), (60, "min")):
        if seconds >= 2 * size:
            return f"{seconds // size} {unit}"
    return f"{seconds} s"


def format_size(size: float) -> str:
    """Write bytes for people: `512 B`, `19.1 MiB`."""
    if size < 1024:
        return f"{size:.0f} B"
    for unit in ("KiB", "MiB", "GiB"):
        size /= 1024
        if size < 1024:
            return f"{size:.1f} {unit}"
    return f"{size / 1024:.1f} TiB"


def format_estimate(seconds: float) -> str:
    """Format an estimated duration: `about 9 minutes`, `about 40 s`."""
    return f"about {seconds / 60:.0f} minutes" if seconds >= 90 else f"about {max(seconds, 1):.0f} s"


def describe_transfer(done: float, total: float, seconds: float, *, earlier: float = 0) -> str:
    """Format a transfer's progress: `80.0 MiB of 1.0 GiB, about 9 minutes left`. `done` minus `earlier` bytes took `seconds`."""
    if done >= total:
        return format_size(total)
    amount = f"{format_size(done)} of {format_size(total)}"
    if seconds <= 0 or done <= earlier:
        return amount
    return f"{amount}, {format_estimate(seconds * (total - done) / (done - earlier))} left"


def make_printable(text: str, *, lines: bool = False) -> str:
    """Make text from clusters, nodes and clouds safe for a terminal by replacing control characters with visible signs.

    The length stays the same: Escape becomes `␛`. `lines`: keep line breaks and tabs.
    """
    if text.isprintable():
        return text
    return _CONTROL_CHARACTERS.sub(
        lambda found: found[0] if lines and found[0] in "\n\t" else _get_control_symbol(ord(found[0])), text
    )


def _get_control_symbol(number: int) -> str:
    return "␡" if number == 0x7F else chr(0x2400 + number) if number < 0x20 else "�"
