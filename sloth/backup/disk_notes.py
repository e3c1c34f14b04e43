"""Stores facts about the nodes' disks in the state, for when the nodes cannot be asked. Host keys identify a machine."""

from __future__ import annotations

from collections.abc import Collection, Iterable
from dataclasses import replace

from sloth.backup.record import unfinished_restore
from sloth.model.record import Record
from sloth.model.volume import Volume, stray_folder

_STRAYS = "stray_folders"
_BEFORE = "before_restore"


def list_noted_strays(record: Record, nodes: Collection[str]) -> list[Volume]:
    """List the stray directories that sloth has left on the current machines of `nodes`. They may have been deleted since."""
    return [
        stray_folder(note["node"], note["path"])
        for note in record.backup.get(_STRAYS, ())
        if note["node"] in nodes and list(note["host_keys"]) == _host_keys(record, note["node"])
    ]


def with_strays(record: Record, folders: Iterable[Volume]) -> Record:
    """Return the state with the stray directories among `folders` added, and those of replaced machines removed."""
    strays = {folder.name: folder for folder in (*list_noted_strays(record, record.nodes), *folders) if folder.is_stray}
    notes = [
        {"node": folder.nodes[0], "path": folder.path, "host_keys": _host_keys(record, folder.nodes[0])}
        for folder in strays.values()
    ]
    return _with_note(record, _STRAYS, notes)


def with_machines_before(record: Record, source: str) -> Record:
    """Record the nodes' host keys before a restore from `source`, unless an interrupted restore has already done so."""
    note = record.backup.get(_BEFORE)
    if note and (note["source"] == source or unfinished_restore(record)):
        return record
    host_keys = {node: _host_keys(record, node) for node in record.nodes}
    return _with_note(record, _BEFORE, {"source": source, "host_keys": host_keys})


def with_claims_before(record: Record, volumes: Iterable[Volume]) -> Record:
    """Return the state with the locations of `volumes` added to the entry of `with_machines_before`.

    The restored API will not know them. Other PVCs keep their saved locations.
    """
    claims = {
        volume.claim: {"volume": volume.name, "node": volume.nodes[0], "path": volume.path, "continues": volume.continues}
        for volume in volumes
    }
    note = record.backup[_BEFORE]
    return _with_note(record, _BEFORE, {**note, "claims": {**note.get("claims", {}), **claims}}) if claims else record


def list_claims_before(record: Record) -> list[Volume]:
    """List the volumes that the PVCs had before the current restore."""
    return [
        replace(stray_folder(at["node"], at["path"]), name=at["volume"], claim=claim, bound=True, continues=at["continues"])
        for claim, at in record.backup.get(_BEFORE, {}).get("claims", {}).items()
    ]


def without_machines_before(record: Record) -> Record:
    return _with_note(record, _BEFORE, None)


def has_new_machine(record: Record, node: str) -> bool:
    """Tell whether a node got its machine after `with_machines_before`."""
    return list(record.backup[_BEFORE]["host_keys"].get(node, ())) != _host_keys(record, node)


def _host_keys(record: Record, node: str) -> list[str]:
    return list(record.node(node).host_keys)


def _with_note(record: Record, key: str, note: object) -> Record:
    others = {name: value for name, value in record.backup.items() if name != key}
    return replace(record, backup={**others, key: note} if note else others)
