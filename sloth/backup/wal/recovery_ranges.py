"""Finds the times to which a database can be restored."""

from __future__ import annotations

from collections.abc import Collection, Sequence
from dataclasses import dataclass, replace

from sloth.backup.integrity import StoredVolumeBackup
from sloth.backup.location import BackupLocation
from sloth.backup.state_entries import Keys
from sloth.backup.wal.recovery_target import format_recovery_target, read_signed_chain


@dataclass(frozen=True)
class TimeRange:
    """A period in which every time is recoverable, in Unix seconds. A backup without WAL is a period of length 0."""

    start: int
    end: int
    backup: str  # with which the period begins
    archive: str  # "" for a backup without WAL

    def format_restore_option(self, seconds: int) -> str:
        """Return the option of `volumes restore` for a time in this period."""
        return f"--at {format_recovery_target(seconds)}" if self.archive else f"--backup {self.backup}"


def find_recoverable_ranges(
    location: BackupLocation, copies: Sequence[StoredVolumeBackup], ring: Sequence[Keys], damaged: Collection[str] = ()
) -> list[TimeRange]:
    """Return the periods that the backups of one database cover, oldest first. Raises StateError."""
    ranges: list[TimeRange] = []
    for stored in sorted(copies, key=lambda stored: stored.copy.log_since or stored.copy.taken):
        copy = stored.copy
        start = copy.log_since or copy.taken
        last = ranges[-1] if ranges else None
        if last and start <= last.end and copy.log in (last.archive, ""):
            continue
        end = read_signed_chain(location, stored, ring, damaged).until if copy.log else start
        if last and last.archive and start <= last.end:
            ranges[-1] = replace(last, end=end, archive=copy.log)  # a restore uses the newer base backup from its start on
        else:
            ranges.append(TimeRange(start, end, stored.manifest.name, copy.log))
    return ranges


def list_nearest_recovery_times(ranges: Sequence[TimeRange], target: float) -> list[tuple[str, int, str]]:
    """Return the nearest recoverable time on each side of the target: `earlier` or `later`, the time, and its option."""
    earlier = [("earlier", each.end, each.format_restore_option(each.end)) for each in ranges if each.end <= target]
    later = [("later", each.start, each.format_restore_option(each.start)) for each in ranges if each.start > target]
    return [*earlier[-1:], *later[:1]]
