"""Rates a backup from all of its files as `whole` (complete), `partial`, `damaged` or `unknown`.

Every command uses this rating.
"""

from __future__ import annotations

import json
import time
from collections.abc import Iterable, Mapping, Sequence
from contextlib import suppress
from dataclasses import asdict, dataclass, replace
from typing import Any, Literal

from sloth.backup.authenticate_files_with_hmac import is_sealed_manifest
from sloth.backup.cms_decryption import MAX_START_OFFSET, find_archive_start
from sloth.backup.detect_replaced_backups import (
    describe_volume_file,
    digest_manifest,
    find_replaced_files,
    find_verified_pin,
    is_manifest_replaced,
    list_expected_files,
    pin_manifest,
)
from sloth.backup.find_original_bucket_versions import find_original_versions
from sloth.backup.find_unreadable_backups import UnreadableFile, describe_read_failure, find_unreadable_files
from sloth.backup.inventory_file import load_inventory_once
from sloth.backup.location import BackupLocation
from sloth.backup.manifest import ALL_VOLUMES, Manifest
from sloth.backup.manifest_trust import verify_manifest
from sloth.backup.names import ARCHIVE, DAMAGED, MANIFEST, VERIFIED, parse_backup_time, parse_cluster_name, parse_owning_backup
from sloth.backup.state_entries import Keys, is_signer_trusted
from sloth.backup.track_restore_lineage import Lineages
from sloth.errors import KubernetesError, StateError
from sloth.model.local_volume_types import Volume, VolumeCopy
from sloth.object_store.object_version import Version

State = Literal["whole", "partial", "damaged", "unknown"]
STATES: tuple[State, ...] = ("whole", "partial", "damaged", "unknown")


@dataclass(frozen=True, kw_only=True)
class StoredVolumeBackup:
    """The backup of one volume, which can be restored unless `problem` is set, whatever the status of the entire backup."""

    manifest: Manifest
    copy: VolumeCopy
    problem: str = ""
    greeting: int = 0  # bytes that a login shell printed in front of it
    unread: UnreadableFile | None = None  # if that is its problem

    @property
    def state(self) -> State:
        if self.unread:
            return "unknown"
        return "damaged" if self.problem else "whole"

    @property
    def method(self) -> str:
        """How the workload was prepared for the backup: `stop`, `command`, `pause`, or `live` for no preparation."""
        return self.manifest.volume_methods.get(self.copy.id, "pause" if self.copy.paused else "live")

    @property
    def is_consistent(self) -> bool:
        """Whether the files are from one point in time. A hook's dump is consistent even if other files change."""
        return not self.copy.in_use or self.method == "command"

    @property
    def notes(self) -> list[str]:
        """The warnings for a user who relies on this volume backup."""
        notes = []
        if not self.is_consistent:
            notes.append(f"files of {self.copy.title} changed while they were read")
        if self.greeting:
            notes.append(f"the backup of {self.copy.title} begins with {self.greeting} bytes of a login shell, which sloth skips")
        return notes

    def as_dict(self) -> dict[str, Any]:
        return {**asdict(self.copy), "id": self.copy.id, "state": self.state, "method": self.method, "problem": self.problem}


@dataclass(frozen=True)
class Row:
    """One backup of the catalogue."""

    name: str
    taken: int  # Unix seconds
    verified: int = 0  # Unix seconds; 0 = never, or it is damaged
    manifest: Manifest | None = None  # only if etcd's snapshot can be restored
    problem: str = ""  # why it cannot
    contents: Manifest | None = None  # the trusted manifest, whatever became of the files
    copies: tuple[StoredVolumeBackup, ...] = ()
    superseded: str = ""  # why it never counts as the newest: a former node made it after a restore, or `is_unvouched`
    is_unvouched: bool = False  # a replaced key has signed it, maybe after the rotation
    digest: str = ""  # of the signed line of `contents`
    lacks_key: bool = False  # the record cannot open it, which says nothing about its files
    has_newer_key: bool = False  # the key that it lacks has replaced the record's
    size: int = 0  # bytes of its files, if its manifest cannot tell
    is_replaced: bool = False  # one of its files is another than sloth has seen, or than a node has sent
    is_manual: bool = False  # a command has stored it, which no node can pretend
    is_named: bool = False  # the user asked for this one
    earlier_versions: tuple[str, ...] = ()  # a sentence for each replaced file whose original the bucket still has
    unread: UnreadableFile | None = None  # the manifest or the archive, if that is its problem
    has_unlisted_copies: bool = False  # there are files of volumes beside an unread manifest

    @property
    def unread_files(self) -> list[UnreadableFile]:
        """All files that this machine could not read."""
        return list(filter(None, [self.unread, *(stored.unread for stored in self.copies)]))

    def find_unread_volume_file(self, volume: Volume | None = None) -> UnreadableFile | None:
        """Find an unreadable file that may hold the data of `volume`, or of any volume if `volume` is None."""
        if self.has_unlisted_copies:
            return self.unread
        return next(
            (each.unread for each in self.copies if each.unread and (volume is None or each.copy.is_backup_of(volume))), None
        )

    @property
    def state(self) -> State:
        """The backup's status. `damaged`: a file changed after the backup.

        `partial`: a requested part failed during the backup.
        """
        if self.damage:
            return "damaged"
        if self.unread_files:
            return "unknown"
        return "partial" if self.reasons else "whole"

    @property
    def shown_state(self) -> str:
        """The status to show to users, who may delete a backup that is called damaged.

        A backup whose key is missing may belong to another cluster, so it is shown as `unknown`.
        """
        return "unknown" if self.lacks_key else self.state

    @property
    def damage(self) -> list[str]:
        """A sentence for each damaged file."""
        problems = ["" if self.unread else self.problem, *(stored.problem for stored in self.copies if not stored.unread)]
        return [problem for problem in problems if problem]

    @property
    def base_backups(self) -> set[str]:
        """The backups that hold the full backups on which this backup's differential backups depend."""
        return {parse_owning_backup(stored.copy.base.file) for stored in self.copies if stored.copy.base}

    @property
    def missing(self) -> tuple[str, ...]:
        """IDs of the volumes that were asked for and not copied."""
        return self.contents.missing_volumes if self.contents else ()

    @property
    def reasons(self) -> list[str]:
        """The messages that explain why the backup is not complete."""
        changed = {stored.copy.id: "files changed while they were read" for stored in self.copies if not stored.is_consistent}
        causes = {**changed, **(self.contents.volume_problems if self.contents else {})}
        reasons = [*self.damage, *(unread.summary for unread in self.unread_files)]
        for volume in self.missing:
            what = "no volume was copied" if volume == ALL_VOLUMES else f"{volume} was not copied"
            reasons.append(f"{what}: {causes[volume]}" if volume in causes else what)
        return reasons + [f"{volume}: {cause}" for volume, cause in causes.items() if volume not in self.missing]

    @property
    def lists_all_volumes(self) -> bool:
        """Whether the manifest names every volume that the spec selected at the time, as backed up or as missing."""
        is_chosen = self.contents is not None and self.contents.volume_scope == "chosen"
        return self.includes_volumes and not is_chosen and ALL_VOLUMES not in self.missing

    @property
    def includes_volumes(self) -> bool:
        """Whether volumes were asked for, even if none was copied."""
        return bool(self.copies or self.missing or (self.contents and self.contents.volume_scope))

    def as_dict(self, now: float) -> dict[str, Any]:
        """JSON form, with ages in seconds and sizes in bytes."""
        known = self.contents or self.manifest
        snapshot_size = known.archive_size if known else 0
        return {
            "name": self.name,
            "taken": _format_time(self.taken),
            "age": max(0, int(now - self.taken)),
            "size": self.size or snapshot_size + sum(stored.copy.size for stored in self.copies),
            "snapshot_size": snapshot_size,
            "revision": known.revision if known else 0,
            "keys": known.keys if known else 0,
            "kubernetes": known.kubernetes if known else "",
            "node": known.node if known else "",
            "volumes": [stored.copy.id for stored in self.copies if not stored.problem],
            "missing_volumes": list(self.missing),
            "damaged_volumes": [stored.copy.id for stored in self.copies if stored.state == "damaged"],
            "unread": [asdict(unread) for unread in self.unread_files],
            "verified": _format_time(self.verified) if self.verified else "",
            "problem": self.problem,
            "state": self.shown_state,
            "reasons": self.reasons,
            "superseded": bool(self.superseded),
            "notes": [
                *filter(None, [self.superseded]),
                *self.earlier_versions,
                *(note for stored in self.copies for note in stored.notes),
            ],
        }


def list_intact_volume_backups(rows: Iterable[Row]) -> list[StoredVolumeBackup]:
    """List the volume backups that can be restored, in the order of `rows`.

    A superseded backup counts only if the user named it.
    """
    return [stored for row in rows if row.is_named or not row.superseded for stored in row.copies if not stored.problem]


def describe_larger_older_backup(chosen: StoredVolumeBackup, rows: Iterable[Row], *, of_former: bool = True) -> list[str]:
    """Return a hint if an older volume backup has far more data or, with `of_former`, holds the PVC's previous volume."""
    copy = chosen.copy
    for older in list_intact_volume_backups(row for row in rows if row.taken < chosen.manifest.taken):
        if not older.copy.is_backup_of(copy.as_volume()):
            continue
        command = f"sloth volumes restore {copy.id} --backup {older.manifest.name}"
        if older.copy.has_far_more_data_than(copy):
            return [f"an older backup of {copy.title} has far more data: {command}"]
        if of_former and older.copy.volume != copy.volume and not older.copy.empty:
            return [f"{copy.title} was created again; for the data of its earlier volume: {command}"]
    return []


def inspect_backup(
    location: BackupLocation,
    name: str,
    keys: Sequence[Keys],
    files: Mapping[str, int],
    lineages: Lineages | None = None,
    *,
    probes: bool = True,
) -> Row:
    """Inspect one backup. Raises StateError, because an unreachable backup location says nothing about its backups.

    Unreadable files are detected only if `probes` is true.
    """
    load_inventory_once(location, parse_cluster_name(name), keys, files)
    try:
        earlier = find_original_versions(location, name, keys, files)
        files = _with_original_sizes(files, earlier)
        text = _read_manifest(location, name) if keys else b""
        if is_manifest_replaced(location, name, text, keys):
            problem = f"the manifest of {name} was replaced after it was stored"
            return Row(name, parse_backup_time(name), problem=problem, is_replaced=True, size=_sum_file_sizes(name, files))
        manifest = verify_manifest(text, name, keys, location.address)
        if location.seen.lacks_versions and not find_verified_pin(location, name, keys):
            location.seen.put("unchecked", name, digest_manifest(text))
        pin_manifest(location, manifest, text)
        earlier |= _find_original_full_backups(location, manifest, keys, files)
        files = _with_original_sizes(files, earlier)
        unread = find_unreadable_files(location, manifest, files) if probes else []
        skipped = {each.file for each in unread}
        readable = {file: files[file] for file, *_ in list_expected_files(manifest) if file in files and file not in skipped}
        replaced = find_replaced_files(location, manifest, readable)
        row = check_backup_files(location, manifest, files, replaced, unread)
    except KubernetesError as error:
        if error.code == "backup/too-new":
            return _build_unreadable_entry(
                name, UnreadableFile(name + MANIFEST, "a newer sloth has written it", error.hint), files
            )
        row = Row(name, parse_backup_time(name), problem=error.summary, size=_sum_file_sizes(name, files))
        is_newer = error.code == "backup/key-replaced"
        return replace(row, has_newer_key=is_newer, lacks_key=is_newer or error.code in ("backup/no-key", "backup/other-key"))
    except StateError as error:
        if error.code == "backup/versioning":  # else a restore would pass over this backup
            raise
        location.sizes()
        return _build_unreadable_entry(name, describe_read_failure(name + MANIFEST, error), files)
    notes = tuple(f"{file} was replaced; sloth reads its version {version.id}" for file, version in earlier.items())
    row = replace(row, is_replaced=bool(replaced or earlier), earlier_versions=notes)
    return mark_superseded(mark_author(row, text, keys), lineages or Lineages())


def _read_manifest(location: BackupLocation, name: str) -> bytes:
    """Read a manifest once per run, unless a later listing shows another version."""
    key = (name, location.version(name + MANIFEST))
    if not key[1] or key not in location.seen.manifests:
        location.seen.manifests[key] = location.read(name + MANIFEST)
    return location.seen.manifests[key]


def _find_original_full_backups(
    location: BackupLocation, manifest: Manifest, keys: Sequence[Keys], files: Mapping[str, int]
) -> dict[str, Version]:
    bases = {copy.base.file for copy in manifest.volumes if copy.base}
    found = (find_original_versions(location, owner, keys, files) for owner in manifest.base_backups)
    return {file: version for versions in found for file, version in versions.items() if file in bases}


def _with_original_sizes(files: Mapping[str, int], earlier: Mapping[str, Version]) -> Mapping[str, int]:
    return {**files, **{file: version.size for file, version in earlier.items()}} if earlier else files


def _build_unreadable_entry(name: str, unread: UnreadableFile, files: Mapping[str, int]) -> Row:
    has_copies = any(parse_owning_backup(file) == name for file in files)
    size = _sum_file_sizes(name, files)
    return Row(name, parse_backup_time(name), problem=unread.summary, size=size, unread=unread, has_unlisted_copies=has_copies)


def _sum_file_sizes(name: str, files: Mapping[str, int]) -> int:
    return sum(size for file, size in files.items() if file == name + ARCHIVE or parse_owning_backup(file) == name)


def mark_superseded(row: Row, lineages: Lineages) -> Row:
    """Mark `row` as superseded if a former node created the backup after a restore, or if a test restore's cluster created it."""
    if row.is_unvouched:
        return row
    if row.contents and lineages.is_from_cluster_clone(row.contents):
        return replace(row, superseded=f"superseded: {row.contents.node} made it in a copy that was restored onto other machines")
    successor = lineages.find_successor(row.contents) if row.contents else None
    if row.contents is None or successor is None:
        return row
    restore = f"the restore of {successor.source or 'a survivor'}"
    return replace(row, superseded=f"superseded: {row.contents.node} made it after {restore}, from the data that was replaced")


def check_backup_files(
    location: BackupLocation,
    manifest: Manifest,
    files: Mapping[str, int],
    found: Mapping[str, str] | None = None,
    unread: Sequence[UnreadableFile] = (),
) -> Row:
    """Compare a trusted manifest with the sizes in `files`, and with the damage that was recorded earlier or just `found`.

    Raises StateError.
    """
    name = manifest.name
    noted: dict[str, str] = {}
    for owner in (name, *manifest.base_backups):
        noted.update(read_damage_report(location, owner) if owner + DAMAGED in files else {})
    noted.update(found or {})
    problem = _describe_size_mismatch(f"the archive of {name}", files.get(name + ARCHIVE), manifest.archive_size)
    problem = problem or noted.get(name + ARCHIVE, "")
    by_file = {each.file: each for each in unread}
    archive = None if problem else by_file.get(name + ARCHIVE)
    problem = archive.summary if archive else problem
    copies = tuple(_check_volume_backup(location, manifest, copy, files, noted, unread=by_file) for copy in manifest.volumes)
    is_damaged = bool(problem) or any(stored.problem for stored in copies)
    verified = _read_verified_time(location, name) if name + VERIFIED in files and not is_damaged else 0
    return Row(name, parse_backup_time(name), verified, None if problem else manifest, problem, manifest, copies, unread=archive)


def mark_author(row: Row, text: bytes, ring: Sequence[Keys]) -> Row:
    """Record in `row` who can have stored the manifest. The manifest's signature must already be valid."""
    digest = digest_manifest(text)
    if row.contents and is_signer_trusted(digest, row.contents.sealed_for, ring):
        return replace(row, digest=digest, is_manual=is_sealed_manifest(text, row.name, ring))
    reason = "superseded: a replaced key has signed it, and it was not seen at the rotation, so it may be false"
    return replace(row, digest=digest, is_unvouched=True, superseded=reason)


def read_damage_report(location: BackupLocation, name: str) -> dict[str, str]:
    """Return the damage that was found when a backup's files were last decrypted, as a map from file to problem."""
    try:
        return {file: str(problem) for file, problem in json.loads(location.read(name + DAMAGED)).items()}
    except (ValueError, AttributeError):
        return {}


def record_damage(location: BackupLocation, file: str, problem: str) -> None:
    """Record next to the backup that `file` is damaged. An empty `problem` clears the entry."""
    name = parse_owning_backup(file) or file.removesuffix(ARCHIVE)
    if not parse_cluster_name(name):
        return
    # A place that is read-only must not hide the damage behind another error.
    with suppress(StateError):
        noted = read_damage_report(location, name)
        if noted.pop(file, "") == problem:
            return
        if problem:
            noted[file] = problem
        location.write(name + DAMAGED, json.dumps(noted).encode() + b"\n")


def _check_volume_backup(
    location: BackupLocation,
    manifest: Manifest,
    copy: VolumeCopy,
    files: Mapping[str, int],
    noted: Mapping[str, str],
    *,
    unread: Mapping[str, UnreadableFile],
) -> StoredVolumeBackup:
    title = f"the backup of {copy.title}"
    for part in copy.parts:
        problem = _describe_size_mismatch(describe_volume_file(copy, part), files.get(part.file), part.size)
        if not problem and part.file in noted:
            problem = (
                noted[part.file]
                if part.file == copy.file
                else f"{describe_volume_file(copy, part)} is damaged: {noted[part.file]}"
            )
        if problem:
            return StoredVolumeBackup(manifest=manifest, copy=copy, problem=problem)
    for part in copy.parts:
        if part.file in unread:
            return StoredVolumeBackup(manifest=manifest, copy=copy, problem=unread[part.file].summary, unread=unread[part.file])
    if manifest.volume_scope:
        return StoredVolumeBackup(manifest=manifest, copy=copy)
    # Releases that wrote no scope signed whatever the node's login shell printed.
    start = find_archive_start(location.head(copy.file, min(copy.size, MAX_START_OFFSET))) if copy.size else None
    if start is None:
        return StoredVolumeBackup(manifest=manifest, copy=copy, problem=f"{title} is not an encrypted archive")
    return StoredVolumeBackup(manifest=manifest, copy=copy, greeting=start)


def _describe_size_mismatch(title: str, size: int | None, expected: int) -> str:
    if size is None:
        return f"{title} was not found"
    return "" if size == expected else f"{title} has {size} of {expected} bytes"


def _read_verified_time(location: BackupLocation, name: str) -> int:
    try:
        return int(json.loads(location.read(name + VERIFIED))["at"])
    except (ValueError, KeyError, TypeError):
        return 0


def _format_time(seconds: int) -> str:
    return time.strftime("%Y-%m-%dT%H:%M:%SZ", time.gmtime(seconds))
