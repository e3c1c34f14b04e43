"""Storage for backups: a local directory or a bucket."""

from __future__ import annotations

import os
import shutil
from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from contextlib import suppress
from pathlib import Path
from typing import TYPE_CHECKING

from sloth.backup.location import Report
from sloth.backup.location_cache import Seen
from sloth.errors import StateError
from sloth.files.atomic_write import explain_read_errors, explain_write_errors, replace_file, sync_folder
from sloth.files.directory_helpers import folder_exists, private
from sloth.files.path_exists import is_file
from sloth.model.secret import Secret
from sloth.object_store.object_version import Version

if TYPE_CHECKING:
    from sloth.object_store.compare_and_swap_store import ObjectStore
    from sloth.object_store.parse_state_url import StateUrl

DECRYPTED_PREFIX = "opened-"  # folders with opened backups, in the cluster's folder
_CHUNK_BYTES = 1 << 20  # bytes


class DirectoryLocation:
    """A backup location in a directory with mode 0700, which is created if missing. Files are written atomically.

    `own` is true if the directory is inside sloth's data directory.
    """

    def __init__(self, folder: Path, *, own: bool = False) -> None:
        self.folder = folder
        self.own = own
        self.may_have_versions = False
        self.seen = Seen()

    @property
    def address(self) -> str:
        """The directory's address, as `file:///…`."""
        return f"file://{self.folder}"

    def names(self) -> list[str]:
        return sorted(self.sizes())

    def sizes(self) -> Mapping[str, int]:
        """Sizes of all files; files of interrupted writes are excluded."""
        return _list_file_sizes(self.folder)

    def size(self, name: str) -> int | None:
        with explain_read_errors(self.folder):
            return (self.folder / name).stat().st_size if is_file(self.folder / name) else None

    def folders(self) -> list[str]:
        with explain_read_errors(self.folder):
            if not folder_exists(self.folder):
                return []
            return sorted(entry.name for entry in os.scandir(self.folder) if entry.is_dir(follow_symlinks=False))

    def list_folder(self, folder: str, after: str = "") -> Mapping[str, int]:
        return {f"{folder}/{name}": size for name, size in _list_file_sizes(self.folder / folder, after).items()}

    def list_versions(self, start: str) -> Mapping[str, Sequence[Version]]:
        return {}

    def version(self, name: str) -> str:
        """Return the file's ctime. Unlike the modification time, the ctime cannot be set back."""
        with explain_read_errors(self.folder):
            try:
                return str((self.folder / name).stat().st_ctime_ns)
            except FileNotFoundError:
                return ""

    def read(self, name: str) -> bytes:
        with explain_read_errors(self.folder):
            try:
                return (self.folder / name).read_bytes()
            except FileNotFoundError:
                return b""

    def head(self, name: str, count: int) -> bytes:
        with explain_read_errors(self.folder), (self.folder / name).open("rb") as stream:
            return stream.read(count)

    def write(self, name: str, data: bytes) -> None:
        with explain_write_errors(self.folder):
            private(self.folder)
            replace_file(self.folder / name, data)

    def store(self, name: str, source: Path, report: Report | None = None) -> None:
        self._write_chunks(name, _read_chunks(source), _read_file_size(source), report)

    def store_stream(self, name: str, pieces: Iterable[bytes], report: Report | None = None) -> None:
        self._write_chunks(name, pieces, 0, report)

    def _write_chunks(self, name: str, pieces: Iterable[bytes], size: int, report: Report | None) -> None:
        aside = self.folder / f".{name}.part"
        with explain_write_errors(self.folder):
            private(self.folder)
            writing = os.fdopen(os.open(aside, os.O_WRONLY | os.O_CREAT | os.O_TRUNC, 0o600), "wb")
        try:
            for piece in pieces:  # an OSError of the source is not the folder's
                with explain_write_errors(self.folder):
                    writing.write(piece)
                if report:
                    report(writing.tell(), size)
            with explain_write_errors(self.folder):
                writing.flush()
                os.fsync(writing.fileno())
                writing.close()
                os.replace(aside, self.folder / name)
                sync_folder(self.folder)
        finally:
            with suppress(OSError):  # a full disk fails again here
                writing.close()
            with suppress(OSError):
                aside.unlink()

    def presign(self, name: str, seconds: int) -> Secret | None:
        return None

    def pieces(self, name: str, version: str = "") -> Iterator[bytes]:
        """Yield a large file in chunks."""
        return _read_chunks(self.folder / name)

    def delete(self, name: str) -> None:
        with explain_write_errors(self.folder), suppress(FileNotFoundError):
            (self.folder / name).unlink()


class BucketLocation:
    """A backup location in a bucket. Objects appear only when they are complete.

    A version in `seen.earlier` is read instead of the current file.
    """

    def __init__(self, store: ObjectStore) -> None:
        self._store = store
        self.url = store.url
        self._versions: dict[str, str] = {}
        self._folders: list[str] | None = None
        self.versioning = store.find_versioning()
        self.may_have_versions = self.versioning is not None
        self.warn: Callable[[str], None] = lambda _text: None
        self.seen = Seen()

    @property
    def address(self) -> str:
        """The location's address, as `s3://BUCKET/PREFIX`."""
        return self._store.at("")

    def names(self) -> list[str]:
        """Names of the objects directly in the folder."""
        return sorted(self.sizes())

    def sizes(self) -> Mapping[str, int]:
        """Sizes of the objects directly in the folder."""
        listed, self._folders = self._store.survey("")
        self._versions = {name: tag for name, (_, tag) in listed.items()}
        earlier = self.seen.earlier
        return {name: earlier[name].size if name in earlier else size for name, (size, _) in listed.items()}

    def size(self, name: str) -> int | None:
        earlier = self.seen.earlier.get(name)
        return earlier.size if earlier else self._store.measure(name)

    def folders(self) -> list[str]:
        return self._store.folders("") if self._folders is None else self._folders

    def list_folder(self, folder: str, after: str = "") -> Mapping[str, int]:
        return {f"{folder}/{name}": size for name, size in self._store.list_sizes_after(folder, after).items()}

    def list_versions(self, start: str) -> Mapping[str, Sequence[Version]]:
        """List the versions of the files whose names begin with `start`. Raises StoreOutage.

        A denied request only warns, because a key that can read the current files must be able to restore them.
        """
        from sloth.object_store.versioning import NoVersioning, StoreOutage

        try:
            return self.versioning.list_versions(start) if self.versioning else {}
        except StoreOutage:
            raise
        except NoVersioning:
            pass
        except StateError as error:
            self.seen.lacks_versions = True
            self.warn(f"{error.summary}; an overwritten backup may pass for the original: {error.hint}")
        self.may_have_versions = False
        return {}

    def version(self, name: str) -> str:
        """The ETag of the last listing."""
        earlier = self.seen.earlier.get(name)
        return earlier.tag if earlier else self._versions.get(name, "")

    def read(self, name: str) -> bytes:
        return b"".join(self.pieces(name)) if name in self.seen.earlier else self._store.read(name)

    def head(self, name: str, count: int) -> bytes:
        if name in self.seen.earlier:
            return next(self.pieces(name), b"")[:count]
        return self._store.read_start(name, count)

    def write(self, name: str, data: bytes) -> None:
        self._store.overwrite(name, data)

    def store(self, name: str, source: Path, report: Report | None = None) -> None:
        self._store.upload(name, _read_chunks(source), _read_file_size(source), report)

    def store_stream(self, name: str, pieces: Iterable[bytes], report: Report | None = None) -> None:
        self._store.upload(name, pieces, 0, report)

    def presign(self, name: str, seconds: int) -> Secret | None:
        return None if name in self.seen.earlier else self._store.presign(name, seconds)  # obstore signs no version

    def pieces(self, name: str, version: str = "") -> Iterator[bytes]:
        """Yield a large object in chunks."""
        earlier = self.seen.earlier.get(name)
        return self._store.pieces(name, version or (earlier.id if earlier else ""))

    def delete(self, name: str) -> None:
        self._store.delete(name)


def _list_file_sizes(folder: Path, after: str = "") -> dict[str, int]:
    with explain_read_errors(folder):
        if not folder_exists(folder):
            return {}
        found = [entry for entry in folder.iterdir() if entry.name > after and is_file(entry) and not entry.name.startswith(".")]
        return {entry.name: entry.stat().st_size for entry in found}


def _read_chunks(file: Path) -> Iterator[bytes]:
    with explain_read_errors(file), file.open("rb") as stream:
        while piece := stream.read(_CHUNK_BYTES):
            yield piece


def _read_file_size(file: Path) -> int:
    with explain_read_errors(file):
        return file.stat().st_size


def delete_decrypted_leftovers(root: Path) -> None:
    """Delete decrypted backups left by killed runs. Needs the cluster's lock."""
    for old in root.glob(f"{DECRYPTED_PREFIX}*"):
        shutil.rmtree(old, ignore_errors=True)


def open_location(address: StateUrl, credentials: dict[str, str] | None = None) -> DirectoryLocation | BucketLocation:
    """Return the storage at an address. `credentials` (`access_key_id`, …) replace those in the environment. Raises
    StateError.
    """
    if address.scheme == "file":
        return DirectoryLocation(address.folder)
    from sloth.object_store.compare_and_swap_store import connect

    return BucketLocation(connect(address, credentials))
