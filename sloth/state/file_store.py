"""Stores states as encrypted files, in one directory per cluster, with atomic compare-and-swap."""

from __future__ import annotations

import os
import re
import shutil
from collections.abc import Callable, Iterator
from contextlib import contextmanager, suppress
from pathlib import Path

from sloth.files.atomic_write import (
    explain_read_errors,
    explain_write_errors,
    hold_flock,
    link_or_copy,
    sync_folder,
    write_temp_file,
)
from sloth.files.data_and_cache_directories import cluster_dir
from sloth.files.directory_helpers import folder_exists, private
from sloth.state.aes_gcm_file_format import Keys
from sloth.state.encryption import Vault
from sloth.state.lock_file import LockFile
from sloth.state.store_base_class import KEPT_REVISIONS, RecordStore

_OLDER = re.compile(r"record\.([0-9]+)\.sloth")
_GUARDS = ("lock", "guard", "record.guard")


class StateFile(RecordStore):
    """Implements `sloth.contracts.state_backend_protocols.StoredState` in a directory.

    Raises UsageError for an invalid cluster name.

    `data` is sloth's data directory, which holds the generated key, if that directory differs from `root`.
    """

    def __init__(self, root: Path, cluster: str, keys: Callable[[], Keys], data: Path | None = None) -> None:
        self.folder = cluster_dir(root, cluster)
        self._path = self.folder / "record.sloth"
        vault = Vault(cluster, keys, (data or root) / "key")
        local = cluster_dir(data, cluster) if data and data != root else None
        super().__init__(vault, LockFile(self.folder, cluster), str(self._path), local)

    @contextmanager
    def _changing(self) -> Iterator[None]:
        with explain_write_errors(self.folder), hold_flock(self.folder / "record.guard"):
            yield

    def _read(self) -> bytes | None:
        try:
            return self._path.read_bytes()
        except FileNotFoundError:
            with explain_read_errors(self.folder):
                folder_exists(self.folder)  # where a disk is missing, no cluster is new
                if self._path.is_symlink():
                    raise
            return None
        except OSError as error:
            raise self._error("state/unreadable", f"cannot be read: {error.strerror}", f"ls -l {self._path}") from error

    def _older(self) -> list[int]:
        with explain_read_errors(self.folder):
            names = os.listdir(self.folder) if folder_exists(self.folder) else []
        return [int(found[1]) for name in names if (found := _OLDER.fullmatch(name))]

    def _read_older(self, revision: int) -> bytes | None:
        try:
            return self._path_of(revision).read_bytes()
        except OSError:
            return None

    def _path_of(self, revision: int) -> Path:
        return self._path.with_name(f"record.{revision}.sloth")

    def _undo(self, revision: int) -> str:
        return f"cp {self._path_of(revision)} {self._path}"

    def _replace(self, blob: bytes, old: int) -> None:
        private(self.folder)
        real = self._path.resolve()  # a link stays a link
        with write_temp_file(real, blob) as aside:
            if old and real.exists():
                link_or_copy(real, self._path_of(old))
            os.replace(aside, real)
        sync_folder(real.parent)
        for revision in self._older():
            if not old - KEPT_REVISIONS < revision <= old:
                with suppress(OSError):  # it is saved; one file too many is no failure
                    self._path_of(revision).unlink(missing_ok=True)

    def _remove(self) -> None:
        # older revisions first: if it is killed in between, they must not say that the record was lost
        older = [self._path_of(revision) for revision in sorted(self._older())]
        self._lock_file.remove_folder([*older, self._path.resolve()])

    def _remove_others(self) -> None:
        with self._changing():
            for revision in self._older():
                self._path_of(revision).unlink(missing_ok=True)
            for path in self.folder.iterdir():
                if path.name not in (self._path.name, *_GUARDS):
                    shutil.rmtree(path) if path.is_dir() and not path.is_symlink() else path.unlink(missing_ok=True)

    @property
    def _lock_file(self) -> LockFile:
        assert isinstance(self._lock, LockFile)  # noqa: S101  made above
        return self._lock


def list_clusters(root: Path) -> list[str]:
    """Names of all clusters with stored data, sorted, including unreadable ones.

    Raises StateError if the folder cannot be read.
    """
    folder = root / "clusters"
    with explain_read_errors(folder):
        return sorted(each.name for each in folder.iterdir() if _has_record_files(each)) if folder_exists(folder) else []


def _has_record_files(folder: Path) -> bool:
    try:
        return any(name.startswith("record") and name.endswith(".sloth") for name in os.listdir(folder))
    except PermissionError:
        return True
    except (FileNotFoundError, NotADirectoryError):  # gone meanwhile, or a file
        return False
