"""Parses an untrusted tar stream incrementally and without I/O, into entries and pieces of their contents.

The format: POSIX.1-1988 ustar, GNU's long names, pax headers (tar(5); pax, "ustar Interchange Format"). Single headers are read
by `tarfile.TarInfo`, which checks their sum. `tarfile` itself wants to pull from a file, where here bytes are pushed.
"""

from __future__ import annotations

import tarfile
from collections.abc import Mapping
from dataclasses import dataclass
from typing import Literal, TypeAlias

from sloth.errors import KubernetesError

Kind: TypeAlias = Literal["file", "directory", "symlink", "hardlink", "other"]
_BLOCK = 512
_MAX_HEADER_BYTES = 1024 * 1024  # bytes of a header's own contents: names are at most 4096 long
_KINDS: Mapping[bytes, Kind] = {
    tarfile.REGTYPE: "file", tarfile.AREGTYPE: "file", tarfile.CONTTYPE: "file", tarfile.DIRTYPE: "directory",
    tarfile.SYMTYPE: "symlink", tarfile.LNKTYPE: "hardlink",
}  # fmt: skip
_DATALESS = frozenset({tarfile.DIRTYPE, tarfile.SYMTYPE, tarfile.LNKTYPE, tarfile.CHRTYPE, tarfile.BLKTYPE, tarfile.FIFOTYPE})
_META = frozenset({tarfile.GNUTYPE_LONGNAME, tarfile.GNUTYPE_LONGLINK, tarfile.XHDTYPE, tarfile.XGLTYPE, tarfile.SOLARIS_XHDTYPE})


@dataclass(frozen=True, slots=True)
class Entry:
    """One member. Names are as they were sent: do not trust them. Bytes that are no UTF-8 are surrogates, as in `os.fsdecode`."""

    name: str
    kind: Kind
    size: int = 0
    mode: int = 0o644
    mtime: float = 0.0
    link: str = ""


class TarReader:
    """An incremental tar parser. `feed` returns each entry followed by its contents; `finish` checks for completeness."""

    def __init__(self) -> None:
        self._buffer = bytearray()
        self._left = 0  # bytes of contents that are yet to come
        self._padding = 0
        self._meta: bytes | None = None  # the type of a header whose contents are being collected
        self._name, self._link = "", ""  # of the next entry, from GNU headers
        self._pax: dict[str, str] = {}
        self._ended = False

    def feed(self, data: bytes) -> list[Entry | bytes]:
        """Parse `data`, and return the entries and pieces of content in it. Raises KubernetesError for an invalid archive."""
        if self._ended:
            return []
        found: list[Entry | bytes] = []
        if data and self._left and self._meta is None and not self._buffer:  # most of what comes: contents, without a copy
            piece, data = data[: self._left], data[self._left :]
            self._left -= len(piece)
            found.append(piece)
        self._buffer += data
        while self._step(found):
            pass
        return found

    def finish(self) -> None:
        """Raise KubernetesError if the archive is incomplete."""
        if not self._ended:
            raise _build_archive_error("it ends in the middle")

    def _step(self, found: list[Entry | bytes]) -> bool:
        """Parse the next part of the archive. Return False if more bytes are needed."""
        if self._ended:
            self._buffer.clear()
            return False
        if self._meta is not None:
            return self._read_extended_header()
        if self._left or self._padding:
            return self._consume_contents(found)
        if len(self._buffer) < _BLOCK:
            return False
        block = bytes(self._buffer[:_BLOCK])
        del self._buffer[:_BLOCK]
        self._parse_header(block, found)
        return True

    def _consume_contents(self, found: list[Entry | bytes]) -> bool:
        if not self._buffer:
            return False
        if self._left:
            piece = bytes(self._buffer[: self._left])
            del self._buffer[: self._left]
            self._left -= len(piece)
            found.append(piece)
        elif self._padding:
            gone = min(self._padding, len(self._buffer))
            del self._buffer[:gone]
            self._padding -= gone
        return True

    def _read_extended_header(self) -> bool:
        """Read the contents of a GNU or pax header that describes the next entry. Return False if more bytes are needed."""
        if len(self._buffer) < self._left + self._padding:
            return False
        text = bytes(self._buffer[: self._left])
        del self._buffer[: self._left + self._padding]
        kind, self._meta, self._left, self._padding = self._meta, None, 0, 0
        if kind == tarfile.GNUTYPE_LONGNAME:
            self._name = _decode_name(text)
        elif kind == tarfile.GNUTYPE_LONGLINK:
            self._link = _decode_name(text)
        elif kind != tarfile.XGLTYPE:  # a global header tells nothing that counts here
            self._pax = _parse_pax_records(text)
        return True

    def _parse_header(self, block: bytes, found: list[Entry | bytes]) -> None:
        try:
            info = tarfile.TarInfo.frombuf(block, "utf-8", "surrogateescape")
        except tarfile.EOFHeaderError:  # type: ignore[attr-defined]
            self._ended = True
            return
        except tarfile.HeaderError as error:
            raise _build_archive_error(str(error)) from error
        if info.size < 0:
            raise _build_archive_error("a size below nothing")
        if info.type in _META:
            if info.size > _MAX_HEADER_BYTES:
                raise _build_archive_error("a header of more than 1 MiB")
            self._meta = info.type
        self._left = 0 if info.type in _DATALESS else self._read_entry_size(info)
        self._padding = -self._left % _BLOCK
        if self._meta is None:
            found.append(self._build_entry(info))
            self._name, self._link, self._pax = "", "", {}

    def _read_entry_size(self, info: tarfile.TarInfo) -> int:
        text = "" if info.type in _META else self._pax.get("size", "")
        if not text:
            return info.size
        if not (text.isascii() and text.isdigit() and len(text) < 20):
            raise _build_archive_error("a size that is not a number")
        return int(text)

    def _build_entry(self, info: tarfile.TarInfo) -> Entry:
        if info.type == tarfile.GNUTYPE_SPARSE or any(key.startswith("GNU.sparse") for key in self._pax):
            raise _build_archive_error("it has sparse files, in a form of GNU tar's own")
        name = self._pax.get("path") or self._name or info.name
        link = self._pax.get("linkpath") or self._link or info.linkname
        return Entry(name, _KINDS.get(info.type, "other"), self._left, info.mode, float(info.mtime), link)


def _decode_name(data: bytes) -> str:
    return data.split(b"\0", 1)[0].decode("utf-8", "surrogateescape")


def _parse_pax_records(data: bytes) -> dict[str, str]:
    """The records of a pax header, each a line `LENGTH key=value` with its own length. Raises KubernetesError."""
    found = {}
    while data:
        number, _, _ = data.partition(b" ")
        length = int(number) if number.isdigit() and len(number) < 10 else 0
        record = data[len(number) + 1 : length]
        key, equals, value = record.partition(b"=")
        if not equals or not value.endswith(b"\n") or length > len(data):
            raise _build_archive_error("a broken pax header")
        found[key.decode("utf-8", "surrogateescape")] = value[:-1].decode("utf-8", "surrogateescape")
        data = data[length:]
    return found


def _build_archive_error(why: str) -> KubernetesError:
    return KubernetesError(
        "kube/bad-archive",
        "cannot read the archive that the pod's `tar` sent",
        detail=why,
        hint="fill in `sloth kube exec POD -- tar --version`",
    )
