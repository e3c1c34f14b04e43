"""Stores in the state the volumes that move to another node. Two directories hold the data until the old node has left."""

from __future__ import annotations

import re
from collections.abc import Collection, Iterable, Mapping, Sequence
from dataclasses import asdict, dataclass, replace

from sloth.model.local_volume_types import SET_ASIDE, Volume, create_stray_volume
from sloth.model.saved_cluster_state import Record

_KEY = "moved_volumes"


@dataclass(frozen=True, kw_only=True)
class MovedVolume:
    """A directory on `node` of which `receiver` has a complete copy.

    Only the PersistentVolume says which of the two is in use.
    """

    volume: str  # the same for the folders that restores have set aside from it
    node: str
    path: str
    receiver: str
    copy_path: str
    fingerprint: str  # of the copy, before any pod could write to it

    def as_volume(self) -> Volume:
        """Return the volume as it was before the move."""
        return Volume(name=self.volume, nodes=(self.node,), path=self.path, provisioned=True)


def list_moved_volumes(record: Record) -> list[MovedVolume]:
    return [MovedVolume(**values) for values in record.backup.get(_KEY, ())]


def find_duplicate_directories(record: Record, homes: Mapping[str, Collection[str]]) -> set[str]:
    """Return the names of the directories that, if they are stray, hold only duplicate data.

    `homes` maps each volume to its nodes, or to no nodes while its PersistentVolume is being replaced.
    """
    folders = []
    for note in list_moved_volumes(record):
        if (nodes := homes.get(note.volume)) is None:
            continue
        # A set-aside folder is stray on both nodes. Only the exchange of its volume proves that its copy is in place.
        is_set_aside = re.search(f"{SET_ASIDE}$", note.path)
        if not is_set_aside or not nodes or note.receiver in nodes:
            folders.append((note.node, note.path))
        if not is_set_aside or note.node in nodes:
            folders.append((note.receiver, note.copy_path))
    return {create_stray_volume(node, path.rstrip("/")).name for node, path in folders}


def with_moved_volumes(record: Record, notes: Sequence[MovedVolume]) -> Record:
    """Return the state with `notes` added, replacing earlier entries for the same directories."""
    by_folder = {(note.node, note.path): note for note in (*list_moved_volumes(record), *notes)}
    return _replace_moved_volumes(record, by_folder.values())


def without_moves_from(record: Record, node: str) -> Record:
    return _replace_moved_volumes(record, (note for note in list_moved_volumes(record) if note.node != node))


def _replace_moved_volumes(record: Record, notes: Iterable[MovedVolume]) -> Record:
    listed = [asdict(note) for note in notes]
    others = {name: value for name, value in record.backup.items() if name != _KEY}
    return replace(record, backup={**others, _KEY: listed} if listed else others)
