"""Provides the state backend for dry runs."""

from __future__ import annotations

from dataclasses import replace

from sloth.contracts.state_backend_protocols import State
from sloth.model.saved_cluster_state import Record


class DryRunState:
    """A state backend that reads the real state but never writes to it."""

    def __init__(self, real: State) -> None:
        self._real = real

    def load(self) -> Record | None:
        return self._real.load()

    def save(self, record: Record) -> Record:
        """Return the state with the next revision number, as a real save would, but write nothing."""
        return replace(record, revision=record.revision + 1)

    def lock(self, verb: str) -> None:
        """Do nothing, because reading does not require a lock."""

    def unlock(self, *, force: bool = False) -> None:
        """Do nothing, because a dry run holds no lock."""

    def delete(self, keep: Record | None = None) -> None:
        """Do nothing, because a dry run deletes nothing."""
