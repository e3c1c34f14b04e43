"""Records the edits that a run has applied, and names those that an older file would undo."""

from __future__ import annotations

import re
import time
from collections.abc import Callable, Collection, Mapping, Sequence
from dataclasses import replace
from typing import Any

from sloth.config.load import Loaded
from sloth.files.durable import explain_read_errors
from sloth.model.options import Options
from sloth.model.record import Record
from sloth.model.secret import Secret
from sloth.model.spec_edits import SpecEdit
from sloth.model.words import format_moment, printable
from sloth.runtime.confirmation import PULL_FIRST
from sloth.runtime.lock_file import LOCK, spec_folder
from sloth.runtime.open_run import OpenRun
from sloth.runtime.spec import state_address
from sloth.runtime.spec_place import SPEC_FILE
from sloth.runtime.sync.packing import collect_applied
from sloth.runtime.sync.spec_digests import IN_FILE, digest_document, digest_files
from sloth.state.owner import whoami

Scope = Callable[[str], bool]  # whether a command applies the value at a path
Document = Mapping[str, Any]
MAX_EDITS = 50
_MAX_SHOWN = 12  # paths of one edit


def is_any(_path: str) -> bool:
    return True


def is_in_spec(path: str) -> bool:
    return IN_FILE not in path


def select_below(*paths: str) -> Scope:
    return lambda path: path.startswith(paths)


def select_addons(names: Collection[str]) -> Scope:
    """Return the scope of these addons; without names, of all."""
    keys = [f"addons[{name}]" for name in names] or ["addons["]
    return select_below(*(f"{source}{key}" for key in keys for source in ("spec.", f"{LOCK}{IN_FILE}")))


def with_edits(context: OpenRun, record: Record, scope: Scope, document: Document | None = None) -> Record:
    """Return the run's next record with what it has applied of `document`, or of that record's spec. Raises StateError."""
    previous, key = context.record, record.mesh_seed
    if key is None or not previous.document:
        return record
    before, after = _digest_both(context.loaded, previous, key, scope, document or record.document)
    # Without `applied_values`, the files are seen for the first time.
    former = {path: before.get(path, "") for path in _list_changed(before, after) if previous.applied_values or is_in_spec(path)}
    if former and previous.founded:
        edit = SpecEdit(former=former, by=whoami(), at=int(time.time()), folder=_name_folder(context.loaded))
        record = replace(record, spec_edits=(*record.spec_edits, edit)[-MAX_EDITS:])
    implied = digest_document(record.document, key)
    values = {path: after.get(path, "") for path in implied | after if implied.get(path) != after.get(path)}
    return replace(record, applied_values=values)


def find_undone(
    options: Options,
    loaded: Loaded,
    record: Record,
    scope: Scope = is_any,
    document: Document | None = None,
    *,
    own: bool = False,
) -> list[SpecEdit]:
    """List the edits from elsewhere that the files take back, each with only those paths. Raises StateError.

    With `own`, the edits that were applied from this folder count too.
    """
    edits, folder = record.spec_edits, _name_folder(loaded)

    def is_own(edit: SpecEdit) -> bool:
        # A laptop's name may change with its network, so it counts only where computers share the store.
        return not own and (
            not edit.is_foreign and edit.folder == folder and (not state_address(options, record.cluster) or edit.by == whoami())
        )

    if loaded.copied or record.mesh_seed is None or all(map(is_own, edits)):  # Git's history orders its own commits
        return []
    before, after = _digest_both(loaded, record, record.mesh_seed, scope, document or loaded.raw)
    changed = _drop_nested(_list_changed(before, after))
    # A value from before an edit also undoes the later edits of its path.
    since = {path: at for at, edit in enumerate(edits) for path in changed if edit.former.get(path) == after.get(path, "")}
    undone = [
        replace(edit, former={path: value for path, value in edit.former.items() if path in since and since[path] <= at})
        for at, edit in enumerate(edits)
    ]
    return [edit for edit in undone if edit.former and not is_own(edit)]


def list_unapplied(loaded: Loaded, record: Record) -> list[str]:
    """List the paths at which the spec and its files differ from what was applied. Raises StateError."""
    return _list_changed(*_digest_both(loaded, record, record.mesh_seed, is_any, loaded.raw)) if record.mesh_seed else []


def describe_undone(edits: Sequence[SpecEdit]) -> list[str]:
    return [f"the spec undoes {describe_edit(edit)}" for edit in edits]


def describe_edit(edit: SpecEdit) -> str:
    paths = sorted({re.sub(r"\[#\w+\]$", "", path) for path in edit.former})
    more = f" and {len(paths) - _MAX_SHOWN} more" if len(paths) > _MAX_SHOWN else ""
    where = f" in {edit.folder}" if edit.folder else ""
    return printable(f"the change by {edit.by}{where}, {format_moment(edit.at)}: {', '.join(paths[:_MAX_SHOWN])}{more}")


def announce_undone(
    context: OpenRun, question: str = "", *, yes: bool, scope: Scope = is_any, document: Document | None = None
) -> str:
    """Return the run's question with the edits that it undoes. Where they need no answer, warn of them instead."""
    edits = find_undone(context.options, context.loaded, context.record, scope, document)
    lines = describe_undone(edits)
    # A pipeline with shared state must be able to apply a reverted commit.
    if edits and not yes and (context.options.user.can_answer or any(edit.is_foreign for edit in edits)):
        return "\n".join([*lines, PULL_FIRST, question or "Continue?"])
    for line in lines:
        context.warn(line)
    return question


def _digest_both(
    loaded: Loaded, record: Record, key: Secret, scope: Scope, document: Document
) -> tuple[dict[str, str], dict[str, str]]:
    """Return the applied values, and those after a run with this scope."""
    applied = digest_document(record.document, key) | dict(record.applied_values)
    before = {path: value for path, value in applied.items() if value}
    written = digest_document(document, key)
    if folder := spec_folder(loaded):
        with explain_read_errors(folder):
            written |= digest_files(loaded, collect_applied(loaded).export.files, key)
    else:
        written |= {path: value for path, value in before.items() if not is_in_spec(path)}
    after = {path: value for path, value in before.items() if not scope(path)}
    return before, after | {path: value for path, value in written.items() if scope(path)}


def _list_changed(before: Mapping[str, str], after: Mapping[str, str]) -> list[str]:
    paths = [path for path in {**before, **after} if before.get(path) != after.get(path) and not path.startswith(SPEC_FILE)]
    return [path for path in paths if not path.startswith(LOCK) or (path in before and path in after)]  # sloth adds missing pins


def _drop_nested(paths: Sequence[str]) -> list[str]:
    """Leave out the parts of what comes or goes as a whole."""
    known = set(paths)
    return [path for path in paths if not any(path[: step.start()] in known for step in re.finditer(r"[.\[:]", path))]


def _name_folder(loaded: Loaded) -> str:
    return "" if loaded.copied else str(spec_folder(loaded) or "")
