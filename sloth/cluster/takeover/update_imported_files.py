"""Replaces the files that an import wrote with the files from a newer state."""

from __future__ import annotations

import os
from dataclasses import dataclass, field
from pathlib import Path

from sloth.cluster.takeover.merge_spec import merge_spec, render_spec
from sloth.config.load import Loaded, load_recorded_spec
from sloth.files.atomic_write import explain_write_errors, replace_file
from sloth.model.saved_cluster_state import Record
from sloth.model.text_formatting import make_printable
from sloth.runtime.find_version_lock_file import spec_folder
from sloth.state.export_file import Export
from sloth.state.remember_imported_files import ImportNote, digest_file


@dataclass
class FolderUpdate:
    """The planned changes to the spec's directory, keyed by real path."""

    writes: dict[Path, bytes] = field(default_factory=dict)  # the spec is written last
    deletions: list[Path] = field(default_factory=list)
    digests: dict[str, str] = field(default_factory=dict)  # the file digests for the next import marker
    lines: list[str] = field(default_factory=list)  # a description of each change
    warnings: list[str] = field(default_factory=list)

    def add_write(self, path: Path, data: bytes, remark: str = "") -> None:
        self.writes[path] = data
        self.lines.append(f"  {'replace' if path.exists() else 'create'} {_display_path(path)}{remark}")

    def apply(self) -> None:
        """Write and delete the files. Raises StateError. To complete an interrupted update, plan the update again."""
        for path, data in self.writes.items():
            with explain_write_errors(path.parent):
                path.parent.mkdir(parents=True, exist_ok=True)
                replace_file(path, data)
        for path in self.deletions:
            with explain_write_errors(path.parent):
                path.unlink(missing_ok=True)


def plan_directory_update(
    loaded: Loaded, note: ImportNote, record: Record, packed: Export | None, *, keeps_location: bool
) -> FolderUpdate:
    """Plan an update by comparing the directory with the state's spec and its `packed` files. Raises OSError or ConfigError."""
    update = FolderUpdate(digests=dict(note.files))
    folder, applied = spec_folder(loaded), load_recorded_spec(record.document).raw
    spec = [Path(name).resolve() for name in loaded.files]
    if folder and any(Path(name).is_relative_to(folder) for name in note.files):
        if packed:
            _plan_files(update, folder, spec, packed)
        elif note.document != applied:
            update.warnings.append("the newer state came without sloth.lock and the addons' files: they stay as in the export")
    if folder and note.document and all(str(path) in note.files for path in spec):
        newer = {folder / name: packed.files[name] for name in packed.spec} if packed else {}
        document = merge_spec(note.document, loaded, record, keeps_location=keeps_location)
        texts = render_spec(document, {str(path): newer.get(path) or path.read_bytes() for path in spec})
        for name, text in texts.items():
            _plan_spec_file(update, Path(name), text)
    elif loaded.raw != applied:
        advice = "to get that, import the export in an empty directory"
        update.warnings.append(f"{loaded.files[0]} is your own, and stays although it differs from the applied spec; {advice}")
    return update


def _plan_files(update: FolderUpdate, folder: Path, spec: list[Path], packed: Export) -> None:
    """Plan the changes to all files except the spec."""
    for name, data in packed.files.items():
        path = folder / name
        if name in packed.spec or path in spec:
            continue
        is_new = not os.path.lexists(path) and str(path) not in update.digests and path.resolve() == path
        if path.is_file() and path.read_bytes() == data:
            if str(path) in update.digests:
                update.digests[str(path)] = digest_file(data)
        elif is_new or _is_untouched(update, path):
            update.add_write(path, data)
            update.digests[str(path)] = digest_file(data)
        else:
            update.warnings.append(f"{_display_path(path)} stays as you have it, and differs from the applied one")
    left_out = [folder / need.rpartition(": ")[0] for need in packed.needs]
    staying = {*spec, *left_out, *(folder / name for name in packed.files)}
    for path in map(Path, list(update.digests)):
        if path.is_relative_to(folder) and staying.isdisjoint([path, *path.parents]) and _is_untouched(update, path):
            update.deletions.append(path)
            update.lines.append(f"  delete {_display_path(path)}")
            del update.digests[str(path)]
    update.warnings += [make_printable(f"not updated: {need}") for need in packed.needs]


def _plan_spec_file(update: FolderUpdate, path: Path, text: bytes) -> None:
    present = path.read_bytes()
    if present == text:
        return
    if _is_untouched(update, path):
        update.add_write(path, text)
    else:
        aside = path.with_name(f"{path.name}.{digest_file(present)[:8]}.orig")
        update.writes[aside] = present
        update.add_write(path, text, f", with the values that you have edited; your file stays as {aside.name}")
    update.digests[str(path)] = digest_file(text)


def _is_untouched(update: FolderUpdate, path: Path) -> bool:
    return path.is_file() and path.resolve() == path and update.digests.get(str(path)) == digest_file(path.read_bytes())


def _display_path(path: Path) -> str:
    return make_printable(os.path.relpath(path))
