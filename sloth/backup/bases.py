"""Rules for the full backups on which differential backups depend. See docs/decisions/0101-differential-copies.md."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Collection, Iterable, Mapping, Sequence
from graphlib import CycleError, TopologicalSorter

from sloth.backup.names import DAMAGED, backup_of_volume, manifests_in, may_share_bases, taken_at
from sloth.backup.retention import DAY, WEEK
from sloth.backup.state import Row

_LIFETIME = WEEK + DAY  # of a base for new differences: its week, and a day for a backup that began at the end of it
_OPEN = 2  # bases of a volume: a backup under way may have chosen one that another backup has replaced since


def list_usable(files: Mapping[str, int], cluster: str, now: float) -> str:
    """Return a line `FILE SIZE` for each volume backup on which a new differential backup may be based."""
    recent = {name for name in manifests_in(files, cluster) if now - taken_at(name) < _LIFETIME and name + DAMAGED not in files}
    return "".join(f"{file} {size}\n" for file, size in sorted(files.items()) if backup_of_volume(file) in recent)


def find_open_bases(rows: Sequence[Row], now: float) -> set[str]:
    """Find the full backups on which the next backups may be based. Nodes cannot see that a full backup was deleted.

    `rows` are newest first.
    """
    newest = defaultdict(list)
    for row in rows:
        for stored in row.copies:
            if stored.copy.is_base and not row.superseded and now - row.taken < _LIFETIME:
                newest[stored.copy.volume].append(row.name)
    return {name for names in newest.values() for name in names[:_OPEN]}


def find_needed(rows: Sequence[Row], staying: Iterable[str]) -> set[str]:
    """Find the backups that hold the full backups on which the backups in `staying` depend, directly or indirectly."""
    by_name = {row.name: row for row in rows}
    with_bases = [row.name for row in rows if any(stored.copy.is_base for stored in row.copies)]
    needed: set[str] = set()
    due = list(staying)
    while due:
        row = by_name[due.pop()]
        owners = row.base_backups
        if row.problem and not row.contents and not row.lacks_key:  # its manifest may become readable again
            owners = {name for name in with_bases if may_share_bases(name, row.name)}
        due += [name for name in owners - needed if name in by_name]
        needed |= owners
    return needed


def sort_for_deletion(rows: Sequence[Row], going: Collection[str]) -> list[str]:
    """Sort each differential backup before its full backup, so that an interrupted run leaves none without its full backup."""
    users: dict[str, set[str]] = {name: set() for name in sorted(going)}
    for row in rows:
        if row.name in users:
            for owner in row.base_backups & users.keys():
                users[owner].add(row.name)
    try:
        return list(TopologicalSorter(users).static_order())
    except CycleError:  # only forged manifests name each other
        return sorted(going, reverse=True)
