"""Caches what this machine has seen at a backup location. Nodes can write to the location, but not to this cache.

The cache is not part of the state, because `status` and `list` take no lock. Lines are only appended, so several runs can share
the file.
"""

from __future__ import annotations

import hashlib
import json
import os
from collections.abc import Mapping
from contextlib import suppress
from functools import cached_property
from pathlib import Path
from typing import Literal

from sloth.files.atomic_write import replace_file
from sloth.files.directory_helpers import private
from sloth.object_store.object_version import Version

# manifest: backup -> pin; note: file -> text; sound, unsound: file -> its version; inventory: fingerprint of a key -> `yes`
# untouched: backup -> digest of its ETags when all files were originals; digest: `FILE ETAG` of an overwritten file -> SHA-256
# unchecked: backup -> digest that was pinned while the bucket refused to list versions
# signed: a group of WAL batches -> digest of their verified names
Kind = Literal["manifest", "note", "sound", "unsound", "inventory", "untouched", "digest", "unchecked", "signed"]
_MAX_STALE_LINES = 1000  # outdated ones, before the file is written again


class Seen:
    """A local cache of values by kind and name. Without `path`, or if `saves` is false, new values last only for this run."""

    def __init__(self, path: Path | None = None, *, saves: bool = True) -> None:
        self._path = path
        self._saves = saves
        self.inherited: dict[tuple[Kind, str], str] | None = None  # from the inventory at the place; None = not read yet
        self.reported: dict[str, set[str]] = {}  # backup -> digests of the manifest that nodes say they have sent
        self.earlier: dict[str, Version] = {}  # overwritten file -> its original, which this run reads instead
        self.readable: set[str] = set()  # objects of which this run has read a byte
        self.manifests: dict[tuple[str, str], bytes] = {}  # backup and version -> what this run has read
        self.damaged: dict[str, str] = {}  # file -> what this run has found wrong with it
        self.grouped: tuple[Mapping[str, int], Mapping[str, list[str]]] = ({}, {})  # a listing, and its files by backup
        self.lacks_versions = False  # the bucket has refused this run their list

    def without_saving(self) -> Seen:
        """Return a view of the same values that saves nothing, for a run that must not add to the cache."""
        return Seen(self._path, saves=False)

    def get(self, kind: Kind, name: str) -> str:
        """Return the value, or ""."""
        return self._values.get((kind, name)) or (self.inherited or {}).get((kind, name), "")

    def list_all(self, kind: Kind) -> Mapping[str, str]:
        """Return all values of `kind`, by name."""
        return {name: value for (of, name), value in {**(self.inherited or {}), **self._values}.items() if of == kind and value}

    def put(self, kind: Kind, name: str, value: str) -> None:
        """Remember a value; "" deletes it. Write errors are ignored, because a read-only home must not stop a restore."""
        if self._values.get((kind, name), "") == value:
            return
        self._values[kind, name] = value
        if self._path and self._saves:
            with suppress(OSError):
                private(self._path.parent)
                with open(os.open(self._path, os.O_WRONLY | os.O_CREAT | os.O_APPEND, 0o600), "ab") as stream:
                    stream.write(_format_line(kind, name, value))

    @cached_property
    def _values(self) -> dict[tuple[Kind, str], str]:
        values: dict[tuple[Kind, str], str] = {}
        if self._path is None:
            return values
        with suppress(OSError):
            lines = self._path.read_bytes().splitlines()
            for line in lines:
                with suppress(ValueError, TypeError):  # cut off by a crash
                    kind, name, value = json.loads(line)
                    values[kind, name] = value
            values = {key: value for key, value in values.items() if value}
            if self._saves and len(lines) > len(values) + _MAX_STALE_LINES:
                replace_file(self._path, b"".join(_format_line(*key, value) for key, value in values.items()))
        return values


def locate_cache_file(root: Path, cluster: str, address: str) -> Path:
    """Return the path of the cache file for a cluster and a backup location, in sloth's data directory."""
    return root / "seen" / f"{cluster}-{hashlib.sha256(address.encode()).hexdigest()[:16]}.jsonl"


def _format_line(kind: Kind, name: str, value: str) -> bytes:
    return b"\n" + json.dumps([kind, name, value]).encode()
