"""Formats deprecation warnings. A deprecated name works for two more minor releases, with a warning that names its successor."""

from __future__ import annotations

GRACE = 2  # minor releases


def minor(version: str) -> tuple[int, int]:
    first, second = version.split(".")[:2]
    return int(first), int(second)


def removal(since: str) -> str:
    """Return the release that removes a name that was deprecated in release `since`."""
    major, number = minor(since)
    return f"{major}.{number + GRACE}"


def notice(old: str, new: str, *, since: str) -> str:
    return f"`{old}` is deprecated since sloth {since} and will be removed in {removal(since)}: use `{new}`"
