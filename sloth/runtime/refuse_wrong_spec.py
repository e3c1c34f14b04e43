"""Protects a cluster from a spec other than the one that this computer has applied to the cluster."""

from __future__ import annotations

import filecmp
import os
from collections.abc import Iterable
from dataclasses import replace
from pathlib import Path
from typing import TYPE_CHECKING

from sloth.clouds.enforce_deletion_protection import refuse_if_protected
from sloth.errors import UsageError
from sloth.model.command_preconditions import Command
from sloth.model.common_command_options import Options
from sloth.model.saved_cluster_state import Record
from sloth.runtime.confirmation import can_ask
from sloth.runtime.find_spec_files import find_remembered_spec, find_spec_files, peek_document
from sloth.runtime.find_version_lock_file import LOCK
from sloth.runtime.load_spec_and_state import data_root, peek_record, state_address, state_of
from sloth.runtime.spec_location import find_spec_location, list_spec_locations, remember_spec_location
from sloth.runtime.state_sync.refuse_outdated_spec import advise_saved_plan
from sloth.state.backends import follow_pointers, is_same_store

if TYPE_CHECKING:
    from sloth.config.load import Loaded


def enforce_protection(options: Options, loaded: Loaded, consequence: str, *, code: str = "usage/protected") -> None:
    """Refuse if the spec sets `protect`, or if the cluster is protected and this spec may not lift that. Raises SlothError."""
    name = loaded.spec.name
    refuse_if_protected(loaded.spec, consequence, code=code)
    if not _is_still_protected(options, loaded, state_of(options, name).load()):
        return
    if first := find_remembered_spec(options, name):
        detail = f"its spec is {' with '.join(map(str, first))}, which was applied with spec.protect"
        hint = "use that spec, and set spec.protect to false there; for another cluster, change metadata.name"
    else:
        detail = f"spec.protect is applied, and {loaded.files[0]} was never applied from this directory"
        hint = "apply this spec first with `sloth up`, or run the command on a terminal without --yes"
        # A cluster that needs a restore cannot take an `up` first.
        if can_ask(options) and options.user.ask_text(f"{detail}.\nType the cluster's name to lift it ({name}):") == name:
            remember_spec_location(data_root(options), name, loaded.files)
            return
    raise UsageError(code, f"{name} is protected: {consequence}", detail=detail, hint=hint)


def check_spec_location(options: Options, loaded: Loaded, record: Record, *, changes: bool) -> Loaded:
    """If the run `changes` the cluster, refuse a spec from another project. Return the spec for the run. Raises SlothError."""
    name = loaded.spec.name
    if changes and loaded.spec.state and not options.state:
        _refuse_other_store(options, loaded)
    if changes:
        refuse_conflicting_spec(options, loaded, record)
    if record.managed and _is_still_protected(options, loaded, record):  # its guard is in a phase, which sees only the spec
        options.user.warn(f"{name} stays protected until `sloth up` has applied this spec without a loss of pools")
        return replace(loaded, spec=replace(loaded.spec, protect=True))
    return loaded


def refuse_conflicting_spec(options: Options, loaded: Loaded, record: Record) -> None:
    """Raise SlothError if this computer knows the cluster from another project, or if a copy would lift `protect`."""
    first = _find_original_spec(options, loaded, record)
    if first and not loaded.spec.protect:
        enforce_protection(options, loaded, "a second spec cannot lift that")
    if first and not options.has_saved_plan and not _is_same_project(first.resolve(), Path(loaded.files[0]).resolve()):
        advice = advise_saved_plan(options)
        raise UsageError(
            "usage/other-cluster",
            f"{loaded.spec.name} exists, and its spec is {first}: nothing was changed",
            detail=f"For another cluster, change metadata.name. If this is an older copy of that spec, pull first. {advice}",
            hint="sloth plan",
        )


def _is_same_project(first: Path, second: Path) -> bool:
    """Tell whether two specs belong to one project: by their Git repository, or else by their sloth.lock."""
    from sloth.git.history import read_history  # rarely needed

    if first.name != second.name:
        return False
    one, other = read_history(first.parent), read_history(second.parent)
    if one and other:
        return one.is_same_project(other)
    name = LOCK if first.with_name(LOCK).is_file() else first.name
    return second.with_name(name).is_file() and filecmp.cmp(first.with_name(name), second.with_name(name), shallow=False)


def remember_unapplied_spec(options: Options, loaded: Loaded) -> None:
    """Remember a spec that the user has named but not applied, unless remembering the spec could disable `protect`."""
    name = loaded.spec.name
    if _is_still_protected(options, loaded, peek_record(options, name)):
        options.user.warn(f"{loaded.files[0]} is not remembered as the spec of {name}, because it lacks its spec.protect")
    else:
        remember_spec_location(data_root(options), name, loaded.files)


def list_spec_conflict_warnings(options: Options, loaded: Loaded, record: Record, command: Command) -> list[str]:
    """Return warnings if the cluster was applied from another spec, or if this spec previously named another cluster."""
    name = loaded.spec.name
    if first := _find_original_spec(options, loaded, record):
        return [f"{name} exists, and its spec is {first}; if {loaded.files[0]} is for another cluster, change metadata.name"]
    if command.lifecycle != "creates" or record.document or not _is_from_user_file(options, loaded):
        return []
    files, locations = _resolve_paths(loaded.files), list_spec_locations(data_root(options))
    return [
        f"metadata.name was {other}: {name} is a second cluster, and {other} stays until `sloth down --cluster {other}`"
        for other, location in locations.items()
        if other != name
        and _resolve_paths(location.files) == files
        and (former := peek_record(options, other))
        and former.document
    ]


def _refuse_other_store(options: Options, loaded: Loaded) -> None:
    """Raise UsageError if other spec files name another state store.

    They probably mean another cluster of the same name, such as staging beside production.
    """
    root, name = data_root(options), loaded.spec.name
    first = find_remembered_spec(options, name)
    if not first or _resolve_paths(first) == _resolve_paths(loaded.files) or not _is_from_user_file(options, loaded):
        return
    address = state_address(options, name)
    if not is_same_store(address, follow_pointers(loaded.spec.state, root, name), root):
        raise UsageError(
            "usage/other-cluster",
            f"{name} exists with another spec and another spec.state: nothing was changed",
            detail=f"its spec is {' with '.join(map(str, first))}, and its state is in {address or root}",
            hint="for another cluster, change metadata.name; to move the state, edit that spec",
        )


def _is_still_protected(options: Options, loaded: Loaded, record: Record | None) -> bool:
    """Return whether the applied `protect` overrides a spec that lacks it.

    Changing the applied files, by hand or with Git, lifts the protection.
    """
    if loaded.spec.protect or loaded.copied or not (record and record.document.get("spec", {}).get("protect")):
        return False
    location = find_spec_location(data_root(options), loaded.spec.name)
    if location is None or not set(_resolve_paths(location.files)) <= set(_resolve_paths(loaded.files)):
        return True
    # An overlay that was never applied may be meant for another environment, so only the applied files can lift it.
    return bool((peek_document([Path(name) for name in location.files]).get("spec") or {}).get("protect"))


def _find_original_spec(options: Options, loaded: Loaded, record: Record) -> Path | None:
    """Return the cluster's remembered spec, if the user has selected another one."""
    location = find_spec_location(data_root(options), loaded.spec.name) if record.document else None
    if (
        location is None
        or _resolve_paths(location.files[:1]) == _resolve_paths(loaded.files[:1])
        or not _is_from_user_file(options, loaded)
    ):
        return None
    return next(iter(find_remembered_spec(options, loaded.spec.name)), None)


def _is_from_user_file(options: Options, loaded: Loaded) -> bool:
    """Tell whether the spec is from the user's file, and not from the record, a pipe or a copy."""
    return os.path.isfile(loaded.files[0]) and _resolve_paths(find_spec_files(options)[:1]) == _resolve_paths(loaded.files[:1])


def _resolve_paths(files: Iterable[str | Path]) -> list[str]:
    return [os.path.realpath(name) for name in files]
