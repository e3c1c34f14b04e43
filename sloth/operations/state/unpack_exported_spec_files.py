"""Writes the spec files from a state export into a directory, without overwriting any file."""

from __future__ import annotations

import os
from contextlib import suppress
from dataclasses import dataclass
from pathlib import Path

from sloth.errors import ManyErrors, SlothError
from sloth.files.atomic_write import create_file, explain_write_errors
from sloth.files.path_exists import is_file
from sloth.model.common_command_options import Options
from sloth.runtime.find_spec_files import find_nearest_spec
from sloth.runtime.load_spec_and_state import DEFAULT_SPEC, load_files
from sloth.state.export_file import Export


@dataclass(frozen=True, kw_only=True)
class Unpacking:
    """The effect of an import on the files in the spec's directory."""

    new: dict[Path, bytes]
    differing: list[Path]  # they stay as they are
    spec: list[Path]  # the cluster's spec afterwards; empty if the folder is another cluster's


def plan_unpacking(options: Options, export: Export) -> Unpacking:
    """Compare the export with the folder of `--file`, or else the current one."""
    files, spec = dict(export.files), export.spec
    own = list(options.files) or _find_local_spec(options, export.record.cluster)
    if own and not _is_spec_of_cluster(options, own, export.record.cluster):
        return Unpacking(new={}, differing=[], spec=[])
    folder = own[0].parent if own else Path()
    is_renamed = bool(own) and own[0].name != DEFAULT_SPEC.name and own[0].name not in spec
    if options.files or is_renamed:  # the user has a spec, perhaps under another name
        files = {name: data for name, data in files.items() if name not in spec}
    else:
        own = [folder / name for name in spec]
    wanted = {folder / name: data for name, data in files.items()}
    new = {path: data for path, data in wanted.items() if _can_create_file(path, folder)}
    differing = [path for path, data in wanted.items() if path not in new and not _has_same_content(path, data)]
    return Unpacking(new=new, differing=differing, spec=own)


def write_new_files(unpacking: Unpacking) -> None:
    """Create the missing files with mode 0600. Raises StateError."""
    for path, data in unpacking.new.items():
        with explain_write_errors(path.parent):
            path.parent.mkdir(parents=True, exist_ok=True)
            create_file(path, data)


def _find_local_spec(options: Options, cluster: str) -> list[Path]:
    """Return the spec in this directory, or the cluster's spec in a parent, which a new spec would hide.

    An empty directory counts as a request for a new spec.
    """
    nearest = find_nearest_spec()
    if nearest and (nearest.parent == Path() or (os.listdir() and _is_spec_of_cluster(options, [nearest], cluster))):
        return [nearest]
    return []


def _is_spec_of_cluster(options: Options, files: list[Path], cluster: str) -> bool:
    with suppress(SlothError, ManyErrors):
        return all(map(is_file, files)) and load_files(options, files, options.env, offline=True).spec.name == cluster
    return False


def _can_create_file(path: Path, folder: Path) -> bool:
    """Return whether `path` is unused, and no symbolic link on the path leads out of `folder`."""
    is_blocked = any(os.path.lexists(parent) and not os.path.isdir(parent) for parent in path.parents)
    return not os.path.lexists(path) and not is_blocked and path.resolve().is_relative_to(folder.resolve())


def _has_same_content(path: Path, data: bytes) -> bool:
    with suppress(OSError):
        return path.is_file() and path.read_bytes() == data
    return False
