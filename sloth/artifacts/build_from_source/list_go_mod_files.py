"""Lists a directory's Go module files: `go.mod`, and alternatives that share their libraries with a Kubernetes version.

`kubernetes-1.37.mod` is for builds beside the folder `kubernetes-1.37`, so that Go compiles client-go once.
`go.mod` stays as it is, because locks pin what it builds.
"""

from __future__ import annotations

from collections.abc import Collection
from pathlib import Path

DEFAULT = "go.mod"


def list_module_files(folder: Path, other_folders: Collection[str] = ()) -> list[str]:
    """Return the names of the module files, starting with the best match for a build together with `other_folders`."""
    others = sorted(path for path in folder.glob("*.mod") if path.name != DEFAULT)
    matching = [path.name for path in others if path.stem in other_folders]
    remaining = [path.name for path in others if path.stem not in other_folders]
    return [*matching, DEFAULT, *remaining]


def list_build_inputs(folder: Path, module_file: str) -> list[Path]:
    """Return the files that decide what a build with this module file produces."""
    own = folder / module_file
    return sorted(path for path in (*folder.rglob("*.go"), own, own.with_suffix(".sum")) if path.is_file())
