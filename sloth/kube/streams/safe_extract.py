"""Extracts the entries of an untrusted archive below one directory, and never outside of that directory.

Each path component is opened relative to its parent directory, without following links (openat, O_NOFOLLOW). So no name or link
in the archive, and no existing link, can lead outside. Each file is written under a temporary name first, so that only complete
files appear.
"""

from __future__ import annotations

import os
import secrets
import stat
from collections.abc import Sequence
from pathlib import Path, PurePosixPath

from sloth.errors import KubernetesError
from sloth.kube.streams.tar_reader import Entry
from sloth.model.text_formatting import make_printable

_OPEN_DIRECTORY_FLAGS = os.O_RDONLY | os.O_DIRECTORY | os.O_NOFOLLOW | os.O_CLOEXEC
_CREATE_FILE_FLAGS = os.O_WRONLY | os.O_CREAT | os.O_EXCL | os.O_NOFOLLOW | os.O_CLOEXEC


class Extraction:
    """Writes the archive's entries below `base` to `folder/name`. `left_out` lists the skipped entries, with the reason.

    Modes are kept without set-id bits and without write access for others; owners are not kept. Raises KubernetesError.
    """

    def __init__(self, folder: Path, name: str, base: str) -> None:
        self.files, self.bytes = 0, 0
        self.left_out: list[tuple[str, str]] = []
        self._where = folder / name
        self._name = name
        self._base = [part for part in PurePosixPath(base).parts if part != "/"]
        self._root = os.open(folder, os.O_RDONLY | os.O_DIRECTORY | os.O_CLOEXEC)
        self._file: tuple[int, int, str, str, Entry] | None = None  # handle, folder, temporary name, name, entry
        self._left = 0
        self._written: set[tuple[str, ...]] = set()
        self._folders: list[tuple[tuple[str, ...], Entry]] = []
        self._open: tuple[tuple[str, ...], int] = ((), os.dup(self._root))

    def take(self, received: Entry | bytes) -> None:
        """Extract an entry, or write a piece of the current entry's contents."""
        try:
            if isinstance(received, bytes):
                self._write_contents(received)
            else:
                self._extract_entry(received)
        except OSError as error:
            raise self._build_write_error(error) from error

    def _build_write_error(self, error: OSError) -> KubernetesError:
        return KubernetesError(
            "kube/copy-write",
            f"cannot write {self._where}",
            detail=f"{make_printable(str(error.filename or ''))}: {error.strerror}".lstrip(": "),
            hint=f"ls -ld {self._where.parent}",
        )

    def _extract_entry(self, entry: Entry) -> None:
        parts = self._resolve_entry_path(entry.name)
        if not parts:
            return  # the folder above the one that was asked for
        self._left = entry.size
        if entry.kind == "directory":
            self._open_directory(parts)
            self._folders.append((parts, entry))
        elif entry.kind == "file":
            self._begin_file(parts, entry)
        elif entry.kind == "symlink":
            self._create_symlink(parts, entry)
        elif entry.kind == "hardlink":
            self._create_hardlink(parts, entry)
        else:
            self._skip(entry, "neither a file, a directory nor a link")

    def _resolve_entry_path(self, name: str) -> tuple[str, ...]:
        """Return an entry's destination as path components below the root. Raises KubernetesError if the entry escapes."""
        given = [part for part in name.split("/") if part not in ("", ".")]
        if name.startswith("/") or ".." in given or "\0" in name or given[: len(self._base)] != self._base[: len(given)]:
            raise KubernetesError(
                "kube/hostile-archive",
                "the pod sent a file outside of the requested directory: the copy was stopped",
                detail=make_printable(name),
                hint="do not trust this container: its `tar` sends other files than requested",
            )
        return (self._name, *given[len(self._base) :]) if len(given) >= len(self._base) else ()

    def _skip(self, entry: Entry, why: str) -> None:
        self.left_out.append((make_printable(entry.name), why))

    def _open_directory(self, parts: Sequence[str]) -> int:
        """Return a handle of the directory, which is created if it is missing. The handle is valid until the next call."""
        wanted = tuple(parts)
        if self._open[0] == wanted:
            return self._open[1]
        handle = os.dup(self._root)
        for part in wanted:
            try:
                below = _open_subdirectory(part, handle)
            finally:
                os.close(handle)
            handle = below
        os.close(self._open[1])
        self._open = wanted, handle
        return handle

    def _begin_file(self, parts: tuple[str, ...], entry: Entry) -> None:
        folder = self._open_directory(parts[:-1])
        part = f".{secrets.token_hex(6)}.part"
        handle = os.open(part, _CREATE_FILE_FLAGS, 0o600, dir_fd=folder)
        self._file = handle, os.dup(folder), part, parts[-1], entry
        self._written.add(parts)
        if not entry.size:
            self._end()

    def _write_contents(self, data: bytes) -> None:
        if self._file is None:
            return  # of an entry that is left out
        self._left -= len(data)
        self.bytes += len(data)
        view = memoryview(data)
        while view:
            view = view[os.write(self._file[0], view) :]
        if not self._left:
            self._end()

    def _end(self) -> None:
        """Give the completely written file its mode, time and final name."""
        if self._file is None:
            return
        handle, folder, part, name, entry = self._file
        os.fchmod(handle, entry.mode & 0o755 | 0o600)
        os.utime(handle, (entry.mtime, entry.mtime))
        os.rename(part, name, src_dir_fd=folder, dst_dir_fd=folder)
        os.close(handle)
        os.close(folder)
        self._file = None
        self.files += 1

    def _create_symlink(self, parts: tuple[str, ...], entry: Entry) -> None:
        if not is_link_inside_copy(len(parts) - 2, entry.link):
            self._skip(entry, f"a link that leads out of the copy: {make_printable(entry.link)}")
            return
        folder = self._open_directory(parts[:-1])
        _remove_non_directory(parts[-1], folder)
        os.symlink(entry.link, parts[-1], dir_fd=folder)
        self._written.discard(parts)
        self.files += 1

    def _create_hardlink(self, parts: tuple[str, ...], entry: Entry) -> None:
        """Create a hard link, but only to a file that came from this same archive."""
        source = self._resolve_entry_path(entry.link)
        if source not in self._written or source == parts:
            self._skip(entry, f"a second name of a file that did not come: {make_printable(entry.link)}")
            return
        above = os.dup(self._open_directory(source[:-1]))
        try:
            folder = self._open_directory(parts[:-1])
            _remove_non_directory(parts[-1], folder)
            os.link(source[-1], parts[-1], src_dir_fd=above, dst_dir_fd=folder, follow_symlinks=False)
        finally:
            os.close(above)
        self._written.add(parts)
        self.files += 1

    def finish(self) -> None:
        """Finish the extraction by setting the modes and times of the directories, deepest first."""
        try:
            for parts, entry in sorted(self._folders, key=lambda each: -len(each[0])):
                handle = self._open_directory(parts)
                os.fchmod(handle, entry.mode & 0o755 | 0o700)
                os.utime(handle, (entry.mtime, entry.mtime))
        except OSError as error:
            raise self._build_write_error(error) from error

    def close(self) -> None:
        """Close all handles, and delete a partly written file."""
        if self._file:
            handle, folder, part, *_ = self._file
            os.close(handle)
            os.unlink(part, dir_fd=folder)
            os.close(folder)
            self._file = None
        if self._root >= 0:
            os.close(self._open[1])
            os.close(self._root)
            self._root = -1


def _open_subdirectory(part: str, handle: int) -> int:
    try:
        return os.open(part, _OPEN_DIRECTORY_FLAGS, dir_fd=handle)
    except FileNotFoundError:
        os.mkdir(part, 0o755, dir_fd=handle)
        return os.open(part, _OPEN_DIRECTORY_FLAGS, dir_fd=handle)


def _remove_non_directory(name: str, folder: int) -> None:
    """Remove an existing entry to make room for a link. A directory is kept, so that creating the link fails."""
    try:
        if not stat.S_ISDIR(os.stat(name, dir_fd=folder, follow_symlinks=False).st_mode):
            os.unlink(name, dir_fd=folder)
    except FileNotFoundError:
        return


def is_link_inside_copy(depth: int, target: str) -> bool:
    """Return whether a link `depth` directories below the top of the copy (-1: the top itself) points inside the copy.

    `..` is allowed only at the start of the target. After a name, which may itself be a link, `..` could lead anywhere.
    """
    parts = [part for part in target.split("/") if part not in ("", ".")]
    ups = next((at for at, part in enumerate(parts) if part != ".."), len(parts))
    return bool(target) and not target.startswith("/") and ".." not in parts[ups:] and ups <= depth and "\0" not in target
