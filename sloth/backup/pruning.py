"""Decides which backups `prune` keeps, and verifies the essential kept backups before any other backup is deleted."""

from __future__ import annotations

from collections.abc import Callable, Collection, Mapping, Sequence
from dataclasses import dataclass, replace

from sloth.backup.choose_most_current_backup import choose_most_current_backup
from sloth.backup.decrypt_and_verify_stream import DamagedFileError, verify_chunks
from sloth.backup.full_backups import find_active_full_backups, find_required_full_backups
from sloth.backup.generate_keys_and_sign import compute_fingerprint
from sloth.backup.integrity import Row, StoredVolumeBackup, list_intact_volume_backups
from sloth.backup.location import BackupLocation
from sloth.backup.manifest import Manifest
from sloth.backup.names import ARCHIVE
from sloth.backup.retention import find_misordered_backups, select_backups_to_keep
from sloth.backup.state_entries import (
    find_future_dated,
    get_installed_schedule,
    get_keyring,
    get_unfinished_restore,
    require_private_key,
)
from sloth.backup.volume_selection import matches_any_pattern
from sloth.backup.wal.pruning import select_wal_bases
from sloth.model.cron_to_systemd_calendar import list_runs_before
from sloth.model.saved_cluster_state import Record


@dataclass(frozen=True)
class StoredFile:
    """A file of a backup, as its manifest describes it."""

    manifest: Manifest
    name: str
    sha256: str
    title: str


@dataclass(frozen=True, kw_only=True)
class PruningPlan:
    """The backups to keep and to delete.

    Superseded backups, unreadable backups and backups with a damaged snapshot are in no list, and are kept.
    """

    kept: Sequence[str]
    going: Sequence[str]
    misdated: Sequence[str]
    last_copies: Mapping[str, Sequence[str]]  # backup that stays only for them -> IDs of volumes
    relied_on: Sequence[StoredFile]  # what takes the place of the files that go
    bases: Sequence[str] = ()  # kept only for the differences of other backups, present or to come
    wal_bases: Sequence[str] = ()  # kept only so that point-in-time recovery has no gap
    spared: Sequence[str] = ()  # kept only by `keep_displaced_backups`
    awaiting_export: Sequence[str] = ()  # kept only by `keep_backups_of_old_keys`


def plan_pruning(
    rows: Sequence[Row],
    record: Record,
    policy: Mapping[str, int],
    now: float,
    forget: Sequence[str] = (),
    *,
    range_starts: Collection[str] = (),
) -> PruningPlan:
    """Apply the retention `policy` to `rows`, which are newest first.

    The last backups of volumes that match a pattern in `forget` may be deleted.
    """
    all_rows = rows
    rows = [row for row in rows if not row.superseded and not row.unread_files]
    usable = {row.name: row.taken for row in rows if not row.problem}
    misdated = find_future_dated(usable, now)
    dated = [row for row in rows if row.name in usable and row.name not in misdated]
    misdated |= _find_misordered(dated)

    # A rule of the bucket may let an earlier version expire any day, so it stays and takes the place of nothing.
    replaced = {row.name for row in dated if row.earlier_versions}
    dated = [row for row in dated if row.name not in replaced]

    # What is damaged is not deleted unseen, and what is not whole takes the place of nothing that is.
    sound = [row for row in dated if row.state != "damaged"]
    whole = [row for row in sound if row.state == "whole"]
    kept = misdated | replaced | {row.name for row in dated if row.state == "damaged"}
    kept |= select_backups_to_keep(_map_backup_times(sound), [row.name for row in sound if row.verified], policy)
    kept |= select_backups_to_keep(_map_backup_times(whole), [], policy)
    manifests = [row.manifest for row in rows if row.manifest]
    default = [choose_most_current_backup(manifests, record)] if manifests else []
    kept |= {manifest.name for manifest in default}
    if (restoring := get_unfinished_restore(record)) and restoring.name in usable:
        kept.add(restoring.name)

    histories = _group_backups_by_volume(dated, forget)
    is_current = _build_current_volume_test(dated)
    for history in histories:
        if is_current(history[0]):
            kept |= select_backups_to_keep({stored.manifest.name: stored.manifest.taken for stored in history}, [], policy)
    best = [stored for history in histories for stored in _choose_best_volume_backups(history)]
    last_copies = _find_last_volume_backups(best, kept)
    kept |= set(last_copies)
    wal_bases = {name for history in histories for name in select_wal_bases(history, kept, policy, now, range_starts)} - kept
    kept |= wal_bases

    going = set(usable) - kept
    bases = going & find_active_full_backups(all_rows, now)
    bases |= _find_required_backups(all_rows, going - bases)
    going -= bases
    return PruningPlan(
        kept=sorted(kept | bases),
        going=sorted(going),
        misdated=sorted(misdated),
        last_copies=last_copies,
        relied_on=_list_relied_on_files(rows, going, default, best),
        bases=sorted(bases),
        wal_bases=sorted(wal_bases),
    )


def keep_displaced_backups(
    plan: PruningPlan, rows: Sequence[Row], record: Record, policy: Mapping[str, int], now: float, *, forget: Sequence[str] = ()
) -> PruningPlan:
    """Also keep the backups that a flood of new backups may have displaced. This protects unattended runs.

    A node can sign any number of backups with any time, but can add neither manual backups nor runs of the schedule.
    """
    if not plan.going:
        return plan
    spared = set(plan_pruning([row for row in rows if row.is_manual], record, policy, now, forget).kept)
    spared |= _keep_scheduled_runs(rows, policy, get_installed_schedule(record)[0], now)
    spared &= set(plan.going)
    spared |= _find_required_backups(rows, set(plan.going) - spared)
    return replace(plan, kept=sorted({*plan.kept, *spared}), going=sorted(set(plan.going) - spared), spared=sorted(spared))


def keep_backups_of_old_keys(plan: PruningPlan, rows: Sequence[Row], record: Record) -> PruningPlan:
    """Also keep the backups that use earlier keys.

    Until the next export, they may be the only backups that can be decrypted without this machine.
    """
    earlier = {compute_fingerprint(keys.certificate) for keys in get_keyring(record)[1:]}
    spared = {row.name for row in rows if row.manifest and row.manifest.sealed_for in earlier} & set(plan.going)
    going = sorted(set(plan.going) - spared)
    return replace(plan, kept=sorted({*plan.kept, *spared}), going=going, awaiting_export=sorted(spared))


def _keep_scheduled_runs(rows: Sequence[Row], policy: Mapping[str, int], schedule: str, now: float) -> set[str]:
    """Apply the policy to the schedule's runs, and keep every backup that nodes stored between a kept run and the next run."""
    if not schedule:
        return set()
    rows = [row for row in rows if not row.superseded and row.state in ("whole", "partial")]
    run_of = {row.name: max(list_runs_before(schedule, min(row.taken, now), 1), default=0) for row in rows}
    spared: set[str] = set()
    for counted in (rows, [row for row in rows if row.state == "whole"]):
        runs = select_backups_to_keep({str(run_of[row.name]): run_of[row.name] for row in counted}, [], policy)
        spared.update(row.name for row in counted if str(run_of[row.name]) in runs and not row.is_manual)
    return spared


def check_file_for_damage(location: BackupLocation, file: StoredFile, record: Record) -> str:
    """Verify a backup file on this machine without storing it. Return the problem, or "". Raises StateError."""
    key = require_private_key(get_keyring(record), file.manifest.sealed_for, f"read {file.title}")
    try:
        verify_chunks(location.pieces(file.name), sha256=file.sha256, key=key, title=file.title)
    except DamagedFileError as damage:
        return damage.summary
    return ""


def _find_last_volume_backups(best: Sequence[StoredVolumeBackup], kept: Collection[str]) -> dict[str, list[str]]:
    """Map each backup that the policy does not keep to the volumes for which it holds the best volume backup."""
    last_copies: dict[str, list[str]] = {}
    for stored in best:
        if stored.manifest.name not in kept:
            last_copies.setdefault(stored.manifest.name, []).append(stored.copy.id)
    return last_copies


def _find_required_backups(rows: Sequence[Row], going: set[str]) -> set[str]:
    """Find the backups in `going` on which the remaining backups depend."""
    return going & find_required_full_backups(rows, (row.name for row in rows if row.name not in going))


def _find_misordered(rows: Sequence[Row]) -> set[str]:
    revisions = {row.name: row.manifest.revision for row in rows if row.manifest}
    return find_misordered_backups(_map_backup_times([row for row in rows if row.manifest]), revisions)


def _map_backup_times(rows: Sequence[Row]) -> dict[str, int]:
    return {row.name: row.taken for row in rows}


def _group_backups_by_volume(rows: Sequence[Row], forget: Sequence[str]) -> list[list[StoredVolumeBackup]]:
    """Group the intact volume backups by volume. A recreated PVC has another volume, with other data."""
    histories: dict[tuple[str, str], list[StoredVolumeBackup]] = {}
    for stored in list_intact_volume_backups(rows):
        histories.setdefault((stored.copy.id, stored.copy.volume), []).append(stored)
    return [history for names, history in histories.items() if not any(matches_any_pattern(name, forget) for name in names)]


def _build_current_volume_test(rows: Sequence[Row]) -> Callable[[StoredVolumeBackup], bool]:
    """Return a test of whether a volume is still backed up: by the newest backup that covers all volumes, or by a later one."""
    copied: set[tuple[str, str]] = set()
    missing: set[str] = set()
    for row in rows:
        copied.update((stored.copy.id, stored.copy.volume) for stored in row.copies)
        missing.update(row.missing)
        if row.lists_all_volumes:
            break
    return lambda stored: (stored.copy.id, stored.copy.volume) in copied or stored.copy.id in missing


def _choose_best_volume_backups(history: Sequence[StoredVolumeBackup]) -> list[StoredVolumeBackup]:
    """Choose the newest volume backup, the newest during which no file changed, and older backups with far more data."""
    quiet = next((stored for stored in history if not stored.copy.in_use), history[0])
    best = [history[0]]
    for stored in history:
        if stored.copy.has_far_more_data_than(best[-1].copy):
            best.append(stored)
    return best if quiet in best else [*best, quiet]


def _list_relied_on_files(
    rows: Sequence[Row], going: Collection[str], default: Sequence[Manifest], best: Sequence[StoredVolumeBackup]
) -> list[StoredFile]:
    """List the kept files that take the place of the backups in `going`."""
    thinned = {stored.copy.volume for stored in list_intact_volume_backups(rows) if stored.manifest.name in going}
    archives = [_get_archive_file(manifest) for manifest in default if going]
    return archives + [file for stored in best if stored.copy.volume in thinned for file in _list_volume_files(stored)]


def _get_archive_file(manifest: Manifest) -> StoredFile:
    return StoredFile(manifest, manifest.name + ARCHIVE, manifest.archive_sha256, f"the archive of {manifest.name}")


def _list_volume_files(stored: StoredVolumeBackup) -> list[StoredFile]:
    return [StoredFile(stored.manifest, part.file, part.sha256, f"the backup of {part.title}") for part in stored.copy.parts]
