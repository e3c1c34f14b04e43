"""Formats deprecation warnings. A deprecated name works for two more minor releases, with a warning that names its successor."""

from __future__ import annotations

GRACE_MINOR_RELEASES = 2  # minor releases


def parse_major_minor(version: str) -> tuple[int, int]:
    first, second = version.split(".")[:2]
    return int(first), int(second)


def get_removal_version(since: str) -> str:
    """Return the release that removes a name that was deprecated in release `since`."""
    major, number = parse_major_minor(since)
    return f"{major}.{number + GRACE_MINOR_RELEASES}"


def format_deprecation_notice(old: str, new: str, *, since: str) -> str:
    return f"`{old}` is deprecated since sloth {since} and will be removed in {get_removal_version(since)}: use `{new}`"
