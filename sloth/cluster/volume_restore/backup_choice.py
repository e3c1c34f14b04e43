"""Chooses the volume backup, and for a database the WAL, from which a PVC is restored."""

from __future__ import annotations

import time
from collections.abc import Callable, Generator, Mapping, Sequence
from contextlib import suppress
from dataclasses import dataclass, field, replace
from typing import TYPE_CHECKING, Any, TypeVar

from sloth.backup.catalogue import find_backup, read_trusted_manifest, search_catalogue, sort_newest_first
from sloth.backup.choose_most_current_backup import require_unambiguous
from sloth.backup.integrity import Row, StoredVolumeBackup, describe_larger_older_backup, list_intact_volume_backups
from sloth.backup.location import BackupLocation
from sloth.backup.manifest import Manifest
from sloth.backup.names import list_backups_with_manifest, parse_backup_time, parse_cluster_name
from sloth.backup.query_node_volumes import OpenedVolumeBackup
from sloth.backup.read_only_needed_backups import BackupSearch
from sloth.backup.state_entries import Keys, find_future_dated, get_keyring, require_private_key
from sloth.backup.wal.describe_batches_to_node import DamagedBatch, OpenedWal
from sloth.backup.wal.read_archive_batches import has_archive
from sloth.backup.wal.record_point_in_time_restores import Rewind, read_rewinds
from sloth.backup.wal.recovery_ranges import find_recoverable_ranges, list_nearest_recovery_times
from sloth.backup.wal.recovery_target import LATEST, LIST_RANGES, Replay, has_replaced_key, plan_replay
from sloth.cluster.volume_restore.request_and_result_types import Action, ClaimResult
from sloth.errors import KubernetesError, SlothError, UsageError
from sloth.model.local_volume_types import CONTINUES, FILLED_FROM, UNDONE, Volume, stand_in_for
from sloth.model.phase_and_request_types import PhaseRequest
from sloth.model.saved_cluster_state import Record
from sloth.model.secret import Secret
from sloth.model.text_formatting import format_timestamp
from sloth.model.volume_data_location import BackupCopy, describe_recreated_claim
from sloth.runtime.open_backup_files import open_volume_backup
from sloth.runtime.refuse_forged_backups import require_trusted_backup

if TYPE_CHECKING:
    from sloth.runtime.run_context import RunContext

T = TypeVar("T")


@dataclass(frozen=True)
class BackupChoice:
    """The chosen volume backup, with notes for the user about that backup and about newer backups that were skipped."""

    stored: StoredVolumeBackup
    notes: tuple[str, ...] = ()
    replay: Replay | None = None  # the WAL to replay on top of the backup, for a database
    is_database: bool = False
    rewind: Rewind | None = None  # set if a database is restored to an earlier point than its newest writes

    @property
    def taken(self) -> int:
        """Return the point in time that the data is restored to, in Unix seconds."""
        return int(self.replay.target) if self.replay else self.stored.copy.taken

    def describe(self, claim: str, action: Action, volume: Volume, notes: Sequence[str] = ()) -> ClaimResult:
        """Return the result for a volume that is restored from this choice."""
        return ClaimResult(
            claim=claim,
            action=action,
            backup=self.stored.manifest.name,
            taken=self.taken,
            size=self.stored.copy.total_size + (self.replay.size if self.replay else 0),
            volume=volume.name,
            capacity=volume.size,
            notes=(*self.notes, *notes),
            is_database=self.is_database,
            has_wal=self.replay is not None,
            wal_since=self.stored.copy.log_since,
            wal_problem=self.replay.problem if self.replay else "",
            rewind=self.rewind,
        )


@dataclass(frozen=True)
class Copies:
    """The backups in one backup location that PVCs can be restored from, newest first, and the keys that decrypt them."""

    place: BackupLocation
    rows: Sequence[Row]
    keys: Sequence[Keys]
    named: str = ""  # the backup that the user chose
    follows_logs: bool = False  # whether databases replay their WAL up to the newest write by default
    moment: float | None = None  # the value of `--at`, which overrides `follows_logs`
    rewinds: Mapping[str, Rewind] = field(default_factory=dict)  # for each database's PVC, its last restore to an earlier point
    search: BackupSearch | None = None  # finds further backups on demand, if `rows` does not contain all of them

    def over_present_data(self) -> Copies:
        """Return these backups with WAL replay off by default, for a restore that overwrites existing data.

        A user who overwrites existing data wants to undo writes, and replaying the WAL would repeat those writes.
        """
        return replace(self, follows_logs=False)

    def find_manifest(self, backup: str) -> Manifest | None:
        rows = self.search.rows if self.search else self.rows
        return next((row.contents for row in rows if row.name == backup), None)

    def until(self, backup: str) -> Copies:
        """Limit the choice to the given backup and older backups.

        Newer data may not match the Kubernetes objects in the given backup, or may contain the changes that the user wants to
        undo.
        """
        chosen = next(row for row in self.rows if row.name == backup)
        return replace(self, rows=[chosen, *(row for row in self.rows if row.taken < chosen.taken)], named=backup)

    def list_good(self) -> list[BackupCopy]:
        """List the volume backups that can be restored."""
        return [BackupCopy(stored.manifest.name, stored.copy) for row in self.rows for stored in self._list_usable(row)]

    def choose(self, volume: Volume, unreadable: Sequence[tuple[str, str]] = ()) -> BackupChoice:
        """Choose the backup and the WAL from which to restore a volume. Raises SlothError.

        `unreadable` lists the backup files that this run has failed to read, each with its error message.
        """
        if self.moment is not None:
            # An explicit `--at` also reaches writes that an earlier restore has undone.
            choice = self._choose_for_target(replace(volume, undone=""), unreadable, self.moment)
            is_newest = self.moment == LATEST and not self.named
        else:
            choice = self._choose_newest_backup(volume, unreadable)
            if not (choice.stored.copy.log or has_archive(self.place, choice.stored.copy.volume)):
                return choice
            choice, is_newest = self._choose_by_default(choice, volume, unreadable)
        backup, replay = choice.stored.manifest.name, choice.replay
        target = str(replay.target if replay.stops_early else LATEST) if replay else ""
        rewind = None if is_newest else Rewind(backup, target, self._name_newest_backup(backup))
        return replace(choice, is_database=True, rewind=rewind)

    def _choose_by_default(
        self, newest: BackupChoice, volume: Volume, unreadable: Sequence[tuple[str, str]]
    ) -> tuple[BackupChoice, bool]:
        """Choose a database's backup and WAL when `--at` is not given. Also return whether the choice has the newest writes."""
        copy, rewind = newest.stored.copy, self.rewinds.get(volume.id)
        command = f"sloth volumes restore {copy.id} --at latest"
        if self.follows_logs and rewind and rewind.has_undone(newest.stored):
            rows = [row for row in self._read_all_backups() if row.name <= rewind.backup]
            earlier, volume = replace(self, rows=rows, named=rewind.backup, search=None), replace(volume, undone="")
            if rewind.target:
                choice = earlier._choose_for_target(volume, unreadable, float(rewind.target))
            else:
                choice = earlier._choose_newest_backup(volume, unreadable)
            note = f"{copy.title} comes back as its last restore left it; to get the writes that were undone: {command}"
            return replace(choice, notes=(*choice.notes, note)), False
        if self.follows_logs:
            with suppress(UsageError):
                latest = self._choose_latest(volume, unreadable)
                if not (latest.replay and has_replaced_key(latest.stored, self.keys)):
                    return latest, True
        notes = [f"the WAL archive of {copy.title} may have later writes: {command}, or --at TIME"] if copy.log else []
        return replace(newest, notes=(*newest.notes, *notes)), self.follows_logs

    def _choose_for_target(self, volume: Volume, unreadable: Sequence[tuple[str, str]], target: float) -> BackupChoice:
        """Choose the backup and WAL that reach a recovery target. If none do, the error names the nearest recoverable times."""
        try:
            return (
                self._choose_latest(volume, unreadable)
                if target == LATEST
                else self._choose_base_and_wal(volume, unreadable, target)
            )
        except UsageError as error:
            failed = dict(unreadable)
            usable = [
                stored
                for row in self._read_all_backups()
                for stored in self._list_usable(row)
                if stored.copy.is_backup_of(volume)
            ]
            usable = [stored for stored in usable if failed.keys().isdisjoint(_list_backup_files(stored))]
            nearest = list_nearest_recovery_times(find_recoverable_ranges(self.place, usable, self.keys, failed), target)
            lines = [f"nearest {side} time: {format_timestamp(seconds)}, with {option}" for side, seconds, option in nearest]
            error.detail = "\n".join(filter(None, [error.detail, *lines]))
            if nearest and error.hint == LIST_RANGES:
                error.hint = f"sloth volumes restore {volume.id} {nearest[0][2]} --dry-run"
            raise

    def _choose_latest(self, volume: Volume, unreadable: Sequence[tuple[str, str]]) -> BackupChoice:
        """Choose the most recent data, which is either a base backup with all its WAL, or a newer backup without WAL.

        A backup has no WAL if the database server was down, or if a backup hook made the backup.
        """
        replayed = self._choose_base_and_wal(volume, unreadable, LATEST)
        newest = self._choose_newest_backup(volume, unreadable)
        if replayed.taken >= newest.taken:
            return replayed
        end = format_timestamp(replayed.taken)
        note = f"the WAL archive of {volume.title} ends at {end}, so the newer backup is used without WAL"
        return replace(newest, notes=(*newest.notes, note))

    def _choose_base_and_wal(self, volume: Volume, unreadable: Sequence[tuple[str, str]], target: float) -> BackupChoice:
        """Choose the newest full backup before the recovery target, and the WAL that follows that backup."""
        choice = self._choose_newest_backup(volume, unreadable, target)
        replay = plan_replay(self.place, choice.stored, self.keys, target, dict(unreadable))
        return replace(choice, notes=(*choice.notes, *replay.notes), replay=replay)

    def _read_all_backups(self) -> Sequence[Row]:
        return sort_newest_first(self.search.read_all()) if self.search else self.rows

    def _choose_newest_backup(
        self, volume: Volume, unreadable: Sequence[tuple[str, str]], moment: float | None = None
    ) -> BackupChoice:
        """Return the newest good volume backup. With a `moment`, only base backups whose WAL begins by then count."""
        if self.search:
            if found := self.search.find_volume_backup(volume, dict(unreadable), moment):
                self.search.read_older_alternatives(found, volume)
            rows = sort_newest_first(self.search.rows if found else self.search.read_all())
            return replace(self, rows=rows, search=None)._choose_newest_backup(volume, unreadable, moment)
        damage: list[str] = []
        for row in sorted(self.rows, key=lambda row: row.name != self.named and volume.has_undone(row.name)):
            unread = row.find_unread_volume_file(volume)
            if unread and (row.name == self.named or not row.superseded):
                raise unread.as_error()
            for stored in row.copies:
                if not stored.copy.is_backup_of(volume) or (moment is not None and not 0 < stored.copy.log_since <= moment):
                    continue
                problem = stored.problem or next((why for file, why in unreadable if file in _list_backup_files(stored)), "")
                if problem:
                    damage.append(f"{row.name} is damaged: {problem}")
                elif stored in self._list_usable(row):
                    self._require_key(stored)  # fail as early as the plan if the key is missing
                    flaws = [f"{row.name} is {row.state}: {'; '.join(row.reasons)}"] if row.reasons else []
                    return BackupChoice(stored, (*damage, *flaws, *stored.notes, *self._describe_alternatives(stored, volume)))
        if moment is not None and not damage:
            when = "" if moment == LATEST else f" that begins by {format_timestamp(moment)}"
            raise UsageError("volumes/no-copy", f"no backup of {volume.title} has a WAL archive{when}", hint=LIST_RANGES)
        raise self._explain_missing_backup(volume, damage)

    def annotate(self, choice: BackupChoice, volume: Volume) -> dict[str, str]:
        """Return the annotations that record on a PersistentVolume the backup from which the volume was restored.

        Raises StateError.
        """
        backup, source = choice.stored.manifest.name, choice.stored.copy.volume
        notes = {FILLED_FROM: backup} | ({CONTINUES: source} if source != volume.name else {})
        if self.named or (choice.replay and choice.replay.stops_early):
            notes[UNDONE] = f"{backup}..{self._name_newest_backup(backup)}"
        return notes

    def _name_newest_backup(self, backup: str) -> str:
        """Return the name of the same cluster's newest backup, ignoring backups that a wrong clock dated in the future."""
        taken = {
            name: parse_backup_time(name) for name in list_backups_with_manifest(self.place.names(), parse_cluster_name(backup))
        }
        return max(taken.keys() - find_future_dated(taken, time.time()), default=backup)

    def use(
        self,
        context: RunContext,
        volume: Volume,
        work: Callable[[BackupChoice, OpenedVolumeBackup], Generator[PhaseRequest, Any, T]],
    ) -> Generator[PhaseRequest, Any, T]:
        """Run `work` with the newest intact backup of the volume, trying the next backup if one is damaged. Raises SlothError.

        Retrying is safe, because `put_back` detects damage before it changes anything.
        """
        unreadable: list[tuple[str, str]] = []
        while True:
            choice = self.choose(volume, unreadable)
            stored = choice.stored
            key = self._require_key(stored)
            try:
                log = OpenedWal(self.place, choice.replay, key) if choice.replay else None
                return (yield from work(choice, replace(open_volume_backup(context, self.place, stored.copy, key), log=log)))
            except DamagedBatch as error:
                unreadable.append((error.file, error.summary))
            except KubernetesError as error:
                if error.code != "backup/damaged":  # an unreachable backup location or a full disk is no reason to use older data
                    raise
                # Blame the damaged file itself, so that a bad full backup is not downloaded again for each differential backup.
                failed = next((file for file in _list_backup_files(stored) if file in self.place.seen.damaged), stored.copy.file)
                unreadable.append((failed, error.summary))

    def _require_key(self, stored: StoredVolumeBackup) -> Secret:
        return require_private_key(self.keys, stored.manifest.sealed_for, f"open {stored.manifest.name}")

    def _describe_alternatives(self, chosen: StoredVolumeBackup, volume: Volume) -> list[str]:
        """Return notes about other backups of the volume that the user may prefer to the chosen backup.

        A backup is not suggested if the data loss that the backup would undo has already been repaired, or accepted by the user.
        """
        rows = [row for row in self.rows if row.name > volume.loss_accepted]
        lines = describe_larger_older_backup(chosen, rows, of_former=not volume.continues)
        if chosen.copy.volume != volume.name and (volume.nodes or volume.created) and not volume.continues:
            lines.insert(0, describe_recreated_claim(volume, chosen.manifest.name))
        for stored in list_intact_volume_backups(row for row in self.rows if row.taken > chosen.manifest.taken):
            if stored.copy.is_backup_of(volume) and volume.has_undone(stored.manifest.name):
                return [f"{stored.manifest.name} is passed over: {volume.title} was restored to older data since", *lines]
        return lines

    def _list_usable(self, row: Row) -> list[StoredVolumeBackup]:
        return (
            [stored for stored in row.copies if not stored.problem]
            if row.name == self.named
            else list_intact_volume_backups([row])
        )

    def _explain_missing_backup(self, volume: Volume, damage: Sequence[str]) -> SlothError:
        if damage:
            return KubernetesError("backup/damaged", damage[0], detail="\n".join(damage[1:]), hint="sloth backup list")
        where = "any backup"
        if self.named:
            where = self.named if len(self.rows) == 1 else f"{self.named} or an older backup"
        return UsageError("volumes/no-copy", f"{volume.title} is not in {where}", hint="sloth backup list")


def _list_backup_files(stored: StoredVolumeBackup) -> list[str]:
    return [part.file for part in stored.copy.parts]


def search_volume_backups(location: BackupLocation, record: Record, names: Sequence[str]) -> Copies:
    """Read only the backups that are needed to restore the named PVCs or volumes, instead of all backups."""
    search = search_catalogue(location, record.cluster, record)
    for name in names:
        search.find_volume_backup(stand_in_for(name))
    require_unambiguous(search.rows, search.lineages, location)
    return Copies(
        location,
        sort_newest_first(search.rows),
        get_keyring(record),
        follows_logs=True,
        rewinds=read_rewinds(record),
        search=search,
    )


def read_volume_backups(context: RunContext, until: str = "") -> Copies:
    """Read the cluster's backups, newest first. Backups that a wrong clock dated in the future come last. Raises SlothError."""
    from sloth.runtime.open_backup_location import open_location  # most runs of `up` read no backup

    spec = context.loaded.spec
    copies = read_volume_backups_at(open_location(context.options, context.loaded), spec.name, context, until)
    return copies.until(until) if until else replace(copies, follows_logs=True)


def read_volume_backups_at(location: BackupLocation, cluster: str, context: RunContext, chosen: str) -> Copies:
    """Read all backups of the given cluster from the given backup location.

    Fails if the newest backup cannot be determined, unless `chosen` names a backup.
    """
    record = context.record
    search = search_catalogue(location, cluster, record, named=chosen, follows=True)
    rows = search.read_all()
    if not chosen:
        require_unambiguous(rows, search.lineages, location)
    return Copies(location, sort_newest_first(rows), get_keyring(record), rewinds=read_rewinds(record))


def read_one_backup(context: RunContext, backup: str, *, allowed: bool) -> Copies:
    """Read the volume backups that the named backup contains. Raises SlothError.

    A backup that was signed with a replaced key may be forged, and is accepted with `allowed`.
    """
    from sloth.runtime.open_backup_location import open_location  # most runs of `up` read no backup

    spec = context.loaded.spec
    location = open_location(context.options, context.loaded)
    row = find_backup(location, spec.name, context.record, backup)
    if row.contents is None and row.unread:
        raise row.unread.as_error("")
    if row.contents is None:
        read_trusted_manifest(location, backup, get_keyring(context.record))  # raises what is wrong with it
    else:
        require_trusted_backup(context.options, location, context.record, row.contents, allowed=allowed)
    return Copies(location, [row], get_keyring(context.record), backup)
