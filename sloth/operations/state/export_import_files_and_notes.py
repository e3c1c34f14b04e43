"""Handles the parts of `sloth state export` and `import` besides the state itself: spec files, notes and advice."""

from __future__ import annotations

import os
import shlex
import time
from collections.abc import Mapping
from contextlib import suppress
from dataclasses import replace
from pathlib import Path
from typing import Any

from sloth.backup.defer_lowered_retention import with_imported_retention
from sloth.backup.state_entries import has_backups, lacks_private_key
from sloth.config.load import load, load_recorded_spec
from sloth.errors import ManyErrors, SlothError, StateError
from sloth.files.atomic_write import explain_read_errors
from sloth.model.common_command_options import Options
from sloth.model.saved_cluster_state import Record
from sloth.model.text_formatting import format_short_list
from sloth.operations.state.list_items_missing_from_export import list_export_prerequisites
from sloth.operations.state.unpack_exported_spec_files import Unpacking, write_new_files
from sloth.runtime.collect_spec_for_export import collect_spec
from sloth.runtime.find_spec_files import find_nearest_spec, find_remembered_spec
from sloth.runtime.load_spec_and_state import data_root, peek_record, state_address
from sloth.runtime.pulumi import read_pulumi_state
from sloth.runtime.spec_location import remember_spec_location
from sloth.runtime.store_loaded_image_archives import KeptImages
from sloth.state.aes_gcm_file_format import Unsealable, parse_sealed
from sloth.state.export_file import Export
from sloth.state.remember_imported_files import ImportNote, digest_file, read_import_note, write_import_note
from sloth.state.remember_last_export import write_export_note


def gather_export(options: Options, record: Record, *, is_current: bool) -> Export:
    """Collect the contents of an export. An older revision gets its own spec, and no current files. Raises SlothError."""
    root = data_root(options)
    with explain_read_errors(Path()):
        found = collect_spec(options, record, recorded=not is_current)
    stacks = {}
    if is_current:
        stacks = read_pulumi_state(record.cluster, root, state_address(options, record.cluster))
        with suppress(StateError):  # images that an earlier release has loaded are not in the record
            kept = [image.name for image in KeptImages(root, record.cluster).read()]
            record = record.with_loaded_images(kept).with_loaded_images(record.loaded_images)
    needs = list_export_prerequisites(record, found)
    if record.engine_key and not stacks and (record.managed or any(map(record.placements, record.providers))):
        needs += ("Pulumi's state, which was not found for this revision",)
    return Export(record=record, spec=tuple(found.spec), files=found.files, stacks=stacks, needs=needs)


def describe_export_content(export: Export) -> list[str]:
    """Say what an export has, and what it lacks."""
    record = "the state" if lacks_private_key(export.record) else "the state with the backup keys"
    parts = [record, "Pulumi's state" if export.stacks else "", format_short_list(list(export.files))]
    return [f"it contains {', '.join(filter(None, parts))}", *describe_prerequisites(export)]


def describe_prerequisites(export: Export) -> list[str]:
    return ["not in the file:", *(f"  {need}" for need in export.needs)] if export.needs else []


def save_export_note(options: Options, export: Export, file: Path) -> None:
    """Record that `file` has the current keys and opens on other machines. Without the note, `status` just keeps warning."""
    with suppress(StateError, OSError):
        write_export_note(data_root(options), export.record, _load_exported_spec(export), file, int(file.stat().st_mtime))


def needs_key_file(file: Path) -> bool:
    """Whether an export was encrypted with a generated key."""
    with suppress(OSError, Unsealable):
        return parse_sealed(file.read_bytes()).generated
    return False


def is_record_already_here(options: Options, record: Record) -> bool:
    """Return whether this machine already has exactly this state, as when the state moves to a bucket."""
    present = peek_record(options, record.cluster) or peek_record(replace(options, state=""), record.cluster)
    return present is not None and replace(present, revision=record.revision, loaded_images=record.loaded_images) == record


def save_import_note(options: Options, export: Export, unpacking: Unpacking) -> None:
    """Record an import's files before they are written, together with those of an interrupted import. Raises StateError."""
    root, record = data_root(options), export.record
    earlier = read_import_note(root, record.cluster)
    files = {str(path.resolve()): digest_file(data) for path, data in unpacking.new.items()}
    if earlier and earlier.files and not unpacking.new.keys() >= set(unpacking.spec):
        note = replace(earlier, files={**earlier.files, **files})
    else:
        note = ImportNote(files=files, document=_load_exported_spec(export), run=record.history.last, saves=record.history.saves)
    write_import_note(root, record.cluster, note)


def _load_exported_spec(export: Export) -> Mapping[str, Any]:
    """Return the spec in the export's files, which may have edits that the record lacks."""
    with suppress(SlothError, ManyErrors):
        if export.record.document:
            recorded = load_recorded_spec(export.record.document)
            return load(export.spec, texts=export.files, kept=recorded).raw if export.spec else recorded.raw
    return dict(export.record.document)


def mark_imported(record: Record) -> Record:
    """Mark a state as imported if it has no run history, from which the cluster could tell the state's age."""
    if record.history:
        return record
    record = with_imported_retention(record)
    return replace(record, imported_at=int(time.time())) if record.founded else record


def unpack_files(options: Options, record: Record, unpacking: Unpacking) -> list[str]:
    """Write the files, and return warnings. A folder that cannot be written does not undo the import."""
    warnings = []
    try:
        write_new_files(unpacking)
    except SlothError as error:
        warnings.append(f"the spec's files were not all written: {error.summary}")
    if unpacking.spec and not find_remembered_spec(options, record.cluster):
        edits = () if unpacking.differing else record.spec_edits
        remember_spec_location(data_root(options), record.cluster, [str(path) for path in unpacking.spec], edits=edits)
    elsewhere = "import in an empty directory to get those of the export"
    if unpacking.differing:
        warnings.append(
            f"kept, although they differ: {format_short_list([str(path) for path in unpacking.differing])}; {elsewhere}"
        )
    return warnings


def advise_after_import(options: Options, record: Record, unpacking: Unpacking, *, is_new_here: bool) -> list[str]:
    """Return the last lines of an import: only the user knows whether the machines still exist."""
    words = [] if unpacking.spec == [find_nearest_spec()] else [word for path in unpacking.spec for word in ("--file", str(path))]
    words += ["--env", options.env] if options.env and options.files else []
    location_flags = ["--state", options.state] if options.state != os.environ.get("SLOTH_STATE", "") else []
    if options.state_dir and str(options.state_dir) != os.environ.get("SLOTH_DATA_DIR"):
        location_flags += ["--state-dir", str(options.state_dir)]
    if not unpacking.spec:
        status = shlex.join(["sloth", "status", "--cluster", record.cluster, *location_flags])
        return [f"this directory has no spec of {record.cluster}, and nothing was written to it", f"next: {status}"]
    sloth = {verb: shlex.join(["sloth", *verb.split(), *words, *location_flags]) for verb in ("plan", "status", "backup restore")}
    has_backup_location = bool(
        record.document.get("spec", {}).get("backup", {}).get("to")
    )  # the first backup may be later than the export
    if not (is_new_here and (has_backup_location or has_backups(record))):
        return [f"next: {sloth['plan']}"]
    has_hosts = any(node.host for node in record.nodes.values())
    hosts = ", put the new hosts' addresses into the spec, and keep their names" if has_hosts else ""
    return [f"only if all its machines are lost{hosts}: {sloth['backup restore']}", f"next: {sloth['status']}"]
