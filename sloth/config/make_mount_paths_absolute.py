"""Makes `hostPath` in a pool's `mounts` absolute, so that the recorded spec does not depend on the working directory."""

from __future__ import annotations

import os
from dataclasses import replace

from sloth.config.yaml_tree_with_positions import Path, Tree


def make_host_paths_absolute(tree: Tree, folder: str, path: Path = ()) -> Tree:
    """Return the tree with each `hostPath` made absolute. `~` is expanded, and relative paths are joined to `folder`.

    Invalid values are left for the schema check.
    """
    value = tree.value
    match path, value:
        case ("spec", "pools", int(), "mounts", int(), "hostPath"), str() if value and value.isprintable():
            return replace(tree, value=os.path.abspath(os.path.join(folder, os.path.expanduser(value))))
        case ((() | ("spec",) | ("spec", "pools", *_)), dict()):
            children = {name: make_host_paths_absolute(child, folder, (*path, name)) for name, child in value.items()}
            return replace(tree, value=children)
        case ("spec", "pools", *_), list():
            items = [make_host_paths_absolute(child, folder, (*path, index)) for index, child in enumerate(value)]
            return replace(tree, value=items)
    return tree
