"""Caches discovery results between runs, in one file per server. An unreadable file counts as a cache miss."""

from __future__ import annotations

import contextlib
from pathlib import Path

import msgspec

from sloth.files.directory_helpers import private
from sloth.kube.discovery import Found


class KindsFile:
    """A file below `folder`, named after the cluster's digest and replaced as a whole."""

    def __init__(self, folder: Path, cluster_id: str) -> None:
        self._path = folder / f"{cluster_id}.msgpack"

    def load(self) -> Found | None:
        """Return the cached discovery result, or None."""
        try:
            return msgspec.msgpack.decode(self._path.read_bytes(), type=Found)
        except (OSError, msgspec.DecodeError, msgspec.ValidationError):
            return None

    def save(self, found: Found) -> None:
        """Cache the discovery result. Write errors are ignored."""
        from sloth.files.atomic_write import replace_file  # most runs only load

        with contextlib.suppress(OSError):
            private(self._path.parent)
            replace_file(self._path, msgspec.msgpack.encode(found))
