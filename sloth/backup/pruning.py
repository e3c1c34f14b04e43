"""Decides which backups `prune` keeps, and verifies the kept backups that it relies on before others are deleted."""

from __future__ import annotations

from collections.abc import Callable, Collection, Mapping, Sequence
from dataclasses import dataclass, replace

from sloth.backup.bases import find_needed, find_open_bases
from sloth.backup.keys import fingerprint
from sloth.backup.manifest import Manifest
from sloth.backup.names import ARCHIVE
from sloth.backup.newest import nearest
from sloth.backup.place import Place
from sloth.backup.record import dated_in_future, installed_schedule, keyring, require_private_key, unfinished_restore
from sloth.backup.retention import keep, later_than_dated
from sloth.backup.selection import matches
from sloth.backup.state import Row, StoredCopy, good_copies
from sloth.backup.stored_file import Damage, check_pieces
from sloth.backup.wal.pruning import select_wal_bases
from sloth.model.calendar import runs_before
from sloth.model.record import Record


@dataclass(frozen=True)
class StoredFile:
    """A file of a backup, as its manifest describes it."""

    manifest: Manifest
    name: str
    sha256: str
    title: str


@dataclass(frozen=True, kw_only=True)
class Pruning:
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
    spared: Sequence[str] = ()  # kept only by `spare_displaced`
    awaiting_export: Sequence[str] = ()  # kept only by `spare_earlier_keys`


def plan_pruning(
    rows: Sequence[Row],
    record: Record,
    policy: Mapping[str, int],
    now: float,
    forget: Sequence[str] = (),
    *,
    range_starts: Collection[str] = (),
) -> Pruning:
    """Apply the retention `policy` to `rows`, which are newest first.

    The last backups of volumes that match a pattern in `forget` may be deleted.
    """
    all_rows = rows
    rows = [row for row in rows if not row.superseded and not row.unread_files]
    usable = {row.name: row.taken for row in rows if not row.problem}
    misdated = dated_in_future(usable, now)
    dated = [row for row in rows if row.name in usable and row.name not in misdated]
    misdated |= _find_misordered(dated)

    # A rule of the bucket may let an earlier version expire any day, so it stays and takes the place of nothing.
    replaced = {row.name for row in dated if row.earlier_versions}
    dated = [row for row in dated if row.name not in replaced]

    # What is damaged is not deleted unseen, and what is not whole takes the place of nothing that is.
    sound = [row for row in dated if row.state != "damaged"]
    whole = [row for row in sound if row.state == "whole"]
    kept = misdated | replaced | {row.name for row in dated if row.state == "damaged"}
    kept |= keep(_times(sound), [row.name for row in sound if row.verified], policy)
    kept |= keep(_times(whole), [], policy)
    manifests = [row.manifest for row in rows if row.manifest]
    default = [nearest(manifests, record)] if manifests else []
    kept |= {manifest.name for manifest in default}
    if (restoring := unfinished_restore(record)) and restoring.name in usable:
        kept.add(restoring.name)

    histories = _list_histories(dated, forget)
    is_current = _find_current(dated)
    for history in histories:
        if is_current(history[0]):
            kept |= keep({stored.manifest.name: stored.manifest.taken for stored in history}, [], policy)
    best = [stored for history in histories for stored in _choose_best(history)]
    last_copies = _find_last_copies(best, kept)
    kept |= set(last_copies)
    wal_bases = {name for history in histories for name in select_wal_bases(history, kept, policy, now, range_starts)} - kept
    kept |= wal_bases

    going = set(usable) - kept
    bases = going & find_open_bases(all_rows, now)
    bases |= _find_bases(all_rows, going - bases)
    going -= bases
    thinned = {stored.copy.volume for stored in good_copies(rows) if stored.manifest.name in going}
    relied_on = [_archive_of(manifest) for manifest in default if going]
    relied_on += [file for stored in best if stored.copy.volume in thinned for file in _list_files(stored)]
    return Pruning(
        kept=sorted(kept | bases),
        going=sorted(going),
        misdated=sorted(misdated),
        last_copies=last_copies,
        relied_on=relied_on,
        bases=sorted(bases),
        wal_bases=sorted(wal_bases),
    )


def spare_displaced(
    plan: Pruning, rows: Sequence[Row], record: Record, policy: Mapping[str, int], now: float, *, forget: Sequence[str] = ()
) -> Pruning:
    """Also keep the backups that a flood of new backups may have displaced. This protects unattended runs.

    A node can sign any number of backups with any time, but it can add neither manual ones nor runs of the schedule.
    """
    if not plan.going:
        return plan
    spared = set(plan_pruning([row for row in rows if row.is_manual], record, policy, now, forget).kept)
    spared |= _keep_scheduled_runs(rows, policy, installed_schedule(record)[0], now)
    spared &= set(plan.going)
    spared |= _find_bases(rows, set(plan.going) - spared)
    return replace(plan, kept=sorted({*plan.kept, *spared}), going=sorted(set(plan.going) - spared), spared=sorted(spared))


def spare_earlier_keys(plan: Pruning, rows: Sequence[Row], record: Record) -> Pruning:
    """Also keep the backups that use earlier keys.

    Until the next export, they may be the only backups that can be decrypted without this machine.
    """
    earlier = {fingerprint(keys.certificate) for keys in keyring(record)[1:]}
    spared = {row.name for row in rows if row.manifest and row.manifest.sealed_for in earlier} & set(plan.going)
    going = sorted(set(plan.going) - spared)
    return replace(plan, kept=sorted({*plan.kept, *spared}), going=going, awaiting_export=sorted(spared))


def _keep_scheduled_runs(rows: Sequence[Row], policy: Mapping[str, int], schedule: str, now: float) -> set[str]:
    """Apply the policy to the schedule's runs, and keep every backup that nodes stored between a kept run and the next run."""
    if not schedule:
        return set()
    rows = [row for row in rows if not row.superseded and row.state in ("whole", "partial")]
    run_of = {row.name: max(runs_before(schedule, min(row.taken, now), 1), default=0) for row in rows}
    spared: set[str] = set()
    for counted in (rows, [row for row in rows if row.state == "whole"]):
        runs = keep({str(run_of[row.name]): run_of[row.name] for row in counted}, [], policy)
        spared.update(row.name for row in counted if str(run_of[row.name]) in runs and not row.is_manual)
    return spared


def find_damage(location: Place, file: StoredFile, record: Record) -> str:
    """Verify a backup file on this machine without storing it. Return the problem, or "". Raises StateError."""
    key = require_private_key(keyring(record), file.manifest.sealed_for, f"read {file.title}")
    try:
        check_pieces(location.pieces(file.name), sha256=file.sha256, key=key, title=file.title)
    except Damage as damage:
        return damage.summary
    return ""


def _find_last_copies(best: Sequence[StoredCopy], kept: Collection[str]) -> dict[str, list[str]]:
    """Map each backup that the policy does not keep to the volumes for which it holds the best volume backup."""
    last_copies: dict[str, list[str]] = {}
    for stored in best:
        if stored.manifest.name not in kept:
            last_copies.setdefault(stored.manifest.name, []).append(stored.copy.id)
    return last_copies


def _find_bases(rows: Sequence[Row], going: set[str]) -> set[str]:
    """Find the backups in `going` on which the remaining backups depend."""
    return going & find_needed(rows, (row.name for row in rows if row.name not in going))


def _find_misordered(rows: Sequence[Row]) -> set[str]:
    revisions = {row.name: row.manifest.revision for row in rows if row.manifest}
    return later_than_dated(_times([row for row in rows if row.manifest]), revisions)


def _times(rows: Sequence[Row]) -> dict[str, int]:
    return {row.name: row.taken for row in rows}


def _list_histories(rows: Sequence[Row], forget: Sequence[str]) -> list[list[StoredCopy]]:
    """Group the intact volume backups by volume. A recreated PVC has another volume, with other data."""
    histories: dict[tuple[str, str], list[StoredCopy]] = {}
    for stored in good_copies(rows):
        histories.setdefault((stored.copy.id, stored.copy.volume), []).append(stored)
    return [history for names, history in histories.items() if not any(matches(name, forget) for name in names)]


def _find_current(rows: Sequence[Row]) -> Callable[[StoredCopy], bool]:
    """Return a test of whether a volume is still backed up: by the newest backup that covers all volumes, or by a later one."""
    copied: set[tuple[str, str]] = set()
    missing: set[str] = set()
    for row in rows:
        copied.update((stored.copy.id, stored.copy.volume) for stored in row.copies)
        missing.update(row.missing)
        if row.lists_all_volumes:
            break
    return lambda stored: (stored.copy.id, stored.copy.volume) in copied or stored.copy.id in missing


def _choose_best(history: Sequence[StoredCopy]) -> list[StoredCopy]:
    """Choose the newest volume backup, the newest during which no file changed, and older backups with far more data."""
    quiet = next((stored for stored in history if not stored.copy.in_use), history[0])
    best = [history[0]]
    for stored in history:
        if stored.copy.has_far_more_than(best[-1].copy):
            best.append(stored)
    return best if quiet in best else [*best, quiet]


def _archive_of(manifest: Manifest) -> StoredFile:
    return StoredFile(manifest, manifest.name + ARCHIVE, manifest.archive_sha256, f"the archive of {manifest.name}")


def _list_files(stored: StoredCopy) -> list[StoredFile]:
    return [StoredFile(stored.manifest, part.file, part.sha256, f"the backup of {part.title}") for part in stored.copy.parts]
