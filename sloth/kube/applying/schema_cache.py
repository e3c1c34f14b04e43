"""Caches schemas in files by their hash, so clusters of one version share them. An unreadable file counts as a cache miss."""

from __future__ import annotations

import contextlib
from pathlib import Path
from typing import Any

import msgspec

from sloth.files.atomic_write import replace_file
from sloth.files.directory_helpers import private


class SchemasFile:
    """A schema cache with one file for each document in the directory `folder`."""

    def __init__(self, folder: Path) -> None:
        self._folder = folder

    def load(self, digest: str) -> dict[str, Any] | None:
        """Return the cached schemas for `digest`, or None."""
        try:
            return msgspec.msgpack.decode((self._folder / f"{digest}.msgpack").read_bytes(), type=dict[str, Any])
        except (OSError, msgspec.DecodeError, msgspec.ValidationError):
            return None

    def save(self, digest: str, schemas: dict[str, Any]) -> None:
        """Cache the schemas under `digest`. Write errors are ignored."""
        with contextlib.suppress(OSError):
            private(self._folder)
            replace_file(self._folder / f"{digest}.msgpack", msgspec.msgpack.encode(schemas))
