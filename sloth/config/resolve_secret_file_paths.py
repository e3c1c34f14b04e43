"""Resolves relative file paths in secret references against the spec's directory.

The paths of addons' files are resolved later, when the files are read.
"""

from __future__ import annotations

import os
from collections.abc import Callable
from dataclasses import replace
from pathlib import Path as FilePath

from sloth.config.yaml_tree_with_positions import Path, Tree
from sloth.contracts.resolve_secret_references import next_to_spec


def resolve_secret_files(tree: Tree, folder: FilePath, warn: Callable[[str], None], path: Path = ()) -> Tree:
    """Return the tree with each relative secret file in `folder` rewritten to a path that works from the working directory."""
    if isinstance(tree.value, list):
        return replace(
            tree, value=[resolve_secret_files(child, folder, warn, (*path, index)) for index, child in tree.children()]
        )
    if isinstance(tree.value, str) and _is_local_path(path, tree.value):
        is_only_there = os.path.exists(folder / tree.value) and not os.path.exists(tree.value)
        return replace(tree, value=str(folder / tree.value)) if is_only_there else tree
    if not isinstance(tree.value, dict):
        return tree
    if can_be_reference(path) and len(tree.value) == 1:
        ((kind, child),) = tree.value.items()
        if isinstance(child.value, str):
            resolved = next_to_spec({kind: child.value}, folder, lambda text: warn(f"{child.mark}: {text}"))[kind]
            return replace(tree, value={kind: replace(child, value=resolved)})
    return replace(tree, value={name: resolve_secret_files(x, folder, warn, (*path, name)) for name, x in tree.value.items()})


def _is_local_path(path: Path, value: str) -> bool:
    """Tell whether the value may be a path that is opened from the current folder."""
    if path[-2:] == ("command", 0):
        return "/" in value and can_be_reference(path[:-2])
    is_known_hosts = path[-1] == "knownHosts" and can_be_reference(path)
    return bool(value) and (is_known_hosts or path == ("spec", "artifacts", "mirror"))


def can_be_reference(path: Path) -> bool:
    """Return whether the spec field at `path` may hold a secret reference. Fields of addons are not covered."""
    match path:
        case ("spec", "kubernetes", "config", _) | ("spec", "pools", int(), "hosts", int(), "sudoPassword"):
            return True
        case (*_, "host", "files", int(), "content") | (*_, "host", "commands", int(), "env", _):
            return path[1] in ("host", "pools")
        case ("spec", "providers", _, *_, name) | (
            "spec",
            "access" | "assistant" | "backup" | "git" | "mesh" | "network" | "notify",
            *_,
            name,
        ):
            return name not in ("labels", "tags")
    return path[:4] == ("spec", "kubernetes", "registries", "logins")
