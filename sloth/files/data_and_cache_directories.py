"""Locates sloth's directories on this computer, which are the XDG base directories unless overridden."""

from __future__ import annotations

import os
import re
from pathlib import Path

from sloth.errors import UsageError

_NAME = re.compile(r"[a-z0-9]([a-z0-9-]{0,61}[a-z0-9])?")  # a DNS label, RFC 1123


def _folder(given: Path | None, override: str, variable: str, fallback: str) -> Path:
    chosen = given or os.environ.get(override)
    if chosen:
        return Path(chosen).expanduser().absolute()
    base = os.environ.get(variable)
    # The XDG specification says: relative paths in these variables are to be ignored.
    return (Path(base) if base and Path(base).is_absolute() else Path.home() / fallback) / "sloth"


def data_dir(given: Path | None = None) -> Path:
    """Directory for records, keys and journals: `given`, else $SLOTH_DATA_DIR, else $XDG_DATA_HOME/sloth."""
    return _folder(given, "SLOTH_DATA_DIR", "XDG_DATA_HOME", ".local/share")


def cache_dir(given: Path | None = None) -> Path:
    """Directory for data that can be recreated: `given`, else $SLOTH_CACHE_DIR, else $XDG_CACHE_HOME/sloth."""
    return _folder(given, "SLOTH_CACHE_DIR", "XDG_CACHE_HOME", ".cache")


def cluster_dir(root: Path, cluster: str) -> Path:
    """A cluster's folder in the data directory. Raises UsageError for an invalid name."""
    if not _NAME.fullmatch(cluster):
        raise UsageError(
            "usage/cluster-name",
            f"invalid cluster name `{cluster}`",
            detail="use at most 63 lower-case letters, digits and hyphens",
            hint="sloth state list",
        )
    return root / "clusters" / cluster


def find_existing_ancestor(path: Path) -> Path:
    """Return the path if it exists, or else its closest existing parent, for use with `df` and `ls`."""
    return next((each for each in (path, *path.parents) if each.exists()), Path("/"))


def is_in_git_checkout(folder: Path | None) -> bool:
    """Tell whether the directory is inside a Git checkout, without running Git."""
    return folder is not None and any(os.path.exists(each / ".git") for each in (folder, *folder.parents))
