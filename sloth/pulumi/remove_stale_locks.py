"""Reads Pulumi's locks in a cluster's state, and removes the locks of dead Pulumi processes.

A lock is a small JSON file below `.pulumi/locks/organization/PROJECT/STACK/` that names its creator (pulumi/pulumi,
pkg/backend/diy/lock.go). Pulumi's own `cancel` command deletes all locks without asking.
"""

from __future__ import annotations

import json
import socket
from collections.abc import Iterator
from pathlib import Path
from typing import Protocol

from sloth.errors import StateError
from sloth.files.atomic_write import replace_file
from sloth.files.directory_helpers import get_file_age, private
from sloth.files.path_exists import is_dir, is_file
from sloth.pulumi.wait_for_stack_lock import ABANDONED_LOCK_SECONDS, is_pulumi_running

_FOLDER = ".pulumi/locks/organization"


class StateStorage(Protocol):
    """The storage operations needed here; implemented by `sloth.object_store.compare_and_swap_store`."""

    def names(self, folder: str) -> list[str]:
        """List the files directly in a directory. The list is empty if the directory does not exist."""

    def folders(self, folder: str) -> list[str]:
        """List the direct subdirectories of a directory."""

    def read(self, path: str) -> bytes:
        """Return the content of a file, or b"" if the file does not exist."""

    def overwrite(self, path: str, data: bytes) -> None:
        """Create or replace a file atomically."""

    def delete(self, path: str) -> None:
        """Delete a file if it exists."""

    def age(self, path: str) -> float:
        """Return the seconds since a file was written, by the storage's clock, or 0 if the file does not exist."""


class DirectoryStorage:
    """The storage operations for a local directory."""

    def __init__(self, root: Path) -> None:
        self._root = root

    def names(self, folder: str) -> list[str]:
        return sorted(path.name for path in self._list_entries(folder) if is_file(path))

    def folders(self, folder: str) -> list[str]:
        return sorted(path.name for path in self._list_entries(folder) if is_dir(path))

    def read(self, path: str) -> bytes:
        try:
            return (self._root / path).read_bytes()
        except FileNotFoundError:
            return b""

    def overwrite(self, path: str, data: bytes) -> None:
        private((self._root / path).parent)
        replace_file(self._root / path, data)

    def delete(self, path: str) -> None:
        (self._root / path).unlink(missing_ok=True)

    def age(self, path: str) -> float:
        try:
            return get_file_age(self._root / path)
        except FileNotFoundError:
            return 0.0

    def _list_entries(self, folder: str) -> Iterator[Path]:
        path = self._root / folder
        return path.iterdir() if is_dir(path) else iter(())


def unlock_all_stacks(shelf: StateStorage, project: str, below: str = "") -> list[str]:
    """Remove the locks of all stacks, and return their owners.

    Raises StateError, and removes nothing, if an owner is still running on this machine.

    Engines on other machines cannot be checked: the user of `sloth unlock` has to know.
    """
    found = {}
    folder = f"{below}{_FOLDER}/{project}"
    for stack in shelf.folders(folder):
        for name in shelf.names(f"{folder}/{stack}"):
            path = f"{folder}/{stack}/{name}"
            found[path] = _parse_lock_holder(shelf.read(path))
    for stack_path, (host, pid, who) in found.items():
        if host == socket.gethostname() and is_pulumi_running(pid):
            raise StateError(
                "engine/locked",
                f"{who} is changing this cluster's machines ({stack_path.split('/')[-2]})",
                hint="wait for that process, or stop it first",
            )
    for path in found:
        shelf.delete(path)
    return [who for _, _, who in found.values()]


def remove_dead_locks(shelf: StateStorage, project: str, stack: str, below: str = "") -> list[str]:
    """Remove a stack's locks whose Pulumi process is certainly dead, and return their owners."""
    folder = f"{below}{_FOLDER}/{project}/{stack}"
    gone = []
    for name in shelf.names(folder):
        host, pid, who = _parse_lock_holder(shelf.read(f"{folder}/{name}"))
        here = host == socket.gethostname()
        if (here and not is_pulumi_running(pid)) or (
            host and not here and shelf.age(f"{folder}/{name}") > ABANDONED_LOCK_SECONDS
        ):
            shelf.delete(f"{folder}/{name}")
            gone.append(who)
    return gone


def purge_removed_stack_files(shelf: StateStorage, project: str, below: str = "") -> int:
    """Delete Pulumi's files of stacks that no longer exist, and return the number of deleted files.

    `stack rm` leaves history, backups and a copy of the last state (pulumi/pulumi, pkg/backend/diy/state.go).
    """
    folder = f"{below}.pulumi/stacks/{project}"
    names = shelf.names(folder)
    copies = [name for name in names if name.endswith(".bak") and name.removesuffix(".bak") not in names]
    for name in copies:
        shelf.delete(f"{folder}/{name}")
    kinds = ("history", "backups") if len(copies) == len(names) else ()  # else a stack is there still
    return len(copies) + sum(_delete_recursively(shelf, f"{below}.pulumi/{kind}/{project}") for kind in kinds)


def _delete_recursively(shelf: StateStorage, folder: str) -> int:
    names = shelf.names(folder)
    for name in names:
        shelf.delete(f"{folder}/{name}")
    return len(names) + sum(_delete_recursively(shelf, f"{folder}/{name}") for name in shelf.folders(folder))


def _parse_lock_holder(text: bytes) -> tuple[str, int, str]:
    """Return the host, PID and description of a lock's owner, or an unknown owner if the lock cannot be parsed."""
    try:
        known = json.loads(text)
        host, pid = str(known["hostname"]), int(known["pid"])
        return host, pid, f"{known.get('username', '?')}@{host}, process {pid}, since {known.get('timestamp', '?')}"
    except (ValueError, KeyError, TypeError):
        return "", 0, "an unknown owner (the lock is not readable)"
