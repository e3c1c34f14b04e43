"""Stores a pending edit of a spec in the directory of the run that plans the edit."""

from __future__ import annotations

import msgspec

from sloth.config.edit_spec_file import Edit
from sloth.files.atomic_write import create_file
from sloth.files.msgspec_thread_safety import prepare
from sloth.fleet.plans.spec_editor import FileText, prepare_edit
from sloth.fleet.spec_source import Source
from sloth.web.failures import Refusal
from sloth.web.runs.run_files import RunFolder

_TYPED = "edit.json"  # with placeholders


def save_edit(folder: RunFolder, typed: FileText, edit: Edit) -> None:
    """Store the text that the user typed, and the draft files for `sloth plan`. Raises OSError."""
    create_file(folder.path / _TYPED, msgspec.json.encode(typed))
    create_file(folder.draft, msgspec.json.encode({**edit.before, **edit.texts}))


def load_edit(folder: RunFolder, source: Source, *, by_owner: bool) -> Edit:
    """Load the stored edit, and validate it again for the current files and the confirming user. Raises SlothError or OSError."""
    typed = msgspec.json.decode((folder.path / _TYPED).read_bytes(), type=prepare(FileText))
    return prepare_edit(source.spec, typed, by_owner=by_owner)


def refuse_if_managed_by_git(source: Source) -> None:
    """Raise Refusal (409) if Git manages the spec, because the next `sloth reconcile` would undo the edit."""
    if source.is_managed_by_git:
        summary = f"Git rules {source.record.cluster}, so an edit of its spec needs a pull request"
        raise Refusal(409, "web/spec-in-git", summary, hint="sloth propose --help")
