"""One version of an object in a bucket with versioning."""

from __future__ import annotations

from dataclasses import dataclass


@dataclass(frozen=True)
class Version:
    """One version of an object, as the bucket lists it."""

    id: str
    tag: str  # its ETag
    size: int  # bytes
