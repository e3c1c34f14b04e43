"""Remembers the files that an import wrote, until this computer applies a spec. Until then, newer files may replace them."""

from __future__ import annotations

import hashlib
import json
from collections.abc import Mapping
from contextlib import suppress
from dataclasses import asdict, dataclass
from pathlib import Path
from typing import Any

from sloth.files.atomic_write import explain_write_errors, replace_file
from sloth.files.data_and_cache_directories import cluster_dir
from sloth.files.directory_helpers import private


@dataclass(frozen=True, kw_only=True)
class ImportNote:
    """The files that sloth has written to the spec's directory. Any difference from them is an edit by the user."""

    files: Mapping[str, str]  # real path -> digest
    document: Mapping[str, Any]  # the spec in those files, as loaded
    run: str  # with `saves`, the state that they belong to
    saves: int


def digest_file(data: bytes) -> str:
    return hashlib.sha256(data).hexdigest()


def read_import_note(root: Path, cluster: str) -> ImportNote | None:
    """Return the note; None if there is none, or if it cannot be read."""
    try:
        return ImportNote(**json.loads(_note_path(root, cluster).read_bytes()))
    except (OSError, ValueError, TypeError):
        return None


def write_import_note(root: Path, cluster: str, note: ImportNote) -> None:
    """Replace the note. Raises StateError."""
    path = _note_path(root, cluster)
    with explain_write_errors(path.parent):
        private(path.parent)
        replace_file(path, json.dumps(asdict(note)).encode())


def forget_import_note(root: Path, cluster: str) -> None:
    with suppress(OSError):
        _note_path(root, cluster).unlink()


def _note_path(root: Path, cluster: str) -> Path:
    return cluster_dir(root, cluster) / "import.json"
