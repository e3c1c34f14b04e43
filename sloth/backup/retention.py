"""Selects the backups to keep: the last ones, and the newest of each hour, day and week. Pure functions."""

from __future__ import annotations

from collections.abc import Callable, Iterable, Mapping
from dataclasses import asdict

from sloth.model.spec import KeepSpec

HOUR, DAY, WEEK = 3600, 86400, 604800  # seconds
_MONDAY = 4 * DAY  # the Unix epoch was a Thursday; weeks begin on Monday, as in ISO 8601


def select_backups_to_keep(taken: Mapping[str, int], verified: Iterable[str], policy: Mapping[str, int]) -> set[str]:
    """Return the names of the backups to keep.

    `taken` maps names to Unix seconds, and `policy` has counts for `last`, `hourly`, `daily` and `weekly`.

    Always includes the newest backup and the newest verified one. With an empty `policy`, all are kept.
    """
    if not any(policy.values()):
        return set(taken)
    newest = sorted(taken, key=lambda name: (taken[name], name), reverse=True)
    kept = set(newest[: max(1, policy.get("last", 0))])
    known = set(verified)
    kept.update([name for name in newest if name in known][:1])
    for kind, period in _PERIODS.items():
        kept |= _select_newest_per_period(newest, lambda name, period=period: period(taken[name]), policy.get(kind, 0))  # type: ignore[misc]
    return kept


def compute_week_number(seconds: int) -> int:
    """Return the week number of a Unix time, as `backup.sh` computes it for full backups."""
    return (seconds - _MONDAY) // WEEK


def build_retention_policy(wanted: KeepSpec) -> dict[str, int]:
    return asdict(wanted)


def find_misordered_backups(taken: Mapping[str, int], revision: Mapping[str, int]) -> set[str]:
    """Return the backups that have a later etcd revision than a newer backup.

    Either a node's clock was wrong, or the newer backup is from a recreated cluster. In both cases, the time of a returned backup
    is no reason to delete that backup.
    """
    found, lowest = set(), max(revision.values(), default=0)
    for name in sorted(taken, key=lambda name: (taken[name], name), reverse=True):
        if revision[name] > lowest:
            found.add(name)
        lowest = min(lowest, revision[name])
    return found


def _select_newest_per_period(newest: list[str], period: Callable[[str], int], count: int) -> set[str]:
    first: dict[int, str] = {}
    for name in newest:
        first.setdefault(period(name), name)
    return {first[number] for number in sorted(first, reverse=True)[:count]}


_PERIODS: Mapping[str, Callable[[int], int]] = {
    "hourly": lambda seconds: seconds // HOUR,
    "daily": lambda seconds: seconds // DAY,
    "weekly": compute_week_number,
}
