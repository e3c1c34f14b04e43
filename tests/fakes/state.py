"""A record in memory. With a file, it survives the process. Not encrypted: for tests only."""

from __future__ import annotations

import copyreg
import io
import pickle
from collections.abc import Callable
from dataclasses import replace
from pathlib import Path
from types import MappingProxyType
from typing import Any

from sloth.errors import StateError
from sloth.model.saved_cluster_state import Record
from sloth.model.secret import Secret


def _read_only(values: dict[Any, Any]) -> MappingProxyType[Any, Any]:
    """A named function, because pickle cannot find the type by its name."""
    return MappingProxyType(values)


class _Pickler(pickle.Pickler):
    """Supports read-only mappings, and registers secrets with the masker when they are loaded."""

    dispatch_table = {
        **copyreg.dispatch_table,
        MappingProxyType: lambda mapping: (_read_only, (dict(mapping),)),
        Secret: lambda secret: (Secret, (secret.reveal(),)),
    }


class MemoryState:
    """A `State` with compare-and-swap and a lock. `saves` counts the writes."""

    def __init__(self, file: Path | None = None, *, after_save: Callable[[Record], None] = lambda _record: None) -> None:
        self._file = file
        self._after_save = after_save
        self._record: Record | None = None
        self._owner = ""
        self.saves = 0
        if file is not None and file.is_file():
            self._record = pickle.loads(file.read_bytes())

    def load(self) -> Record | None:
        return self._record

    def save(self, record: Record) -> Record:
        """Save the record. Raises StateError unless it has the current revision."""
        current = self._record.revision if self._record else 0
        if record.revision != current:
            raise StateError(
                "state/changed-meanwhile",
                f"the state has revision {current}, not {record.revision}",
                hint="sloth up",
            )
        self._record = replace(record, revision=current + 1)
        self.saves += 1
        self._write()
        self._after_save(self._record)
        return self._record

    def lock(self, verb: str) -> None:
        """Raises StateError if it is locked already."""
        if self._owner:
            raise StateError("state/locked", f"locked by `sloth {self._owner}`", hint="sloth unlock")
        self._owner = verb

    def unlock(self, *, force: bool = False) -> None:
        self._owner = ""

    def delete(self, keep: Record | None = None) -> None:
        """Delete everything except `keep`."""
        if keep is not None:
            self.save(keep)
            return
        self._record = None
        if self._file is not None:
            self._file.unlink(missing_ok=True)

    def _write(self) -> None:
        if self._file is None:
            return
        buffer = io.BytesIO()
        _Pickler(buffer).dump(self._record)
        fresh = self._file.with_suffix(".new")
        fresh.write_bytes(buffer.getvalue())
        fresh.replace(self._file)
