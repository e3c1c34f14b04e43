"""A content-addressed store, in which each blob is named after its SHA-256.

    blobs/AB/ABCD…   content, made by rename, never changed; its time is set to a fixed one after its digest was taken,
                     so that a blob written to in place (through a hard link, say) is noticed without reading it
    keys/KEY         name of the blob that a recipe gave
    tmp/…            work in progress; what a killed process left is removed by the next one

Several processes may use one store at once.
"""

from __future__ import annotations

import fcntl
import hashlib
import logging
import os
import shutil
import tempfile
from collections.abc import Callable, Iterable, Iterator
from contextlib import AbstractContextManager, contextmanager
from dataclasses import dataclass
from pathlib import Path

from sloth.artifacts.write_oci_archive import open_replacement
from sloth.errors import MachinesError
from sloth.files.atomic_write import hold_flock
from sloth.files.directory_helpers import private

log = logging.getLogger(__name__)
_VERIFIED_MTIME = 1_000_000_000  # seconds since 1970: the time of a blob whose digest was taken
_CHUNK = 1 << 20  # bytes


@dataclass(frozen=True, kw_only=True)
class Stored:
    """One blob of the store."""

    sha256: str
    size: int  # bytes
    path: Path


class Store:
    """A content-addressed store in one directory."""

    def __init__(self, root: Path) -> None:
        self._root = private(root)
        for name in ("blobs", "keys", "tmp", "locks"):
            (root / name).mkdir(parents=True, exist_ok=True)

    def get(self, sha256: str) -> Stored | None:
        """Return the blob with that digest, or None. Removes a blob that was changed after it was stored."""
        path = self._path(sha256)
        try:
            status = path.stat()
        except FileNotFoundError:
            return None
        if status.st_mtime != _VERIFIED_MTIME and _digest(path) != sha256:
            log.warning("%s was changed after it was stored: removed", path)
            path.unlink(missing_ok=True)
            return None
        _mark_verified(path)
        return Stored(sha256=sha256, size=status.st_size, path=path)

    def put(self, chunks: Iterable[bytes], *, expect: str = "", what: str = "") -> Stored:
        """Store the chunks. Raises MachinesError, and keeps nothing, if the digest is not `expect`."""
        with self.scratch() as folder:
            part, digest = folder / "part", hashlib.sha256()
            with part.open("wb") as stream:
                for chunk in chunks:
                    digest.update(chunk)
                    stream.write(chunk)
                stream.flush()
                os.fsync(stream.fileno())
            return self._keep(part, digest.hexdigest(), expect, what)

    def adopt(self, path: Path, *, expect: str = "", what: str = "") -> Stored:
        """Move a file of this file system into the store. Raises MachinesError if its digest is not `expect`."""
        with path.open("rb") as stream:
            os.fsync(stream.fileno())
        return self._keep(path, _digest(path), expect, what)

    def _keep(self, path: Path, sha256: str, expect: str, what: str) -> Stored:
        if expect and sha256 != expect:
            raise MachinesError(
                "artifacts/wrong-content",
                f"{what or path.name} does not match its checksum",
                detail=f"promised: sha256 {expect}\ngot:      sha256 {sha256}",
                hint="run the command again; if the error persists, do not trust the source",
            )
        target = self._path(sha256)
        target.parent.mkdir(exist_ok=True)
        size = path.stat().st_size
        path.chmod(0o755)
        os.utime(path, (_VERIFIED_MTIME, _VERIFIED_MTIME))
        os.replace(path, target)
        return Stored(sha256=sha256, size=size, path=target)

    def _path(self, sha256: str) -> Path:
        return self._root / "blobs" / sha256[:2] / sha256

    def recall(self, key: str) -> Stored | None:
        """Return the blob remembered under that key, if it is intact."""
        try:
            return self.get((self._root / "keys" / key).read_text().strip())
        except FileNotFoundError:
            return None

    def remember(self, key: str, blob: Stored) -> None:
        """Remember this blob under that key."""
        with open_replacement(self._root / "keys" / key) as stream:
            stream.write(f"{blob.sha256}\n".encode())

    def note(self, key: str, text: str = "") -> str:
        """Return a small remembered text ("" if there is none), or set it if `text` is given."""
        path = self._root / "keys" / key
        if text:
            with open_replacement(path) as stream:
                stream.write(text.encode())
        return path.read_text() if path.exists() else ""

    def alone(self, name: str, waiting: Callable[[], None] = lambda: None) -> AbstractContextManager[None]:
        """Hold a named lock during a `with` block. If the lock is taken, call `waiting`, and then wait for the lock."""
        return hold_flock(self._root / "locks" / name, waiting)

    @contextmanager
    def scratch(self) -> Iterator[Path]:
        """Yield a private temporary directory on the store's file system. Also deletes those left by killed processes."""
        with self.alone("tmp"):
            self._sweep()
            folder = Path(tempfile.mkdtemp(dir=self._root / "tmp"))
            owner = (folder / ".owner").open("w")
            fcntl.flock(owner, fcntl.LOCK_EX)
        try:
            yield folder
        finally:
            shutil.rmtree(folder, ignore_errors=True)
            owner.close()

    def _sweep(self) -> None:
        """Delete the temporary directories of processes that have ended, whose locks are therefore released."""
        for folder in (self._root / "tmp").iterdir():
            try:
                with (folder / ".owner").open("w") as owner:
                    fcntl.flock(owner, fcntl.LOCK_EX | fcntl.LOCK_NB)
            except BlockingIOError:
                continue
            except OSError:  # half made, or being removed by its owner
                pass
            shutil.rmtree(folder, ignore_errors=True)


def image_key(ref: str, digest: str) -> str:
    """Return the key under which the archive of an image with that name and manifest is remembered."""
    return hashlib.sha256(f"archive {ref} {digest}".encode()).hexdigest()


def mirror_listing_key(sha256: str) -> str:
    """Return the key of the note which records that a mirror's index lists this content."""
    return f"listed-{sha256}"


def _digest(path: Path) -> str:
    with path.open("rb") as stream:
        return hashlib.file_digest(stream, "sha256").hexdigest()


def _mark_verified(path: Path) -> None:
    if path.stat().st_mtime != _VERIFIED_MTIME:
        os.utime(path, (_VERIFIED_MTIME, _VERIFIED_MTIME))
