"""Records the edits that a run has applied, and refuses outdated files that would undo them."""

from __future__ import annotations

import re
import time
from collections.abc import Callable, Collection, Mapping, Sequence
from dataclasses import replace
from pathlib import Path
from typing import TYPE_CHECKING, Any

from sloth.add_options_to_hints import add_selection_options
from sloth.config.load import Loaded
from sloth.errors import StateError
from sloth.files.atomic_write import explain_read_errors
from sloth.files.data_and_cache_directories import is_in_git_checkout
from sloth.model.applied_spec_history import EditOrigin, SpecEdit
from sloth.model.common_command_options import Options
from sloth.model.saved_cluster_state import FIRST_SCHEMA, Record
from sloth.model.secret import Secret
from sloth.model.text_formatting import format_timestamp, make_printable
from sloth.runtime.find_version_lock_file import LOCK, spec_folder
from sloth.runtime.load_spec_and_state import data_root, state_address
from sloth.runtime.run_context_protocol import OpenRun
from sloth.runtime.spec_location import SPEC_FILE, find_spec_location
from sloth.runtime.state_sync.refuse_outdated_secrets import list_replaced_secrets, refuse_replaced_secrets, with_secret_digests
from sloth.runtime.state_sync.replica_format import collect_applied_files
from sloth.runtime.state_sync.spec_digests import IN_FILE, digest_document, digest_files, drop_nested_paths
from sloth.state.lock_owner import whoami

if TYPE_CHECKING:
    from sloth.runtime.state_sync.tell_revert_from_stale_spec import WorkingCopy

Scope = Callable[[str], bool]  # whether a command applies the value at a path
Document = Mapping[str, Any]
MAX_EDITS = 50
_OPTIONAL = re.compile(rf"({LOCK}|spec\.host|spec\.addons\[[^]]+]\.files){IN_FILE}")
_MAX_SHOWN = 12  # paths of one edit


def is_any_path(_path: str) -> bool:
    return True


def is_in_spec(path: str) -> bool:
    return IN_FILE not in path


def make_prefix_scope(*paths: str) -> Scope:
    return lambda path: path.startswith(paths)


def make_addon_scope(names: Collection[str]) -> Scope:
    """Return the scope that covers the addons in `names`, or all addons if `names` is empty."""
    keys = [f"addons[{name}]" for name in names] or ["addons["]
    return make_prefix_scope(*(f"{source}{key}" for key in keys for source in ("spec.", f"{LOCK}{IN_FILE}")))


def with_applied_edits(context: OpenRun, record: Record, scope: Scope, document: Document | None = None) -> Record:
    """Return `record` with the edits that the run applied from `document`, or else from the record's spec. Raises SlothError."""
    previous, key, loaded = context.record, record.mesh_seed, context.loaded
    if key is None or not previous.document:
        return record
    before, after = _digest_before_and_after(loaded, previous, key, scope, document or record.document)
    # Without `applied_values`, the files are seen for the first time.
    former = {
        path: before.get(path, "") for path in _list_changed_paths(before, after) if previous.applied_values or is_in_spec(path)
    }
    has_origin = record.schema > FIRST_SCHEMA
    if has_origin and not previous.spec_edits:  # the first entries count as an edit, which another project would undo
        former = {path: "" for path in after if scope(path) and re.fullmatch(r"spec\.addons\[[^]]+]", path)} | former
    may_skip = has_origin and scope is is_any_path and not loaded.copied and is_in_git_checkout(spec_folder(loaded))
    if former and previous.founded:
        origin = _open_working_copy(loaded, record, key, after).describe_origin(former) if has_origin else None
        record = _with_edit(record, loaded, former, origin)
    elif may_skip and (origin := _open_working_copy(loaded, record, key, after).find_skipped_commits()):
        record = _with_edit(record, loaded, {}, origin)
    implied = digest_document(record.document, key)
    values = {path: after.get(path, "") for path in implied | after if implied.get(path) != after.get(path)}
    return with_secret_digests(context, replace(record, applied_values=values), scope)


def _with_edit(record: Record, loaded: Loaded, former: Mapping[str, str], origin: EditOrigin | None) -> Record:
    edit = SpecEdit(former=former, by=whoami(), at=int(time.time()), folder=_get_spec_directory(loaded), origin=origin)
    return replace(record, spec_edits=(*(each for each in record.spec_edits if each.former), edit)[-MAX_EDITS:])


def find_undone_edits(
    options: Options,
    loaded: Loaded,
    record: Record,
    scope: Scope = is_any_path,
    document: Document | None = None,
    *,
    reverts: bool = False,
) -> list[SpecEdit]:
    """List the applied edits that the spec's files would undo because the files never contained these edits.

    Each edit has only its undone paths. With `reverts`, edits that were reverted on purpose are also listed. Raises SlothError.
    """
    edits, key = record.spec_edits, record.mesh_seed
    if loaded.copied or key is None or not edits:  # `reconcile` checks the order of its commits itself
        return []
    before, after = _digest_before_and_after(loaded, record, key, scope, document or loaded.raw)
    changed, last = drop_nested_paths(_list_changed_paths(before, after)), edits[-1]
    if (
        changed
        and last.origin
        and not last.former
        and _open_working_copy(loaded, record, key, after).is_from_skipped_commit(last.origin, changed)
    ):
        return [replace(last, former=dict.fromkeys(changed, ""))]
    latest = {path: edit for path in changed for edit in edits if path in edit.former}
    if not latest:
        return []
    copy, undone = _open_working_copy(loaded, record, key, before), []
    known = {path for path in latest for edit in edits if edit.former.get(path) == after.get(path, "")}
    for edit in edits:
        paths = [path for path, newest in latest.items() if newest is edit]
        taken_back = [path for path in paths if path in known]
        # Git also recognizes an outdated commit whose value was never applied.
        doubtful = paths if paths and edit.origin and edit.origin.commit and copy.history else taken_back
        if doubtful and not copy.has_contained_edit(edit, doubtful, is_own=_is_applied_from_here(options, loaded, record, edit)):
            undone.append(replace(edit, former={path: edit.former[path] for path in doubtful}))
        elif reverts and taken_back:
            undone.append(replace(edit, former={path: edit.former[path] for path in taken_back}))
    return undone


def _is_applied_from_here(options: Options, loaded: Loaded, record: Record, edit: SpecEdit) -> bool:
    """Tell whether this directory has applied the edit, or has applied the whole spec since."""
    folder, location = _get_spec_directory(loaded), find_spec_location(data_root(options), record.cluster)
    ids = [each.id for each in record.spec_edits]
    if location and folder == str(Path(location.files[0]).resolve().parent) and location.last_edit in ids[ids.index(edit.id) :]:
        return True
    # A laptop's name may change with its network, so it counts only where computers share the store.
    return not edit.is_foreign and edit.folder == folder and (not state_address(options, record.cluster) or edit.by == whoami())


def _open_working_copy(loaded: Loaded, record: Record, key: Secret, applied: Mapping[str, str]) -> WorkingCopy:
    from sloth.runtime.state_sync.tell_revert_from_stale_spec import WorkingCopy  # an idle run does not need Git

    return WorkingCopy(loaded, record, key, applied)


def list_unapplied_paths(loaded: Loaded, record: Record) -> list[str]:
    """List the paths at which the spec and its files differ from what was applied. Raises StateError."""
    return list(digest_overwritten_values(loaded, record))


def digest_overwritten_values(loaded: Loaded, record: Record) -> dict[str, str]:
    """Map each path that `up` would change to the digest of the applied value, or to "" if it has none. Raises StateError."""
    if not record.mesh_seed:
        return {}
    before, after = _digest_before_and_after(loaded, record, record.mesh_seed, is_any_path, loaded.raw)
    return {path: before.get(path, "") for path in _list_changed_paths(before, after)}


def describe_undone_edits(edits: Sequence[SpecEdit]) -> list[str]:
    return [f"the spec undoes {describe_edit(edit)}" for edit in edits]


def describe_edit(edit: SpecEdit) -> str:
    paths = sorted({re.sub(r"\[#\w+\]$", "", path) for path in edit.former})
    more = f" and {len(paths) - _MAX_SHOWN} more" if len(paths) > _MAX_SHOWN else ""
    where = f" in {edit.folder}" if edit.folder else ""
    return make_printable(f"the change by {edit.by}{where}, {format_timestamp(edit.at)}: {', '.join(paths[:_MAX_SHOWN])}{more}")


def advise_saved_plan(options: Options) -> str:
    """Explain how to override the check with a saved plan.

    The commands include the options, or they would target the main cluster.
    """
    save, apply = (add_selection_options(command, options) for command in ("sloth plan --out FILE", "sloth up FILE"))
    return f"To apply these files on purpose, run `{save}` and `{apply}`."


def refuse_outdated_spec(context: OpenRun, scope: Scope = is_any_path, document: Document | None = None) -> None:
    """Raise SlothError if the run would undo an applied edit that its files have never contained, or a change of a secret."""
    options = context.options
    if not options.has_saved_plan and (edits := find_undone_edits(options, context.loaded, context.record, scope, document)):
        from sloth.git.history import explain_unreadable  # an idle run does not need Git

        advice = explain_unreadable(spec_folder(context.loaded)) or "Get the newer files, as with `git pull`."
        raise StateError(
            "state/outdated-spec",
            f"these files are older than those of {context.record.cluster}, so pull first: nothing was changed",
            detail="\n".join([*describe_undone_edits(edits), advice, advise_saved_plan(options)]),
            hint="sloth plan",
        )
    refuse_replaced_secrets(context, scope)


def warn_about_outdated_spec(context: OpenRun, scope: Scope = is_any_path, document: Document | None = None) -> None:
    """Warn in a plan about the outdated files and replaced secrets that would stop `sloth up`. Raises SlothError."""
    for line in describe_undone_edits(find_undone_edits(context.options, context.loaded, context.record, scope, document)):
        context.warn(f"pull first, or apply a saved plan: {line}")
    for name in list_replaced_secrets(context, scope):
        context.warn(f"this computer's value of {name} has been replaced, which stops `sloth up`")


def _digest_before_and_after(
    loaded: Loaded, record: Record, key: Secret, scope: Scope, document: Document
) -> tuple[dict[str, str], dict[str, str]]:
    """Return the digests of the applied values, and the digests that a run with `scope` would leave."""
    applied = digest_document(record.document, key) | dict(record.applied_values)
    before = {path: value for path, value in applied.items() if value}
    written = digest_document(document, key)
    if folder := spec_folder(loaded):
        with explain_read_errors(folder):
            written |= digest_files(loaded, collect_applied_files(loaded).export.files, key)
    else:
        written |= {path: value for path, value in before.items() if not is_in_spec(path)}
    after = {path: value for path, value in before.items() if not scope(path)}
    return before, after | {path: value for path, value in written.items() if scope(path)}


def _list_changed_paths(before: Mapping[str, str], after: Mapping[str, str]) -> list[str]:
    paths = [path for path in {**before, **after} if before.get(path) != after.get(path) and not path.startswith(SPEC_FILE)]
    # sloth adds missing pins, and a computer may lack a file that is copied to pods or hosts.
    return [path for path in paths if not _OPTIONAL.match(path) or (path in before and path in after)]


def _get_spec_directory(loaded: Loaded) -> str:
    return "" if loaded.copied else str(spec_folder(loaded) or "")
