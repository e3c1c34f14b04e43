"""Writes a local file or directory as a tar stream in the GNU format, which every `tar` reads."""

from __future__ import annotations

import os
import stat
import tarfile
from collections.abc import Iterator
from pathlib import Path

from sloth.errors import UsageError
from sloth.kube.streams.websocket_channels import FRAME_SIZE

_RECORD = 512


class Pack:
    """An iterable tar stream. With `follow`, the targets of links are sent instead of links. `left_out` lists skipped paths."""

    def __init__(self, source: Path, name: str, *, follow: bool = False) -> None:
        self.source, self.name = source, name
        self._stat = os.stat if follow else os.lstat
        self.files, self.bytes = 0, 0
        self.left_out: list[tuple[str, str]] = []
        self._seen: set[tuple[int, int]] = set()  # folders on the way down: a link may lead back up

    def __iter__(self) -> Iterator[bytes]:
        """Yield the blocks of the tar stream. Raises UsageError if a file cannot be read."""
        held = bytearray()
        for piece in self._pack_entry(self.source, self.name):
            if len(held) + len(piece) < FRAME_SIZE:
                held += piece
                continue
            if held:
                yield bytes(held)
                held.clear()
            yield piece
        yield bytes(held) + bytes(2 * _RECORD)

    def _pack_entry(self, path: Path, name: str) -> Iterator[bytes]:
        try:
            found = self._stat(path)
            info = _build_tar_header(path, name, found)
            if info is None:
                self.left_out.append((str(path), "neither a file, a directory nor a link"))
                return
            yield info.tobuf(tarfile.GNU_FORMAT, "utf-8", "surrogateescape")
            if info.isreg():
                yield from self._read_file_contents(path, info.size)
            elif info.isdir():
                yield from self._pack_directory(path, name, (found.st_dev, found.st_ino))
            self.files += not info.isdir()
        except OSError as error:
            raise UsageError(
                "kube/copy-read", f"cannot read {path}", detail=str(error.strerror), hint=f"ls -ld {path}"
            ) from error

    def _pack_directory(self, path: Path, name: str, folder: tuple[int, int]) -> Iterator[bytes]:
        if folder in self._seen:
            self.left_out.append((str(path), "a link that leads back to a directory above it"))
            return
        self._seen.add(folder)
        for child in sorted(os.listdir(path)):
            yield from self._pack_entry(path / child, f"{name}/{child}")
        self._seen.discard(folder)

    def _read_file_contents(self, path: Path, size: int) -> Iterator[bytes]:
        """Yield exactly as many bytes of the file as its header states, even if the file is changing."""
        with path.open("rb", buffering=0) as stream:
            left = size
            while left:
                piece = stream.read(min(FRAME_SIZE, left))
                if not piece:
                    raise UsageError(
                        "kube/copy-changed", f"{path} became shorter while it was being copied", hint="copy it again"
                    )
                left -= len(piece)
                self.bytes += len(piece)
                yield piece
        yield bytes(-size % _RECORD)


def _build_tar_header(path: Path, name: str, found: os.stat_result) -> tarfile.TarInfo | None:
    """Build the tar header for a path. Owners are left out, because this machine's user ids mean nothing in a container."""
    info = tarfile.TarInfo(name)
    info.mode, info.mtime = stat.S_IMODE(found.st_mode), int(found.st_mtime)
    if stat.S_ISREG(found.st_mode):
        info.size = found.st_size
    elif stat.S_ISDIR(found.st_mode):
        info.type = tarfile.DIRTYPE
    elif stat.S_ISLNK(found.st_mode):
        info.type, info.linkname = tarfile.SYMTYPE, os.readlink(path)
    else:
        return None
    return info
