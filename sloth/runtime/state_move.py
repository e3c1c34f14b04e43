"""Moves a cluster's state to the address in `spec.state`, and leaves a pointer at the old address.

A move writes Pulumi's state, then sloth's state, then the pointer. Until the pointer is written, the old state remains complete.
"""

from __future__ import annotations

import shlex
from collections.abc import Iterator
from contextlib import ExitStack, contextmanager, suppress
from dataclasses import replace
from pathlib import Path
from typing import TYPE_CHECKING

from sloth.backup.state_entries import get_keyring, with_merged_keys
from sloth.errors import SlothError, StateError, UsageError
from sloth.files.data_and_cache_directories import cluster_dir, data_dir
from sloth.model.common_command_options import Options
from sloth.model.saved_cluster_state import Record
from sloth.model.spec import ClusterSpec
from sloth.runtime.confirmation import confirm
from sloth.state.backends import find_local_address, follow_pointers, is_same_store, open_move_source, open_state_store

if TYPE_CHECKING:
    from sloth.state.store_base_class import RecordStore


def reconcile_state_address(options: Options, spec: ClusterSpec) -> None:
    """Compare `spec.state` with the address that this computer knows, so that no command uses a second record.

    Raises SlothError.
    """
    root, name = data_dir(options.state_dir), spec.name
    if spec.state and is_same_store("", spec.state, root):
        raise UsageError("usage/state-url", "spec.state names sloth's own data directory", hint="remove spec.state")
    known = find_local_address(root, name)
    if known is None:
        if spec.state and open_state_store(spec.state, root, name).exists:
            _write_local_pointer(root, name, spec.state)
    elif not is_same_store(known, spec.state, root):
        _compare_stores(options, name, known, follow_pointers(spec.state, root, name))
    elif known != spec.state:  # such as with another profile
        _write_local_pointer(root, name, spec.state)


def _compare_stores(options: Options, name: str, known: str, new: str) -> None:
    """Compare the old and new store.

    Refuse a missing or conflicting record, retire an obsolete local one, or announce the move.
    """
    root = data_dir(options.state_dir)
    try:
        old = follow_pointers(known, root, name)
        is_gone = bool(old) and not open_state_store(old, root, name).exists
    except StateError as error:
        if error.code != "state/no-bucket":
            raise
        old, is_gone = known, True
    # After a colleague's move, the team may delete the old store, and with it the pointer there.
    if new and (is_same_store(old, new, root) or (is_gone and open_state_store(new, root, name).exists)):
        if not is_same_store(known, new, root):
            _write_local_pointer(root, name, new)
        return
    if is_gone:
        hint = f"if the cluster does not exist, or to import an export, remove the directory {cluster_dir(root, name)}"
        raise StateError("state/moved", f"the state of {name} has moved to {old}, and is not there", hint=hint)
    if not new:
        return
    if open_state_store(new, root, name).exists:
        _require_newer_record(root, name, old, new)
        if not old:  # a colleague has moved it, or a move was cut off. Only `up` writes a pointer into shared state.
            _move_state(options, name, old, new)
            return
    options.user.warn(f"the state of {name} is still in {old or root}: `sloth up` moves it to {new}")


def offer_state_move(options: Options, spec: ClusterSpec, *, yes: bool) -> bool:
    """Ask the user, then move the state to `spec.state`. Return whether it moved. For a new cluster, only note the address.

    Raises SlothError.
    """
    if options.state or not spec.state or options.dry_run is not None:
        return False
    root, name = data_dir(options.state_dir), spec.name
    known, new = find_local_address(root, name), follow_pointers(spec.state, root, name)
    if new != spec.state:
        options.user.warn(f"the state of {name} has moved to {new}: write that in spec.state")
    if known is None:
        with _lock_stores(open_state_store(new, root, name)):  # an address that cannot be written is not noted
            _write_local_pointer(root, name, new)
    elif not is_same_store(old := follow_pointers(known, root, name), new, root):
        if not yes:
            confirm(options.user, f"Move the state of {name}, with all its keys, from {old or root} to {new}?")
        _move_state(options, name, old, new)
        return True
    return False


def retire_local_state(options: Options, imported: Record) -> list[str]:
    """Replace this computer's record with a pointer if the record was just imported into `--state`.

    Return messages for the user.
    """
    root, name = data_dir(options.state_dir), imported.cluster
    if is_same_store("", options.state, root) or find_local_address(root, name) != "":
        return []
    with suppress(SlothError), _lock_stores(source := open_move_source("", root, name)):
        if _has_same_content(source.revision(), imported):
            source.point_to(options.state)
            return [f"the state on this computer is now a pointer to {options.state}; write that in spec.state for your team"]
    options.user.warn(f"{root} has another state of {name}, which commands without --state go on using")
    return []


def _move_state(options: Options, name: str, old: str, new: str) -> None:
    from sloth.runtime.pulumi import read_pulumi_state, write_pulumi_state

    root = data_dir(options.state_dir)
    source, target = open_move_source(old, root, name), open_state_store(new, root, name)
    with _lock_stores(source, target):  # the second lock also fails if both are one store under two names
        record, present = source.revision(), target.load()
        if present is None:
            write_pulumi_state(name, root, new, read_pulumi_state(name, root, old))
            target.receive(record)
        else:
            _require_newer_record(root, name, old, new)
            if (merged := with_merged_keys(present, get_keyring(record))) != present:
                target.save(merged)
        source.point_to(new)
    if old:
        _write_local_pointer(root, name, new)
    options.user.notify(f"the state of {name} is now in {new}; a pointer stays in {old or root}")


def _require_newer_record(root: Path, name: str, old: str, new: str) -> None:
    """Raise StateError unless the record at `new` supersedes the record at `old`, apart from the backup keys."""
    source, target = open_move_source(old, root, name), open_state_store(new, root, name)
    ours, theirs = source.revision(), target.revision()
    if source.deleted or _has_same_content(ours, theirs):
        return
    versions = source.versions()[0], target.versions()[0]
    if ours.history:
        is_later = theirs.history.follows(ours.history)
    else:  # of a release that kept no ids of runs
        is_later = not theirs.imported_at and bool(ours.imported_at or versions[0].saved < versions[1].saved)
    if is_later and ours.mesh_seed is not None and ours.mesh_seed == theirs.mesh_seed:
        return
    lines = [
        f"{location}: saved {x.saved} by {x.by} ({x.verb})" for location, x in zip((old or root, new), versions, strict=True)
    ]
    lines.append(f"to keep the first, change spec.state; to use the second, move {cluster_dir(root, name)} out of {root}")
    raise StateError(
        "state/two-records",
        f"spec.state has a different state of {name}: nothing was changed",
        detail="\n".join(lines),
        hint=f"sloth state show --cluster {name} --state {shlex.quote(new)}",
    )


def _has_same_content(one: Record, other: Record) -> bool:
    return replace(one, revision=other.revision, loaded_images=other.loaded_images) == other  # an export adds images


def _write_local_pointer(root: Path, name: str, address: str) -> None:
    """Write this computer's pointer to the state.

    `--cluster`, cluster lists and specs without `spec.state` follow that pointer.
    """
    open_state_store("", root, name).point_to(address)


@contextmanager
def _lock_stores(*stores: RecordStore) -> Iterator[None]:
    with ExitStack() as stack:
        for store in stores:
            store.lock("up")
            stack.callback(store.unlock)
        yield
