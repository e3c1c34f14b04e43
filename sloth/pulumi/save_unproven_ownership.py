"""Saves the list of resources that a deletion could not prove to belong to the cluster.

A copied resource with the cluster's tags is recognizable as a copy only while the original exists, and an interrupted `down` may
have deleted the original.
"""

from __future__ import annotations

import json
from collections.abc import Set
from pathlib import Path

from sloth.files.atomic_write import explain_read_errors, explain_write_errors, replace_file
from sloth.files.directory_helpers import private
from sloth.files.path_exists import exists
from sloth.model.cloud_resource_ownership import Key


def save_unproven_keys(folder: Path, cluster_id: str, keys: Set[Key]) -> None:
    """Save the keys of the unproven resources for the next `down` of this cluster. Raises StateError."""
    with explain_write_errors(folder):
        private(folder)
        replace_file(_path(folder, cluster_id), json.dumps(sorted(keys)).encode())


def load_unproven_keys(folder: Path, cluster_id: str) -> set[Key]:
    """Read the keys of the unproven resources that an earlier `down` of this cluster has saved. Raises StateError."""
    path = _path(folder, cluster_id)
    with explain_read_errors(folder):
        saved = json.loads(path.read_bytes()) if exists(path) else []
    return {(token, ident) for token, ident in saved}


def _path(folder: Path, cluster_id: str) -> Path:
    return folder / f"unproven-{cluster_id}.json"
