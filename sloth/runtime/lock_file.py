"""Finds the sloth.lock of a spec."""

from __future__ import annotations

from pathlib import Path
from typing import TYPE_CHECKING

from sloth.errors import StateError

if TYPE_CHECKING:
    from sloth.artifacts.lock_file import Lock
    from sloth.config.load import Loaded

LOCK = "sloth.lock"


def spec_folder(loaded: Loaded) -> Path | None:
    """Folder of the spec; None if it is not from a file."""
    spec = Path(loaded.files[0])
    return spec.resolve().parent if spec.is_file() else None


def lock_path(loaded: Loaded) -> Path | None:
    """Path of sloth.lock next to the spec; None if the spec is not from a file."""
    folder = spec_folder(loaded)
    return folder / LOCK if folder else None


def peek_lock(spec_file: Path | str) -> Lock:
    """Read sloth.lock beside a spec. A damaged file counts as empty, because the commands that install something report it."""
    from sloth.artifacts.lock_file import Lock, read_lock

    file = Path(spec_file)
    try:
        return read_lock(file.resolve().with_name(LOCK) if file.is_file() else None)
    except StateError:
        return Lock(None)
