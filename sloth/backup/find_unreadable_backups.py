"""Finds the files of a backup that this machine cannot read. An unreadable file is not necessarily damaged."""

from __future__ import annotations

import os
from collections.abc import Mapping
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass
from functools import partial
from pathlib import Path
from shlex import quote

from sloth.backup.detect_replaced_backups import list_expected_files
from sloth.backup.location import BackupLocation
from sloth.backup.manifest import Manifest
from sloth.backup.names import parse_cluster_name
from sloth.errors import StateError

EXPLAIN = "sloth explain backup/unreadable"
_PARALLEL_REQUESTS = 16  # side by side


@dataclass(frozen=True)
class UnreadableFile:
    """A file that could not be read."""

    file: str
    cause: str
    hint: str = EXPLAIN

    @property
    def summary(self) -> str:
        return f"cannot read {self.file}: {self.cause}"

    def as_error(self, detail: str = "sloth takes older data only from a backup that you name: sloth backup list") -> StateError:
        return StateError("backup/unreadable", self.summary, detail=detail, hint=self.hint)


def describe_read_failure(file: str, error: StateError) -> UnreadableFile:
    """Describe a read error of the backup location. It concerns `file`, unless `error` names another file of the same backup."""
    backup, cause = file.partition(".")[0], error.__cause__
    path = Path(getattr(cause, "filename", None) or error.where)
    if path.name.startswith(backup):
        file = path.name
    if isinstance(cause, PermissionError) and cause.filename:
        # The nodes of earlier releases have left all of their files to root.
        return UnreadableFile(
            file, "permission denied", f"sudo chown -h {os.geteuid()} {quote(str(path.parent))}/{parse_cluster_name(backup)}-*"
        )
    if isinstance(cause, OSError) and cause.strerror:
        return UnreadableFile(file, cause.strerror)
    if error.code == "state/archived":
        return UnreadableFile(file, "it is in an archive tier", error.hint)
    return UnreadableFile(file, "the bucket denies access to it" if error.code == "state/denied" else error.summary)


def find_unreadable_files(location: BackupLocation, manifest: Manifest, files: Mapping[str, int]) -> list[UnreadableFile]:
    """Find unreadable files by reading one byte of the archive and of each volume backup.

    A listing also shows unreadable files.
    """
    due = [
        file
        for file, size, _, _ in list_expected_files(manifest)
        if files.get(file) == size > 0 and file not in location.seen.readable
    ]
    if location.address.startswith("file:"):  # a thread on a mount that hangs would keep sloth from ending
        return list(filter(None, (_try_reading(location, file) for file in due)))
    with ThreadPoolExecutor(_PARALLEL_REQUESTS) as pool:
        found = list(filter(None, pool.map(partial(_try_reading, location), due)))
    location.seen.readable |= set(due) - {unread.file for unread in found}
    return found


def _try_reading(location: BackupLocation, file: str) -> UnreadableFile | None:
    try:
        location.head(file, 1)
    except StateError as error:
        return describe_read_failure(file, error)
    return None
