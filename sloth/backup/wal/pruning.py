"""Decides what `prune` keeps for point-in-time recovery, and deletes the other WAL batches."""

from __future__ import annotations

from collections.abc import Collection, Mapping, Sequence
from concurrent.futures import ThreadPoolExecutor

from sloth.backup.integrity import Row, StoredVolumeBackup, list_intact_volume_backups
from sloth.backup.location import BackupLocation
from sloth.backup.read_key_certificate import compute_fingerprint
from sloth.backup.retention import DAY, HOUR, WEEK
from sloth.backup.state_entries import get_keyring
from sloth.backup.wal.read_archive_batches import Batch, list_archives, list_batches, read_chain
from sloth.model.local_volume_types import VolumeCopy
from sloth.model.saved_cluster_state import Record

RECOVERY_WINDOW = 7 * DAY  # an older backup restores only the time at which it was taken
_DELETERS = 8


def find_range_starts(location: BackupLocation, rows: Sequence[Row]) -> set[str]:
    """Return the files of the base backups that the WAL of no earlier base backup reaches. Raises StateError."""
    starts: set[str] = set()
    reached: dict[str, str] = {}  # the last segment of each archive's latest range
    for base in sorted(
        (stored.copy for stored in list_intact_volume_backups(rows) if stored.copy.log), key=lambda base: base.log_after
    ):
        if base.log_after > reached.get(base.log, ""):
            starts.add(base.file)
            reached[base.log] = read_chain(location, base, None).last
    return starts


def select_wal_bases(
    history: Sequence[StoredVolumeBackup],
    kept: Collection[str],
    policy: Mapping[str, int],
    now: float,
    range_starts: Collection[str] = (),
) -> set[str]:
    """Return the backups that must be kept so that a volume's recoverable period has no gap. `history` is newest first.

    The protected period reaches back as far as the policy or the oldest kept backup does, and at most a week. It needs the
    last base backup before its start, and the first base backup of each WAL archive that has begun since.
    It also needs each base backup that follows a gap in an archive. `range_starts` has their files.
    """
    reach = max(policy.get(kind, 0) * seconds for kind, seconds in (("hourly", HOUR), ("daily", DAY), ("weekly", WEEK)))
    start = min([now - reach, *(stored.copy.taken for stored in history if stored.manifest.name in kept)])
    limit = now - RECOVERY_WINDOW
    start = max(start, limit)
    bases: dict[str, str] = {}
    after_gaps: set[str] = set()
    for stored in history:
        if stored.copy.file in range_starts:
            after_gaps.add(stored.manifest.name)
        if stored.copy.log:
            bases[stored.copy.log] = stored.manifest.name
        if stored.copy.taken <= start and (start > limit or stored.copy.log_since <= limit):
            break
    return {*bases.values(), *after_gaps}


def prune_wal(location: BackupLocation, record: Record, kept: Sequence[Row], now: float) -> None:
    """Delete the batches that the kept backups do not need. Raises StateError."""
    if any(row.contents is None and not row.lacks_key for row in kept):  # an unreadable backup may need any archive
        return
    bases = [stored.copy for row in kept for stored in row.copies if stored.copy.log and not stored.problem]
    for name in list_archives(location, record.cluster, [compute_fingerprint(keys.certificate) for keys in get_keyring(record)]):
        own = [base for base in bases if base.log == name]
        unneeded = _select_unneeded_batches(list(list_batches(location, name)), own, now - RECOVERY_WINDOW)
        with ThreadPoolExecutor(_DELETERS) as pool:
            list(pool.map(location.delete, [batch.file for batch in unneeded]))


def _select_unneeded_batches(batches: Sequence[Batch], bases: Sequence[VolumeCopy], limit: float) -> list[Batch]:
    if not bases:  # the archive's first backup may still be running
        return [batch for batch in batches if batch.until < limit]
    earlier = [base.log_after for base in bases if base.log_since <= limit]
    start = max(earlier) if earlier else min(base.log_after for base in bases)
    return [batch for batch in batches if batch.last <= start]
