"""Rules for the full backups on which differential backups depend. See docs/decisions/0101-differential-copies.md."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Collection, Iterable, Mapping, Sequence
from graphlib import CycleError, TopologicalSorter

from sloth.backup.integrity import Row
from sloth.backup.names import DAMAGED, list_backups_with_manifest, may_share_full_backups, parse_backup_time, parse_owning_backup
from sloth.backup.retention import DAY, WEEK

_FULL_BACKUP_LIFETIME = WEEK + DAY  # of a base for new differences: its week, and a day for a backup that began at the end of it
_MAX_ACTIVE_FULL_BACKUPS = 2  # bases of a volume: a backup under way may have chosen one that another backup has replaced since


def render_usable_full_backups(files: Mapping[str, int], cluster: str, now: float) -> str:
    """Return a line `FILE SIZE` for each volume backup on which a new differential backup may be based."""
    recent = {
        name
        for name in list_backups_with_manifest(files, cluster)
        if now - parse_backup_time(name) < _FULL_BACKUP_LIFETIME and name + DAMAGED not in files
    }
    return "".join(f"{file} {size}\n" for file, size in sorted(files.items()) if parse_owning_backup(file) in recent)


def find_active_full_backups(rows: Sequence[Row], now: float) -> set[str]:
    """Find the full backups on which the next backups may be based. Nodes cannot see that a full backup was deleted.

    `rows` are newest first.
    """
    newest = defaultdict(list)
    for row in rows:
        for stored in row.copies:
            if stored.copy.is_base and not row.superseded and now - row.taken < _FULL_BACKUP_LIFETIME:
                newest[stored.copy.volume].append(row.name)
    return {name for names in newest.values() for name in names[:_MAX_ACTIVE_FULL_BACKUPS]}


def find_required_full_backups(rows: Sequence[Row], staying: Iterable[str]) -> set[str]:
    """Find the backups that hold the full backups on which the backups in `staying` depend, directly or indirectly."""
    by_name = {row.name: row for row in rows}
    with_bases = [row.name for row in rows if any(stored.copy.is_base for stored in row.copies)]
    needed: set[str] = set()
    due = list(staying)
    while due:
        row = by_name[due.pop()]
        owners = row.base_backups
        if row.problem and not row.contents and not row.lacks_key:  # its manifest may become readable again
            owners = {name for name in with_bases if may_share_full_backups(name, row.name)}
        due += [name for name in owners - needed if name in by_name]
        needed |= owners
    return needed


def sort_for_deletion(rows: Sequence[Row], going: Collection[str]) -> list[str]:
    """Sort each differential backup before its full backup.

    An interrupted deletion then leaves no differential backup without its full backup.
    """
    users: dict[str, set[str]] = {name: set() for name in sorted(going)}
    for row in rows:
        if row.name in users:
            for owner in row.base_backups & users.keys():
                users[owner].add(row.name)
    try:
        return list(TopologicalSorter(users).static_order())
    except CycleError:  # only forged manifests name each other
        return sorted(going, reverse=True)
