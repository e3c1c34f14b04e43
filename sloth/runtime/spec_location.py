"""Remembers where a cluster's spec is on this machine. The location is not in the record, which other machines may share."""

from __future__ import annotations

import json
import os
from collections.abc import Sequence
from contextlib import suppress
from dataclasses import asdict, dataclass
from pathlib import Path
from typing import TYPE_CHECKING

from sloth.files.atomic_write import replace_file
from sloth.files.directory_helpers import private
from sloth.model.applied_spec_history import SpecEdit

if TYPE_CHECKING:
    from sloth.config.load import Loaded

if TYPE_CHECKING:
    from sloth.model.saved_cluster_state import Record

SPEC_FILE = "spec file: "  # begins the keys of `Record.applied_values` that only say which files the spec consisted of


@dataclass(frozen=True)
class SpecLocation:
    """The spec's files, and the folder in which they were used: relative paths of secrets start there."""

    files: Sequence[str]
    folder: str
    last_edit: str = ""  # the ID of an applied edit that the files have contained, with all earlier edits


def remember_spec_location(
    root: Path, cluster: str, files: Sequence[str], folder: Path | None = None, *, edits: Sequence[SpecEdit] = ()
) -> None:
    """Remember the location of a spec's `files`, which contain the applied `edits`. A failure to save does not fail the run."""
    with suppress(OSError):
        if all(Path(name).is_file() for name in files):
            # A subfolder in which the command ran may be gone tomorrow, so neither path leads through it.
            paths = [Path(name).parent.resolve() / Path(name).name for name in files]
            folder = folder or (paths[0].parent if Path.cwd().is_relative_to(paths[0].parent) else Path.cwd())
            location = SpecLocation(
                [str(path) for path in paths], str(folder), next((each.id for each in edits[::-1] if each.former), "")
            )
            if location != find_spec_location(root, cluster):
                private(_location_file_path(root, cluster).parent)
                replace_file(_location_file_path(root, cluster), json.dumps(asdict(location)).encode())


def remember_applied_spec(root: Path, loaded: Loaded, edits: Sequence[SpecEdit]) -> None:
    """Remember the location of a spec that a run has applied, unless its files are a temporary copy."""
    if not loaded.copied:
        remember_spec_location(root, loaded.spec.name, loaded.files, edits=edits)


def find_spec_location(root: Path, cluster: str) -> SpecLocation | None:
    """Return the remembered location of the cluster's spec, or None if its files no longer exist."""
    try:
        location = SpecLocation(**json.loads(_location_file_path(root, cluster).read_bytes()))
        return location if all(Path(name).is_file() for name in location.files) else None
    except (OSError, ValueError, TypeError):
        return None


def list_spec_locations(root: Path) -> dict[str, SpecLocation]:
    """Return the remembered spec locations whose files still exist, by cluster name."""
    return {
        path.stem: location
        for path in sorted(root.glob("spec-places/*.json"))
        if (location := find_spec_location(root, path.stem))
    }


def list_relative_spec_paths(files: Sequence[str]) -> list[str]:
    """Name a spec and its overlays by their paths below the spec's directory, which are the same on every computer."""
    paths = [Path(name).resolve() for name in files]
    return [portable_relative_path(path, paths[0].parent) or f"overlay-{number}-{path.name}" for number, path in enumerate(paths)]


def portable_relative_path(path: Path, folder: Path) -> str:
    """Return `path` relative to `folder`, or "" if an export cannot contain that path."""
    from sloth.state.export_file import is_portable_path  # `sloth validate` does without the state's modules

    name = Path(os.path.relpath(path, folder)).as_posix()
    return name if is_portable_path(name) else ""


def list_applied_files(root: Path, record: Record) -> list[str]:
    """List the files that the cluster was last applied from, with the spec first. The list is empty if that is unknown."""
    if files := sorted((number, path) for path, number in record.applied_values.items() if path.startswith(SPEC_FILE)):
        return [path.removeprefix(SPEC_FILE) for _, path in files]
    # The state of 0.4.0 does not list the files, but the computer that applied them remembers them.
    location = find_spec_location(root, record.cluster)
    return list_relative_spec_paths(location.files) if location else []


def forget_spec_location(root: Path, cluster: str) -> None:
    with suppress(OSError):
        _location_file_path(root, cluster).unlink()
        _location_file_path(root, cluster).parent.rmdir()


def _location_file_path(root: Path, cluster: str) -> Path:
    return root / "spec-places" / f"{cluster}.json"
