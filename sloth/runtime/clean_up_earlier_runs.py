"""Cleans up and reports the leftovers of earlier runs on this machine."""

from __future__ import annotations

from pathlib import Path
from typing import TYPE_CHECKING

from sloth.contracts.provider import Emit
from sloth.model.progress_event_types import Event

if TYPE_CHECKING:
    from sloth.contracts.state_backend_protocols import StoredState
    from sloth.engine.operation_log import Journal


def resume_journal(state: StoredState, folder: Path, emit: Emit) -> Journal:
    """Clean up and report the leftovers of earlier runs, and open the operation log. The caller must hold the lock."""
    from sloth.backup.storage import delete_decrypted_leftovers
    from sloth.engine.operation_log import Journal

    delete_decrypted_leftovers(folder)
    for text in _list_earlier_run_notes(state, folder / "journal.jsonl"):
        emit(Event(kind="note", title=text))
    return Journal(folder / "journal.jsonl")


def _list_earlier_run_notes(state: StoredState, journal: Path) -> list[str]:
    """Return the notes about earlier runs, such as a lock that was taken over or a run that was interrupted."""
    from sloth.engine.operation_log import find_interrupted_run

    cut = find_interrupted_run(journal)
    return [text for text in (state.note, cut.text() if cut else "") if text]
