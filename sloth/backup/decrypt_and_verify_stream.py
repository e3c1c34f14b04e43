"""Decrypts and verifies a backup file as a stream on this machine."""

from __future__ import annotations

import hashlib
import io
from collections.abc import Generator, Iterable
from itertools import chain
from typing import Any

from sloth.backup import cms_decryption
from sloth.backup.rewrap_age_header import MAGIC, MAX_HEADER, decrypt_header
from sloth.model.secret import Secret

_CHUNK_BYTES = 1 << 20  # bytes


class DamagedFileError(Exception):
    """Raised if the stored bytes are wrong. A failure to read the bytes never raises this error."""

    def __init__(self, summary: str, detail: str = "") -> None:
        super().__init__(summary)
        self.summary = summary
        self.detail = detail


class ChunkStream(io.RawIOBase):
    """A readable stream over chunks of bytes, which computes the digest of what was read."""

    def __init__(self, pieces: Iterable[bytes]) -> None:
        self.digest = hashlib.sha256()
        self._pieces = filter(None, pieces)
        self._rest = memoryview(b"")

    def readable(self) -> bool:
        return True

    def readinto(self, buffer: Any) -> int:
        if not self._rest:
            self._rest = memoryview(next(self._pieces, b""))
            self.digest.update(self._rest)
        count = min(len(buffer), len(self._rest))
        buffer[:count] = self._rest[:count]
        self._rest = self._rest[count:]
        return count

    def finish(self) -> str:
        """Read the rest, and return the SHA-256 of all pieces."""
        for piece in self._pieces:
            self.digest.update(piece)
        return self.digest.hexdigest()


def require_digest(title: str, expected: str, found: str) -> None:
    """Raise Damage if the digests differ."""
    if found != expected:
        raise DamagedFileError(f"{title} does not match its manifest", f"expected sha256 {expected}\nfound    sha256 {found}")


def decrypt_chunks(pieces: Iterable[bytes], *, sha256: str, key: Secret, title: str) -> Generator[bytes, None, None]:
    """Yield the decrypted content of a CMS file.

    Raises Damage, at the latest after the last chunk, so trust no chunk before the end.
    """
    source = ChunkStream(pieces)
    try:
        yield from cms_decryption.decrypt(io.BufferedReader(source, _CHUNK_BYTES), key)
    except cms_decryption.DecryptionError as error:
        require_digest(title, sha256, source.finish())
        raise DamagedFileError(f"cannot open {title}: {error}") from error
    require_digest(title, sha256, source.finish())


def verify_chunks(pieces: Iterable[bytes], *, sha256: str, key: Secret, title: str) -> None:
    """Check a file's digest, and that `key` decrypts the file. For an age file, only the header is decrypted. Raises Damage."""
    rest = iter(pieces)
    head = b""
    for piece in rest:
        head += piece
        if len(head) >= MAX_HEADER:
            break
    whole = chain([head], rest)
    if not head.startswith(MAGIC):
        for _ in decrypt_chunks(whole, sha256=sha256, key=key, title=title):
            pass
        return
    require_digest(title, sha256, ChunkStream(whole).finish())
    try:
        decrypt_header(head, key)
    except cms_decryption.DecryptionError as error:
        raise DamagedFileError(f"cannot open {title}: {error}") from error
