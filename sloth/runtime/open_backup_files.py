"""Opens backup files: the etcd archive in a private directory, and volume backups as streams."""

from __future__ import annotations

import hashlib
import os
import tempfile
from collections.abc import Callable, Generator, Iterator
from contextlib import closing, contextmanager
from dataclasses import dataclass, replace
from functools import partial
from pathlib import Path
from typing import TYPE_CHECKING, Protocol

from sloth.backup.cms_decryption import DecryptionError
from sloth.backup.decrypt_and_verify_stream import DamagedFileError, decrypt_chunks
from sloth.backup.integrity import record_damage
from sloth.backup.legacy_formats import decrypt_cms_volume, is_encrypted_with_cms
from sloth.backup.location import BackupLocation
from sloth.backup.query_node_volumes import KeptVolume, OpenedVolumeBackup
from sloth.backup.rewrap_age_header import MAX_HEADER, OneTimeKey, make_one_time_key
from sloth.backup.scripts import UploadSettings
from sloth.engine.adapters import Adapters
from sloth.errors import KubernetesError
from sloth.files.directory_helpers import private
from sloth.model.common_command_options import Options
from sloth.model.local_volume_types import VolumeCopy
from sloth.model.progress_event_types import Event
from sloth.model.saved_cluster_state import Record
from sloth.model.secret import Secret
from sloth.runtime.load_spec_and_state import data_root, state_address
from sloth.runtime.transfer_progress import show_transfer

if TYPE_CHECKING:
    from sloth.config.load import Loaded

_URL_LIFETIME = 6 * 3600  # seconds in which a node can begin or resume a download, even if this machine is away


class Run(Protocol):
    """The part of `RunContext` that is needed here."""

    @property
    def options(self) -> Options: ...

    @property
    def loaded(self) -> Loaded: ...

    @property
    def adapters(self) -> Adapters: ...


class RunWithRecord(Run, Protocol):
    """A `Run` that also has the cluster's current record."""

    @property
    def record(self) -> Record: ...


@contextmanager
def open_scratch_directory(context: Run) -> Iterator[Path]:
    """Yield a private temporary directory. The next run that holds the lock deletes the directories of killed runs."""
    from sloth.backup.storage import DECRYPTED_PREFIX

    root = private(data_root(context.options) / "clusters" / context.loaded.spec.name)
    with tempfile.TemporaryDirectory(prefix=DECRYPTED_PREFIX, dir=root) as folder:
        yield Path(folder)


@contextmanager
def open_decrypted_file(
    context: Run, location: BackupLocation, file: str, *, sha256: str, key: Secret, title: str
) -> Iterator[tuple[Path, str]]:
    """Download, verify and decrypt a file; yields the result and its SHA-256. Raises SlothError."""
    with open_scratch_directory(context) as folder:
        plain = folder / "opened"
        with closing(read_decrypted(context, location, file, sha256=sha256, key=key, title=title)) as pieces:
            digest = _write_private_file(plain, pieces)
        yield plain, digest


def read_decrypted(
    context: Run, location: BackupLocation, file: str, *, sha256: str, key: Secret, title: str
) -> Generator[bytes, None, None]:
    """Yield a file's decrypted chunks without writing them to disk. Raises SlothError, at the latest after the last chunk."""
    try:
        with closing(read_with_progress(context.adapters.emit, location, file, title)) as pieces:
            yield from decrypt_chunks(pieces, sha256=sha256, key=key, title=title)
    except DamagedFileError as damage:
        raise _record_damage(context, location, file, damage) from damage


def read_with_progress(
    emit: Callable[[Event], None], location: BackupLocation, file: str, title: str
) -> Generator[bytes, None, None]:
    """Yield the chunks of a stored file, and report the download's progress. Raises StateError."""
    done, total = 0, location.size(file) or 0
    with show_transfer(emit, f"download {title}") as report:
        report(0, total)
        for piece in location.pieces(file):
            done += len(piece)
            report(done, total)
            yield piece


def open_volume_backup(context: Run, location: BackupLocation, copy: VolumeCopy, key: Secret) -> OpenedVolumeBackup:
    """Read and check the header of a volume backup and of its full backup. Raises KubernetesError for damage, or StateError."""
    base = _open_file(context, location, copy.parts[0], key) if copy.base else None
    return replace(_open_file(context, location, copy, key), base=base)


def _open_file(context: Run, location: BackupLocation, copy: VolumeCopy, key: Secret) -> OpenedVolumeBackup:
    title = f"the backup of {copy.title}"
    size = location.size(copy.file)
    if size is None:
        raise build_damaged_error(f"{title} was not found", location, copy.file)
    if size != copy.size:
        raise build_damaged_error(f"{title} does not match its manifest", location, f"it has {size} of {copy.size} bytes")
    head = location.head(copy.file, min(size, MAX_HEADER)) if size else b""
    try:
        one_time_key = None if is_encrypted_with_cms(head) else make_one_time_key(head, key)
    except DecryptionError as error:
        raise _record_damage(context, location, copy.file, DamagedFileError(f"cannot open {title}: {error}")) from error
    return _build_decrypted_backup(context, location, copy, key, one_time_key)


def _build_decrypted_backup(
    context: Run, location: BackupLocation, copy: VolumeCopy, key: Secret, one_time_key: OneTimeKey | None
) -> OpenedVolumeBackup:
    title, emit = f"the backup of {copy.title}", context.adapters.emit
    scheme, _, folder = location.address.partition("://")

    def read() -> Iterator[bytes]:
        pieces = location.pieces(copy.file)
        return pieces if one_time_key else decrypt_cms_volume(pieces, copy, key)

    return OpenedVolumeBackup(
        copy=copy,
        key=one_time_key,
        file=f"{folder}/{copy.file}" if scheme == "file" else "",
        presign=partial(location.presign, copy.file, _URL_LIFETIME),
        read=read,
        show=partial(show_transfer, emit, f"read {title}"),
        note=lambda text: emit(Event(kind="note", title=text)),
        note_damage=partial(_record_damage, context, location, copy.file),
    )


@dataclass(frozen=True)
class KeptVolumeBackups:
    """The volume backups made by `nodes replace --keep-volumes`. A dry run neither reads nor deletes them."""

    context: Run
    rehearse: bool

    def open(self, kept: KeptVolume) -> OpenedVolumeBackup:
        """Open the backup of a kept volume. Raises SlothError."""
        if self.rehearse:
            return _build_decrypted_backup(self.context, self._open_location(), kept.copy, kept.require_key(), None)
        return open_volume_backup(self.context, self._open_location(), kept.copy, kept.require_key())

    def delete(self, kept: KeptVolume) -> None:
        if not self.rehearse:
            self._open_location().delete(kept.copy.file)

    def _open_location(self) -> BackupLocation:
        from sloth.backup.catalogue import open_backup_location

        return open_backup_location(self.context.options, self.context.loaded.spec)


def build_damaged_error(summary: str, location: BackupLocation, detail: str = "") -> KubernetesError:
    return KubernetesError("backup/damaged", summary, where=location.address, detail=detail, hint="sloth backup list")


def _record_damage(context: Run, location: BackupLocation, file: str, damage: DamagedFileError) -> KubernetesError:
    """Record the damage, whichever command found it, and return the error to raise. A dry run writes nothing."""
    location.seen.damaged[file] = damage.summary
    if context.options.dry_run is None:
        record_damage(location, file, damage.summary)
    return build_damaged_error(damage.summary, location, damage.detail)


def _write_private_file(path: Path, pieces: Iterator[bytes]) -> str:
    """Write a file with mode 0600; return its SHA-256."""
    from sloth.files.atomic_write import explain_write_errors

    digest = hashlib.sha256()
    with explain_write_errors(path.parent), open(os.open(path, os.O_WRONLY | os.O_CREAT | os.O_EXCL, 0o600), "wb") as stream:
        for piece in pieces:
            digest.update(piece)
            stream.write(piece)
    return digest.hexdigest()


def find_newest_backup(context: RunWithRecord) -> str:
    """Return the name of the cluster's newest usable backup."""
    from sloth.backup.catalogue import find_newest_usable_name

    return find_newest_usable_name(context.options, context.loaded.spec, context.record)


def prepare_backup_upload(context: RunWithRecord, *, rehearse: bool) -> UploadSettings:
    """Return the settings with which the nodes upload their backups."""
    from sloth.backup.catalogue import prepare_node_uploads

    options = replace(context.options, state=state_address(context.options, context.loaded.spec.name))
    return prepare_node_uploads(options, context.loaded.spec, context.record, rehearse=rehearse)
