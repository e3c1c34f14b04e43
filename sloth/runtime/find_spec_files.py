"""Finds the spec files that a command applies to. No other module searches for sloth.yaml."""

from __future__ import annotations

import os
from collections.abc import Sequence
from pathlib import Path
from typing import Any, NamedTuple

from sloth.errors import ConfigError
from sloth.files.data_and_cache_directories import data_dir
from sloth.files.path_exists import is_file
from sloth.model.common_command_options import SPEC_NAMES, Options

DEFAULT_SPEC = Path(SPEC_NAMES[0])


class SpecHead(NamedTuple):
    """`metadata.name` and `spec.state`, which are needed before the spec can be checked against its record."""

    name: str = ""
    state: str = ""
    main: str = ""  # set if an overlay has no name: it selects this cluster instead if the state lists it as applied

    def may_select(self, cluster: str) -> bool:
        return cluster in (self.name, self.main) and bool(cluster)


def find_spec_files(options: Options) -> tuple[Path, ...]:
    """Return the files of `--file`, else the remembered ones of `--cluster`, else the nearest spec, else none."""
    if options.files:
        return options.files
    nearest = find_nearest_spec()
    found = (nearest,) if nearest else ()
    if not options.cluster:
        return found
    # Scripts add --cluster to check the name in ./sloth.yaml. If that is broken, no other file takes its place.
    if nearest == DEFAULT_SPEC and _may_be_spec_of(peek_spec(found, options.env), options.cluster):
        return found
    remembered = find_remembered_spec(options, options.cluster)
    return (remembered[:1] if options.env else remembered) or found


def is_cluster_selected(options: Options) -> bool:
    """Return whether an option or the current directory selects a cluster. If not, the kubeconfig's current context applies."""
    return bool(options.cluster or options.env or find_spec_files(options))


def find_remembered_spec(options: Options, cluster: str) -> tuple[Path, ...]:
    """Return the files that this computer last applied to the cluster, unless they are gone or now name another cluster."""
    from sloth.runtime.spec_location import find_spec_location

    location = find_spec_location(data_dir(options.state_dir), cluster)
    files = tuple(map(Path, location.files)) if location else ()
    return files if _may_be_spec_of(peek_spec(files), cluster) else ()


def _may_be_spec_of(head: SpecHead, cluster: str) -> bool:
    return not head.name or head.may_select(cluster)


def find_nearest_spec() -> Path | None:
    """Return the relative path of the spec in or above the current directory.

    Another user's spec in a parent directory is ignored.
    """
    found = search_upward()
    if found is None or found.parent == Path():
        return found
    # A spec can run commands, and anybody can write to /tmp. The owner of the current folder could put one there as well.
    return found if found.lstat().st_uid in (0, os.geteuid(), Path().stat().st_uid) else None


def search_upward() -> Path | None:
    """Return the first spec on the way up to the root of the repository or the home folder, whoever owns it."""
    for name in SPEC_NAMES:
        if is_file(Path(name)):
            return Path(name)
    folder, home = Path(), os.path.realpath(os.path.expanduser("~"))
    try:
        while not _is_search_boundary(folder, home):
            folder /= os.pardir
            for name in SPEC_NAMES:
                if is_file(folder / name):
                    return folder / name
    except OSError:  # the current folder is deleted, or one above it is closed to this user
        return None
    return None


def _is_search_boundary(folder: Path, home: str) -> bool:
    # A spec that is a broken link still marks the folder of another cluster than the one above.
    return os.path.realpath(folder) in (home, os.sep) or any(os.path.lexists(folder / name) for name in (".git", *SPEC_NAMES))


def peek_spec(files: Sequence[Path], env: str = "") -> SpecHead:
    """Read the cluster's name and state address from a spec.

    Both are empty for a broken spec or a pipe, which is readable only once.
    """
    document, main = _read_merged_document(files, env)
    try:
        return SpecHead(str(document["metadata"]["name"]), str(document["spec"].get("state") or ""), main)
    except (KeyError, TypeError, AttributeError):
        return SpecHead()


def peek_document(files: Sequence[Path], env: str = "") -> dict[str, Any]:
    """Read and merge the spec's files without validation. Return an empty document if a file is broken or is a pipe."""
    return _read_merged_document(files, env)[0]


def _read_merged_document(files: Sequence[Path], env: str) -> tuple[dict[str, Any], str]:
    """Return the merged document, and `SpecHead.main`."""
    if not files or not all(map(os.path.isfile, files)):
        return {}, ""
    from sloth.config.apply_environment_overlays import merge_overlays
    from sloth.config.load import list_spec_files, read_spec_file
    from sloth.config.yaml_reader import parse_spec_file

    mains: list[str] = []

    def note_main(cluster: str, _file: str, _derived: str) -> bool:
        mains.append(cluster)
        return False

    try:
        document = merge_overlays(
            [parse_spec_file(read_spec_file(name), name) for name in list_spec_files(files, env or None)], note_main
        )[0].plain()
    except ConfigError:
        return {}, ""
    return (document, next(iter(mains), "")) if isinstance(document, dict) else ({}, "")
