"""Implements `sloth state` and `sloth unlock`."""

from __future__ import annotations

from pathlib import Path
from typing import Any

from sloth.backup.state_entries import IMPORT_KEYS, get_keyring, lacks_private_key, with_merged_keys
from sloth.contracts.state_backend_protocols import StoredState, Version, hold_lock
from sloth.errors import KubernetesError, SlothError, StateError, UsageError
from sloth.files.go_safe_yaml_writer import yaml_text
from sloth.model.common_command_options import Options, Outcome
from sloth.model.saved_cluster_state import Record
from sloth.model.text_formatting import format_short_list
from sloth.operations.state import export_import_files_and_notes
from sloth.operations.state.choose_export_encryption_key import EXPORT_PHRASE_VARIABLE, choose_export_keys
from sloth.operations.state.first_backup_key import ensure_backup_key
from sloth.operations.state.keep_new_keys_on_rollback import (
    describe_key_changes,
    describe_restarted_rotation,
    with_fresh_join_tokens,
    with_later_keys,
    with_newer_rotations,
)
from sloth.operations.state.preserve_undecryptable_state import keep_undecryptable_record
from sloth.operations.state.read_and_write_export_file import read_export, refuse_existing_file, write_export
from sloth.operations.state.unpack_exported_spec_files import plan_unpacking
from sloth.runtime.backup_export import build_export_command
from sloth.runtime.confirmation import confirm
from sloth.runtime.destructive_command_dry_run import end_dry_run
from sloth.runtime.fetch_state import fetch_if_missing
from sloth.runtime.find_spec_files import find_nearest_spec
from sloth.runtime.load_spec_and_state import cluster_name, data_root, list_cluster_names, peek_record, state_address, state_of
from sloth.runtime.pulumi import remove_pulumi_locks, write_pulumi_state
from sloth.runtime.state_move import retire_local_state
from sloth.state.diff_revisions import diff_records, format_differences
from sloth.state.export_file import Export, dump_export
from sloth.state.passphrase import read_given_passphrase
from sloth.state.record_json import to_masked_dict


def list_clusters(options: Options) -> Outcome:
    """List all clusters with their current revision. Raises SlothError."""
    data = {"clusters": [_build_cluster_row(options, name) for name in list_cluster_names(options, deleted=True)]}
    location = options.state or str(data_root(options))

    def show(chosen: Options) -> None:
        from sloth.operations.state.print_state_list_tables import print_cluster_table

        print_cluster_table(data, chosen, location)

    return Outcome("Clusters", data=data, show=show)


def _build_cluster_row(options: Options, name: str) -> dict[str, Any]:
    """Return a cluster's row for `sloth state list`. An unreadable cluster does not hide the other clusters."""
    try:
        state = state_of(options, name)
        return {"name": name, **_build_revision_row(next(iter(state.versions()), None)), "locked": state.holder}
    except SlothError as error:
        if error.code != "state/unreadable":
            if options.state:
                raise
            options.user.warn(f"{name}: {error.summary}")  # its pointer leads to a bucket that does not answer
        return {"name": name, **_build_revision_row(None), "state": "unreadable", "locked": ""}


def list_versions(options: Options) -> Outcome:
    """List the revisions of a cluster's record. Raises SlothError."""
    name = cluster_name(options)
    fetch_if_missing(options, name)
    state = state_of(options, name)
    data = {"cluster": name, "locked": state.holder, "versions": [_build_revision_row(version) for version in state.versions()]}

    def show(chosen: Options) -> None:
        from sloth.operations.state.print_state_list_tables import print_revision_table

        print_revision_table(data, chosen)

    return Outcome("StateVersions", data=data, show=show)


def _build_revision_row(version: Version | None) -> dict[str, Any]:
    if version is None:  # gone between two looks
        return {"revision": 0, "saved": "", "by": "", "verb": "", "size": 0, "state": "missing"}
    state = "damaged" if version.damaged else "current" if version.current else "older"
    kept = {key: getattr(version, key) for key in ("revision", "saved", "by", "verb", "size")}
    return {**kept, "state": state}


def show_record(options: Options, revision: int) -> Outcome:
    """Show a record. Raises SlothError."""
    name = cluster_name(options)
    fetch_if_missing(options, name)
    data = to_masked_dict(state_of(options, name).revision(revision))
    return Outcome("Record", data=data, text=yaml_text(data))


def compare_revisions(options: Options, old: int, new: int) -> Outcome:
    """Compare two revisions. Raises SlothError."""
    name = cluster_name(options)
    state = state_of(options, name)
    after = state.revision(new)
    saved = sorted(each.revision for each in state.versions() if not each.damaged)
    old = old or max((each for each in saved if each < after.revision), default=0)
    if not old:
        raise UsageError(
            "state/one-revision",
            f"revision {after.revision} of {name} has no earlier one to compare with",
            hint="sloth state list",
        )
    rows = diff_records(state.revision(old), after)
    data = {"cluster": name, "old": old, "new": after.revision, "changes": rows}
    return Outcome("StateDiff", data=data, text=f"{name}: revision {old} to {after.revision}\n{format_differences(rows)}")


def export_record(
    options: Options, file: Path, revision: int, *, reveal: bool, yes: bool, passphrase_file: Path | None = None
) -> Outcome:
    """Export a cluster's state with its spec and Pulumi's state. Raises SlothError."""
    if reveal and passphrase_file:
        raise UsageError("usage/not-together", "a plain export has no passphrase", hint="leave --show-secrets out")
    name = cluster_name(options)
    state = state_of(options, name)
    refuse_existing_file(file)
    fetch_if_missing(options, name)
    warnings = [] if revision else ensure_backup_key(options, state)
    sealed = state.sealed(revision)
    try:
        record = state.revision(revision)
    except StateError as error:
        if reveal or read_given_passphrase(EXPORT_PHRASE_VARIABLE, passphrase_file):
            raise
        return _export_undecryptable_record(name, file, sealed, error)
    is_current = not revision or sealed == state.sealed()
    export = export_import_files_and_notes.gather_export(options, record, is_current=is_current)
    if reveal and not yes:
        confirm(options.user, f"{file} will contain every key of {name} in plain text. Write it?")
    is_script = yes or options.output == "json"  # released ones must not wait for a passphrase, even on a terminal
    chosen = None if reveal else choose_export_keys(options, name, passphrase_file, may_ask=not is_script)
    write_export(file, dump_export(export, chosen.keys if chosen else None))
    is_portable = chosen is None or chosen.is_portable
    if is_portable and is_current:
        export_import_files_and_notes.save_export_note(options, export, file)
    if lacks_private_key(record):
        warnings.append(f"{file} lacks the private backup key, and opens no new backup. To get that key first: {IMPORT_KEYS}")
    warnings += [] if get_keyring(record) or revision else [f"{file} has no backup key, and opens no backup"]
    lines = [
        f"exported {name} to {file}" + (", unencrypted: keep it safe" if reveal else ""),
        *export_import_files_and_notes.describe_export_content(export),
    ]
    if chosen and is_portable:
        lines.append(f"it opens with {chosen.opens_with}; keep the file away from this machine")
    elif chosen:
        warnings.append(
            f"{file} opens only with {chosen.opens_with}, and is useless if this machine is lost. For one that opens with a "
            f"passphrase, run this on a terminal, or add --passphrase-file FILE: {build_export_command(options, name)}"
        )
    data = {"cluster": name, "file": str(file), "encrypted": not reveal, "portable": is_portable}
    more = {"files": list(export.files), "needs": list(export.needs)}
    return Outcome("StateExport", data=data | more, text="\n".join([*lines, *warnings]), warnings=tuple(warnings))


def _export_undecryptable_record(name: str, file: Path, sealed: bytes, error: StateError) -> Outcome:
    """Export an unchanged copy of a state that cannot be decrypted on this machine. That state may be all that is left."""
    write_export(file, sealed)
    warning = f"{error.summary}, so {file} is only a copy of it, and needs its passphrase or key"
    data = {"cluster": name, "file": str(file), "encrypted": True, "portable": False, "files": [], "needs": []}
    return Outcome("StateExport", data=data, text=f"exported {name} to {file}\n{warning}", warnings=(warning,))


def import_record(options: Options, file: Path, *, yes: bool, passphrase_file: Path | None = None) -> Outcome:
    """Import an export: the state, Pulumi's state, and any missing spec files. Raises SlothError."""
    export = _read_export_for_cluster(options, file, passphrase_file)
    record, name = export.record, export.record.cluster
    state = state_of(options, name)
    there = state.versions()
    warnings = _warn_about_changed_keys(options, state, record)
    if there and not yes:
        confirm(
            options.user,
            f"Replace revision {there[0].revision} of the state of {name} with revision {record.revision} from {file}?",
        )
    unpacking = plan_unpacking(options, export)
    written = [str(path) for path in unpacking.new]
    becomes = f"The state from {file} becomes the newest revision of {name}."
    end_dry_run(options, *warnings, becomes, *(f"{path} is created." for path in written))
    with hold_lock(state, "state import"):
        keep_undecryptable_record(options, state, name)
        is_in_use = export_import_files_and_notes.is_record_already_here(options, record)
        if unpacking.new or not is_in_use:
            export_import_files_and_notes.save_import_note(options, export, unpacking)
        marked = with_fresh_join_tokens(record if is_in_use else export_import_files_and_notes.mark_imported(record))
        saved = state.restore(with_newer_rotations(marked, peek_record(options, name)))
        write_pulumi_state(name, data_root(options), state_address(options, name), export.stacks)
    more = [*export_import_files_and_notes.unpack_files(options, saved, unpacking), *describe_restarted_rotation(record, saved)]
    if not export_import_files_and_notes.needs_key_file(file):
        export_import_files_and_notes.save_export_note(options, export, file)
    data = {"cluster": name, "revision": saved.revision, "from": record.revision, **({"files": written} if written else {})}
    lines = [f"{name}: imported the state from {file} as revision {saved.revision}"]
    lines += retire_local_state(options, record)
    lines += [f"wrote {format_short_list(written)}"] if written else []
    lines += [*more, *export_import_files_and_notes.describe_prerequisites(export)]
    lines += export_import_files_and_notes.advise_after_import(
        options, record, unpacking, is_new_here=record.founded and not (there or is_in_use)
    )
    return Outcome("StateImport", data=data, text="\n".join(lines), warnings=(*warnings, *more))


def _read_export_for_cluster(options: Options, file: Path, passphrase_file: Path | None) -> Export:
    """Read an export, which must belong to the cluster that the options or the current directory select.

    If no cluster is selected, an export of any cluster is accepted.
    """
    nearest = find_nearest_spec()  # below the folder of one cluster, another may get a folder of its own
    is_named = options.cluster or options.files or (nearest and nearest.parent == Path())
    return read_export(options, file, cluster_name(options) if is_named else "", passphrase_file)


def import_backup_keys(options: Options, file: Path, passphrase_file: Path | None = None) -> Outcome:
    """Import the backup keys of an earlier cluster with that name, or of a lost record. Raises SlothError."""
    record = _read_export_for_cluster(options, file, passphrase_file).record
    name, keys = record.cluster, get_keyring(record)
    state = state_of(options, name)
    if not any(each.key for each in keys):
        raise KubernetesError(
            "backup/no-key",
            f"the state in {file} has no backup key",
            where=str(file),
            hint="use one that was exported after the first backup, on the computer that has the private key",
        )
    end_dry_run(options, f"The backup keys from {file} are added to the state of {name}; nothing is lost.")
    with hold_lock(state, "state import"):
        saved = state.save(with_merged_keys(state.load() or Record(cluster=name), keys))
    data = {"cluster": name, "revision": saved.revision, "from": 0}
    return Outcome("StateImport", data=data, text=f"{name}: imported the backup keys from {file}\nnext: sloth backup list")


def roll_back(options: Options, revision: int, *, yes: bool) -> Outcome:
    """Restore an older revision. Raises SlothError."""
    name = cluster_name(options)
    state = state_of(options, name)
    record = state.revision(revision)
    warnings = _warn_about_changed_keys(options, state, record)
    if not yes:
        confirm(options.user, f"Restore revision {revision} of the state of {name}? Machines and nodes are not changed.")
    end_dry_run(options, *warnings)
    with hold_lock(state, "state rollback"):
        keep_undecryptable_record(options, state, name)
        saved = state.restore(with_later_keys(record, state, options.user.warn))
    data = {"cluster": name, "revision": saved.revision, "from": revision}
    text = f"{name}: restored revision {revision} as revision {saved.revision}"
    return Outcome("StateRollback", data=data, text=text, warnings=warnings)


def unlock_cluster(options: Options) -> Outcome:
    """Release the locks of a dead run. Raises SlothError."""
    name = cluster_name(options)
    state_of(options, name).unlock(force=True)
    engines = remove_pulumi_locks(name, data_root(options), state_address(options, name))
    text = "\n".join(
        [
            f"{name} is unlocked in this state backend; a lock in the cluster ends a minute after its run",
            *(f"the Pulumi lock of {who} was taken away" for who in engines),
        ]
    )
    return Outcome("Unlock", data={"cluster": name, "engines": engines}, text=text)


def _warn_about_changed_keys(options: Options, state: StoredState, record: Record) -> tuple[str, ...]:
    """Warn about host keys and SSH keys that differ between `record` and the current state. Return the warnings."""
    try:
        now = state.load()
    except StateError:  # it cannot be opened: that may be why it is replaced
        return ()
    nodes = now.nodes if now else {}
    lost = sorted(name for name, node in nodes.items() if node.host_keys != record.node(name).host_keys)
    text = f"this state does not contain the host keys of {', '.join(lost)}: sloth will refuse to log in there"
    warnings = (*([text] if lost else []), *describe_key_changes(record, now))
    for warning in warnings:
        options.user.notify(warning)
    return warnings
