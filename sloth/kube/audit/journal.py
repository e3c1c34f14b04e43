"""Writes the audit log: entries are appended under a lock, hash-chained, and synced before the logged call is sent.

Several processes and threads may write one log. Threads that wait for the disk at the same time share one fsync.
"""

from __future__ import annotations

import os
import threading
from collections.abc import Iterator, Mapping
from contextlib import contextmanager, suppress
from pathlib import Path
from typing import Any

from sloth.errors import StateError
from sloth.files.directory_helpers import private
from sloth.kube.audit import files
from sloth.kube.audit.files import Head
from sloth.kube.audit.hash_chain import ChainPosition, build_torn_line_entry, sealed, verify_line_hash

LIMIT = 64 << 20  # bytes of a file, after which a new one is begun


class Journal:
    """Writes one audit log in its own directory. `keep` is the number of rotated files to keep; 0 keeps all."""

    def __init__(self, folder: Path, *, limit: int = LIMIT, keep: int = 0) -> None:
        self.folder, self._limit, self._keep = folder, limit, keep
        self._lock, self._syncing = threading.Lock(), threading.Lock()
        self._handle = -1
        self._known: tuple[int, int, ChainPosition] | None = None  # inode, size and last mark as we left them
        self._written = self._synced = ChainPosition()

    def append(self, entry: Mapping[str, Any], *, durable: bool) -> int:
        """Append an entry and return its number. With `durable`, the entry is on disk on return. Raises StateError."""
        with self._translate_os_errors():
            with self._lock:
                private(self.folder)
                with files.lock_log(self.folder):
                    mark = self._append(entry)
            if durable:
                self._sync(mark)
        return mark.seq

    def close(self) -> None:
        """Sync all entries to disk and close the file. The log can be written to again later. Raises StateError."""
        with self._translate_os_errors():
            if self._handle >= 0:
                self._sync(self._written)
            with self._lock:
                self._close_handle()

    def _append(self, entry: Mapping[str, Any]) -> ChainPosition:
        size = self._open_current_file()
        known = self._known
        if known and known[:2] == (os.fstat(self._handle).st_ino, size):
            mark, before = known[2], b""
        else:
            mark, before = self._recover_position(size)
        data, after = sealed(entry, mark)
        if size and size + len(before) + len(data) > self._limit:
            self._write(before, size)
            self._rotate(mark)
            size, before = self._open_current_file(), b""
        size = self._write(before + data, size)
        self._known = (os.fstat(self._handle).st_ino, size, after)
        self._written = after
        return after

    def _open_current_file(self) -> int:
        """Ensure that the current file is open, whichever process created it, and return its size."""
        if self._handle >= 0:
            with suppress(FileNotFoundError):
                if os.path.samestat(os.fstat(self._handle), (self.folder / files.CURRENT).stat()):
                    return os.fstat(self._handle).st_size
            self._close_handle()
        self._handle = files.open_current(self.folder)
        return os.fstat(self._handle).st_size

    def _close_handle(self) -> None:
        if self._handle >= 0:
            os.close(self._handle)
        self._handle, self._known = -1, None

    def _recover_position(self, size: int) -> tuple[ChainPosition, bytes]:
        """Return the position to continue from, and the lines to write first to report a torn line or missing lines."""
        head = files.read_head(self.folder)
        old = files.list_rotated_files(self.folder)
        if head is None and not size and not old:
            files.write_head(self.folder, Head())
            files.sync_directory(self.folder)
            return ChainPosition(), b""
        last, fragment = files.read_last_line(self._handle, size)
        mark = verify_line_hash(last) if last else self._read_rotated_position(old)
        lines = b"\n" if fragment else b""
        if fragment and mark:
            # Cut short in a crash, so nobody was told that it is there: it stays, and is named.
            line, mark = sealed(build_torn_line_entry(fragment), mark)
            lines += line
        known = head.last if head else ChainPosition()
        if head is None or mark is None or mark.seq < known.seq or (mark.seq == known.seq and mark != known):
            line, mark = sealed({"event": "gap", "head": known.seq}, mark or known)
            lines += line
            files.write_head(self.folder, head or Head())
        return mark, lines

    def _read_rotated_position(self, old: list[Path]) -> ChainPosition | None:
        """Return the position of the last line of the newest rotated file."""
        if not old:
            return ChainPosition()
        handle = os.open(old[-1], os.O_RDONLY | os.O_CLOEXEC)
        try:
            return verify_line_hash(files.read_last_line(handle, os.fstat(handle).st_size)[0])
        finally:
            os.close(handle)

    def _write(self, data: bytes, size: int) -> int:
        """Append all of `data` or nothing, and return the new file size."""
        done = 0
        try:
            while done < len(data):
                done += os.write(self._handle, data[done:])
        except OSError:
            with suppress(OSError):
                os.ftruncate(self._handle, size)  # under the lock, and nobody was told that it is there
            raise
        return size + done

    def _rotate(self, last: ChainPosition) -> None:
        os.fsync(self._handle)
        old = files.list_rotated_files(self.folder)
        head = files.read_head(self.folder) or Head()
        first = files.parse_last_line_number(old[-1]) + 1 if old else head.before.seq + 1
        path = self.folder / files.format_rotated_name(first, last.seq)
        os.rename(self.folder / files.CURRENT, path)
        os.fchmod(self._handle, 0o400)
        self._close_handle()
        before, gone = head.before, [*old, path][: -self._keep] if self._keep else []
        if gone:
            before = self._read_rotated_position(gone) or before
        files.write_head(self.folder, Head(before, last))
        for each in gone:
            each.unlink()
        files.sync_directory(self.folder)
        self._synced = last

    def _sync(self, mark: ChainPosition) -> None:
        with self._syncing:
            if self._synced.seq >= mark.seq:
                return  # another thread's fsync has covered it
            with self._lock:
                if self._handle < 0:
                    return  # its file is full, and was synced then
                handle, upto = os.dup(self._handle), self._written
            try:
                os.fsync(handle)
            finally:
                os.close(handle)
            with files.lock_log(self.folder):
                head = files.read_head(self.folder)
                if head and head.last.seq < upto.seq:
                    files.write_head(self.folder, Head(head.before, upto))
            self._synced = upto

    @contextmanager
    def _translate_os_errors(self) -> Iterator[None]:
        try:
            yield
        except OSError as error:
            raise StateError(
                "kube/audit-not-written",
                "cannot write the audit log: the change was not sent",
                detail=str(error),
                where=str(self.folder),
                hint=f"df -h {self.folder}",
            ) from error
