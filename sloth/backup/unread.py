"""Finds the files of a backup that this machine cannot read. An unreadable file is not necessarily damaged."""

from __future__ import annotations

import os
from collections.abc import Mapping
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass
from functools import partial
from pathlib import Path
from shlex import quote

from sloth.backup.manifest import Manifest
from sloth.backup.names import cluster_of
from sloth.backup.pins import list_files
from sloth.backup.place import Place
from sloth.errors import StateError

EXPLAIN = "sloth explain backup/unreadable"
_REQUESTS = 16  # side by side


@dataclass(frozen=True)
class Unread:
    """A file that could not be read."""

    file: str
    cause: str
    hint: str = EXPLAIN

    @property
    def summary(self) -> str:
        return f"cannot read {self.file}: {self.cause}"

    def as_error(self, detail: str = "sloth takes older data only from a backup that you name: sloth backup list") -> StateError:
        return StateError("backup/unreadable", self.summary, detail=detail, hint=self.hint)


def explain_unread(file: str, error: StateError) -> Unread:
    """Describe a read error of the backup location. It concerns `file`, unless `error` names another file of the same backup."""
    backup, cause = file.partition(".")[0], error.__cause__
    path = Path(getattr(cause, "filename", None) or error.where)
    if path.name.startswith(backup):
        file = path.name
    if isinstance(cause, PermissionError) and cause.filename:
        # The nodes of earlier releases have left all of their files to root.
        return Unread(file, "permission denied", f"sudo chown -h {os.geteuid()} {quote(str(path.parent))}/{cluster_of(backup)}-*")
    if isinstance(cause, OSError) and cause.strerror:
        return Unread(file, cause.strerror)
    if error.code == "state/archived":
        return Unread(file, "it is in an archive tier", error.hint)
    return Unread(file, "the bucket denies access to it" if error.code == "state/denied" else error.summary)


def find_unread(location: Place, manifest: Manifest, files: Mapping[str, int]) -> list[Unread]:
    """Find unreadable files by reading one byte of the archive and of each volume backup.

    A listing also shows unreadable files.
    """
    due = [
        file for file, size, _, _ in list_files(manifest) if files.get(file) == size > 0 and file not in location.seen.readable
    ]
    if location.address.startswith("file:"):  # a thread on a mount that hangs would keep sloth from ending
        return list(filter(None, (_try_reading(location, file) for file in due)))
    with ThreadPoolExecutor(_REQUESTS) as pool:
        found = list(filter(None, pool.map(partial(_try_reading, location), due)))
    location.seen.readable |= set(due) - {unread.file for unread in found}
    return found


def _try_reading(location: Place, file: str) -> Unread | None:
    try:
        location.head(file, 1)
    except StateError as error:
        return explain_unread(file, error)
    return None
