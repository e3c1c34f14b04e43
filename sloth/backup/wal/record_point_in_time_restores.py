"""Records in the state that a database was restored to an earlier time, so that a later recovery skips the discarded writes.

The WAL archive still contains those writes, and the nodes store the restored database only a minute or so later.
"""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import asdict, dataclass, replace

from sloth.backup.integrity import StoredVolumeBackup
from sloth.model.saved_cluster_state import Record

_KEY = "rewinds"


@dataclass(frozen=True)
class Rewind:
    """The backup and recovery target to which a database was restored."""

    backup: str
    target: str  # Unix seconds up to which the WAL was replayed; "inf" for all of it, and "" for none
    newest: str  # the newest backup when the restore began
    finished: int = 0  # Unix seconds at which the data was in place

    def has_undone(self, stored: StoredVolumeBackup) -> bool:
        """Return whether a backup has data from before the restore. Such a backup may also have been created during the restore.

        A WAL archive is named after its first backup, and a restored database begins a new archive. A wrong clock therefore
        cannot make the restored database's backups count as undone.
        """
        is_in_old_archive = "" < stored.copy.log.partition(".")[0] <= self.newest
        return stored.manifest.name <= self.newest or (is_in_old_archive and stored.copy.taken <= self.finished)


def read_rewinds(record: Record) -> dict[str, Rewind]:
    """Return the recorded rewind of each PVC."""
    return {claim: Rewind(**values) for claim, values in record.backup.get(_KEY, {}).items()}


def with_rewinds(record: Record, changes: Mapping[str, Rewind | None]) -> Record:
    """Replace the entries of these PVCs. None deletes an entry."""
    entries = {claim: asdict(rewind) for claim, rewind in {**read_rewinds(record), **changes}.items() if rewind}
    others = {name: value for name, value in record.backup.items() if name != _KEY}
    return replace(record, backup={**others, _KEY: entries} if entries else others)
