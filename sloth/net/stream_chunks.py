"""Splits a byte stream into parts of a fixed size, which can be sent and retried one by one."""

from __future__ import annotations

from collections.abc import Iterable, Iterator


def split_into_parts(pieces: Iterable[bytes], size: int) -> Iterator[bytearray]:
    """Yield the bytes of `pieces` in parts of `size` bytes. The last part may be shorter, and no part is empty."""
    part = bytearray()
    for piece in pieces:
        rest = memoryview(piece)
        while rest:
            room = size - len(part)
            part += rest[:room]
            rest = rest[room:]
            if len(part) == size:
                yield part
                part = bytearray()
    if part:
        yield part
