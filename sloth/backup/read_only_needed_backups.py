"""Reads only the backups that can affect a command's result, and uses the file listing to select them."""

from __future__ import annotations

import time
from bisect import bisect_left
from collections import defaultdict
from collections.abc import Callable, Collection, Mapping, Sequence

from sloth.backup.integrity import Row, StoredVolumeBackup, inspect_backup, list_intact_volume_backups
from sloth.backup.location import BackupLocation
from sloth.backup.names import list_backups_with_manifest, may_share_full_backups, parse_backup_time, parse_owning_backup
from sloth.backup.state_entries import find_future_dated, get_discarded_backups, get_keyring, get_last_result
from sloth.backup.track_restore_lineage import Lineages
from sloth.model.local_volume_types import Volume, VolumeCopy
from sloth.model.saved_cluster_state import Record

_READ_ALL_LIMIT = 24  # backups, which are all read
_MAX_CLOCK_SKEW = 600  # seconds; nodes whose clocks differ by more make no copies
_ALTERNATING = 3  # backups among which one of a former node shows, if that node and the cluster upload in turn


class BackupSearch:
    """Reads backups from one listing on demand. All methods raise StateError."""

    def __init__(self, place: BackupLocation, cluster: str, record: Record, files: Mapping[str, int], lineages: Lineages) -> None:
        self.names = list_backups_with_manifest(files, cluster)
        self.lineages = lineages
        self._place, self._files, self._record = place, files, lineages.update(record)
        self._ahead = find_future_dated({name: parse_backup_time(name) for name in self.names}, time.time())
        self._sizes: dict[str, list[int]] = defaultdict(list)  # of each backup's volumes
        for file, size in files.items():
            self._sizes[parse_owning_backup(file)].append(size)
        self._with_copies = [name for name in self.names if name in self._sizes and name not in self._ahead]
        self._rows: dict[str, Row] = {}
        self._probed: set[str] = set()

    @property
    def rows(self) -> list[Row]:
        """The backups that were read, newest first."""
        return [self._rows[name] for name in sorted(self._rows, reverse=True)]

    def begin(self, named: str) -> BackupSearch:
        """Read the newest backups, the `named` backup, and enough others to see whether all belong to one cluster."""
        for name in self.names if len(self.names) <= _READ_ALL_LIMIT else self._ahead:
            self._read(name)
        self._read_until_usable(self.names)
        restored = get_last_result(self._record, "restored")
        for start in {named, restored.name if restored else ""}.intersection(self.names):
            self._read_until_usable(self.names[self.names.index(start) :])
        for name in (*self.names[:_ALTERNATING], *self.names[-1:]):
            self._read(name, probes=False)
        if self._has_several_histories():
            self.read_all()
        return self

    def read_all(self) -> list[Row]:
        """Read all remaining manifests, and return all backups."""
        for name in self.names:
            self._read(name, probes=False)
        return self.rows

    def find_volume_backup(
        self, volume: Volume, failed: Collection[str] = (), moment: float | None = None
    ) -> StoredVolumeBackup | None:
        """Return the newest intact backup of `volume` that needs no file in `failed`.

        If `moment` (a recovery target) is given, the backup's WAL must begin by then.
        """
        for name in self._with_copies:
            if moment is not None and parse_backup_time(name) > moment + _MAX_CLOCK_SKEW:
                continue
            for stored in self._list_volume_backups(name, volume, probes=True):
                if moment is not None and not 0 < stored.copy.log_since <= moment:
                    continue
                if not volume.has_undone(name) and not any(part.file in failed for part in stored.copy.parts):
                    return stored
        return None

    def read_older_alternatives(self, chosen: StoredVolumeBackup, volume: Volume) -> None:
        """Read older backups that the user may prefer: backups with far more data, or with the PVC's previous volume."""
        older = [name for name in self._with_copies if name < chosen.manifest.name]
        self._read_larger_backups(chosen, older)
        if not volume.continues:
            sizes = {name: self._sizes[name] for name in older}
            read_until_previous_volume(
                chosen.copy.as_volume(), sizes, lambda *words: [each.copy for each in self._list_volume_backups(*words)]
            )

    def _read_until_usable(self, names: Sequence[str]) -> None:
        """Read backups, newest first, until some backup has a restorable snapshot and some backup lists all volumes."""
        discarded = {*self._ahead, *(get_discarded_backups(self._record) or ())}
        has_snapshot = has_volumes = False
        for name in names:
            if has_snapshot and name not in self._sizes:
                continue
            row = self._read(name)
            if not row.superseded and name not in discarded:
                has_snapshot = has_snapshot or row.manifest is not None
                has_volumes = has_volumes or row.lists_all_volumes
            if has_snapshot and has_volumes:
                return

    def _has_several_histories(self) -> bool:
        """Return whether anything suggests another key, a clone of the cluster, or a restore whose note is lost."""
        lineages, rows = self.lineages, self._rows.values()
        if lineages.unreadable or lineages.elsewhere or lineages.rivals or any(row.contents is None for row in rows):
            return True
        seen = {row.contents.lineage for row in rows if row.contents}
        return not seen <= lineages.named if lineages.known else len(seen) > 1

    def _read_larger_backups(self, chosen: StoredVolumeBackup, older: Sequence[str]) -> None:
        """Read `older` backups until one has far more data than `chosen`.

        A backup is skipped if its number of large files equals that of a backup whose large files belonged to other volumes.
        """
        copy = chosen.copy
        # Of a copy with four times the size, one file has at least half.
        limit = 2 * copy.total_size
        explained = {0, sum(size > limit for size in self._sizes[chosen.manifest.name])}
        for name in older:
            count = sum(size > limit for size in self._sizes[name])
            if count in explained and not copy.empty:
                continue
            found = self._list_volume_backups(name, copy.as_volume())
            if any(stored.copy.has_far_more_data_than(copy) for stored in found):
                for later in older:  # differences hide newer ones
                    if later > name and may_share_full_backups(later, name):
                        self._read(later, probes=False)
                return
            if all(stored.copy.size <= limit for stored in found):
                explained.add(count)

    def _list_volume_backups(self, name: str, volume: Volume, *, probes: bool = False) -> list[StoredVolumeBackup]:
        row = self._read(name, probes=False)
        if probes and any(stored.copy.is_backup_of(volume) for stored in row.copies):
            row = self._read(name)
        return [stored for stored in list_intact_volume_backups([row]) if stored.copy.is_backup_of(volume)]

    def _read(self, name: str, *, probes: bool = True) -> Row:
        if name not in (self._probed if probes else self._rows):
            self._rows[name] = inspect_backup(
                self._place, name, get_keyring(self._record), self._files, self.lineages, probes=probes
            )
            if probes:
                self._probed.add(name)
        return self._rows[name]


def read_until_previous_volume(
    volume: Volume, sizes: Mapping[str, Sequence[int]], read: Callable[[str, Volume], Sequence[VolumeCopy]]
) -> None:
    """Read older backups until one has the PVC's previous volume. `sizes` has each backup's volume file sizes, newest first."""
    names = list(sizes)

    def is_earlier(name: str) -> bool:
        return all(copy.volume != volume.name for copy in read(name, volume))

    if names and not is_earlier(names[0]):
        names = names[bisect_left(names, True, key=is_earlier) :] if is_earlier(names[-1]) else []
    # Backups may have been made without the claim; the one before them has more copies.
    count = 0
    for name in names:
        if len(sizes[name]) > count:
            copies = read(name, volume)
            if any(copy.volume != volume.name and not copy.empty for copy in copies):
                return
            count = 0 if copies else len(sizes[name])
