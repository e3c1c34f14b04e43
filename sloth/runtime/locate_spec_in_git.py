"""Locates a cluster's files in Git, from `spec.git` and from the checkout that contains the spec."""

from __future__ import annotations

import os
import posixpath
from collections.abc import Sequence
from contextlib import suppress
from dataclasses import dataclass, replace
from pathlib import Path

from sloth.config.load import Loaded, list_spec_files
from sloth.errors import ConfigError, SlothError
from sloth.git.bare_clone import BareClone, open_bare_clone
from sloth.git.parse_remote_url import parse_remote
from sloth.git.read_user_checkout import Checkout, find_checkout
from sloth.model.common_command_options import Options
from sloth.runtime.load_spec_and_state import (
    data_root,
    git_cache_dir,
    list_cluster_names,
    load_files,
    load_selected_spec,
    require_spec_files,
)
from sloth.runtime.spec_location import find_spec_location


@dataclass(frozen=True, kw_only=True)
class GitSource:
    """The repository, branch and commit that hold a cluster's files. `known` is this machine's spec, and `home` is its directory.

    `paths` are the spec's files in the repository.
    """

    known: Loaded
    home: Path
    checkout: Checkout | None
    paths: tuple[str, ...]
    copy: BareClone
    branch: str
    commit: str  # the newest of the branch

    @property
    def cluster(self) -> str:
        return self.known.spec.name

    @property
    def label(self) -> str:
        """The branch and the short commit ID, such as `main at 3f9a1c07b2`."""
        return f"{self.branch} at {self.commit[:10]}"

    def locate(self, path: str) -> str:
        """Convert a path relative to the spec into a path in the repository. The result may lead out of the repository."""
        return posixpath.normpath(posixpath.join(posixpath.dirname(self.paths[0]), path))


def fetch_git_source(options: Options) -> GitSource:
    """Find the repository and fetch its branch. Raises SlothError."""
    known, files = _find_spec(options)
    git, home = known.spec.git, files[0].parent if files else Path.cwd()
    checkout = find_checkout(home) if files else None
    address = git.repository or (checkout.find_remote_url() if checkout else "")
    if not address:
        where = f"{home} is not in a Git checkout" if files else f"the spec's file of {known.spec.name} is not on this machine"
        raise ConfigError("git/no-repository", f"{where}, and spec.git.repository is not set", hint="set spec.git.repository")
    names = files or [home / "sloth.yaml"]
    first = git.path or (names[0].relative_to(checkout.root).as_posix() if checkout else names[0].name)
    overlays = (posixpath.join(posixpath.dirname(first), os.path.relpath(name, home)) for name in names[1:])
    paths = tuple(posixpath.normpath(path) for path in (first, *overlays))
    if outside := [path for path in paths if is_outside_repository(path)]:
        raise ConfigError("git/outside", f"{outside[0]} is outside the repository", hint="move the file into the repository")
    remote = replace(parse_remote(address, git), settings=checkout.read_login_settings() if checkout else {})
    copy = open_bare_clone(remote, git_cache_dir(options, known.spec.name))
    branch = git.branch or copy.default
    return GitSource(known=known, home=home, checkout=checkout, paths=paths, copy=copy, branch=branch, commit=copy.fetch(branch))


def has_repository(options: Options) -> bool:
    """Return whether the cluster has a Git repository. Nothing is fetched."""
    with suppress(SlothError):
        known, files = _find_spec(options)
        return bool(known.spec.git.repository or (files and find_checkout(files[0].parent)))
    return False


def is_outside_repository(path: str) -> bool:
    """Whether a normalized path leads out of the repository."""
    return path == ".." or path.startswith(("/", "../"))


def _find_spec(options: Options) -> tuple[Loaded, list[Path]]:
    """Return the spec and its files, which with `--cluster` are the files that were used last.

    If the files are broken or gone, the record's spec is returned.
    """
    last_used = find_spec_location(data_root(options), options.cluster) if options.cluster else None
    if last_used:
        with suppress(ConfigError):
            if (loaded := load_files(options, last_used.files)).spec.name == options.cluster:
                return loaded, _resolve_existing_files(last_used.files)
    try:
        loaded = load_selected_spec(options)
    except ConfigError:
        files = (
            [] if options.cluster else _resolve_existing_files(list_spec_files(require_spec_files(options), options.env or None))
        )
        for name in list_cluster_names(options) if files else ():
            if (last_used := find_spec_location(data_root(options), name)) and _resolve_existing_files(last_used.files) == files:
                return load_selected_spec(replace(options, cluster=name)), files
        raise
    return loaded, _resolve_existing_files(last_used.files if last_used else loaded.files)


def _resolve_existing_files(names: Sequence[str]) -> list[Path]:
    return [Path(name).resolve() for name in names if Path(name).is_file()]
