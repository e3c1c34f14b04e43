"""Stores facts about the nodes' disks in the state, for when the nodes cannot be asked. Host keys identify a machine."""

from __future__ import annotations

from collections.abc import Collection, Iterable
from dataclasses import replace

from sloth.backup.state_entries import get_unfinished_restore
from sloth.model.local_volume_types import Volume, create_stray_volume
from sloth.model.saved_cluster_state import Record

_STRAYS = "stray_folders"
_BEFORE = "before_restore"


def list_recorded_stray_dirs(record: Record, nodes: Collection[str]) -> list[Volume]:
    """List the stray directories that sloth has left on the current machines of `nodes`. They may have been deleted since."""
    return [
        create_stray_volume(note["node"], note["path"])
        for note in record.backup.get(_STRAYS, ())
        if note["node"] in nodes and list(note["host_keys"]) == _get_host_keys(record, note["node"])
    ]


def with_stray_directories(record: Record, folders: Iterable[Volume]) -> Record:
    """Return the state with the stray directories among `folders` added, and those of replaced machines removed."""
    strays = {folder.name: folder for folder in (*list_recorded_stray_dirs(record, record.nodes), *folders) if folder.is_stray}
    notes = [
        {"node": folder.nodes[0], "path": folder.path, "host_keys": _get_host_keys(record, folder.nodes[0])}
        for folder in strays.values()
    ]
    return _with_backup_entry(record, _STRAYS, notes)


def with_pre_restore_machines(record: Record, source: str) -> Record:
    """Record the nodes' host keys before a restore from `source`, unless an interrupted restore has already done so."""
    note = record.backup.get(_BEFORE)
    if note and (note["source"] == source or get_unfinished_restore(record)):
        return record
    host_keys = {node: _get_host_keys(record, node) for node in record.nodes}
    return _with_backup_entry(record, _BEFORE, {"source": source, "host_keys": host_keys})


def with_pre_restore_claims(record: Record, volumes: Iterable[Volume]) -> Record:
    """Return the state with the locations of `volumes` added to the entry that `with_pre_restore_machines` saved.

    The restored API will not know these locations. Other PVCs keep their saved locations.
    """
    claims = {
        volume.claim: {"volume": volume.name, "node": volume.nodes[0], "path": volume.path, "continues": volume.continues}
        for volume in volumes
    }
    note = record.backup[_BEFORE]
    return _with_backup_entry(record, _BEFORE, {**note, "claims": {**note.get("claims", {}), **claims}}) if claims else record


def list_pre_restore_claims(record: Record) -> list[Volume]:
    """List the volumes that the PVCs had before the current restore."""
    return [
        replace(
            create_stray_volume(at["node"], at["path"]), name=at["volume"], claim=claim, bound=True, continues=at["continues"]
        )
        for claim, at in record.backup.get(_BEFORE, {}).get("claims", {}).items()
    ]


def without_pre_restore_machines(record: Record) -> Record:
    return _with_backup_entry(record, _BEFORE, None)


def has_new_machine(record: Record, node: str) -> bool:
    """Return whether a node's machine has changed since `with_pre_restore_machines` recorded the host keys."""
    return list(record.backup[_BEFORE]["host_keys"].get(node, ())) != _get_host_keys(record, node)


def _get_host_keys(record: Record, node: str) -> list[str]:
    return list(record.node(node).host_keys)


def _with_backup_entry(record: Record, key: str, note: object) -> Record:
    others = {name: value for name, value in record.backup.items() if name != key}
    return replace(record, backup={**others, key: note} if note else others)
