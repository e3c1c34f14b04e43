"""Reads and writes the file `CLUSTER.inventory`, which tells other machines which backups `create` and `prune` have seen."""

from __future__ import annotations

import json
from collections.abc import Collection, Mapping, Sequence
from contextlib import suppress
from dataclasses import asdict, dataclass, field, replace

from sloth.backup.authenticate_files_with_hmac import is_sealed, with_seal
from sloth.backup.location import BackupLocation
from sloth.backup.location_cache import Kind
from sloth.backup.manifest import Manifest, SignedManifest
from sloth.backup.state_entries import Keys
from sloth.errors import StateError

SUFFIX = ".inventory"


@dataclass(frozen=True, kw_only=True)
class StoredInventory:
    """The contents of the inventory file.

    Further backups that nodes or the state report count as known, unless they are no newer than `until` or are `dismissed`.
    """

    names: Collection[str] = ()
    until: str = ""  # when a person last pruned, as the name of a backup
    dismissed: Collection[str] = ()
    manifests: Mapping[str, Manifest] = field(default_factory=dict)  # of those whose contents matter to `prune`
    verified: Mapping[str, int] = field(default_factory=dict)
    pins: Mapping[str, str] = field(default_factory=dict)  # see sloth.backup.detect_replaced_backups
    unchecked: Mapping[str, str] = field(default_factory=dict)  # see sloth.backup.location_cache
    notes: Mapping[str, str] = field(default_factory=dict)  # of restores: file -> text
    was_lost: bool = False  # an earlier inventory was deleted or overwritten, and no person has pruned since
    is_sealed: bool = False


def read_inventory(location: BackupLocation, cluster: str, ring: Sequence[Keys], files: Collection[str]) -> StoredInventory:
    """Read the inventory file, and add its pins and restore notes to the backup location's `seen` data. Raises StateError."""
    file = cluster + SUFFIX
    stored = _parse_inventory(location.read(file), file, ring) if file in files else StoredInventory()
    inherited: dict[tuple[Kind, str], str] = {("manifest", name): pin for name, pin in stored.pins.items()}
    inherited.update({("note", name): text for name, text in stored.notes.items()})
    inherited.update({("unchecked", name): digest for name, digest in stored.unchecked.items()})
    location.seen.inherited = inherited
    return stored


def load_inventory_once(location: BackupLocation, cluster: str, ring: Sequence[Keys], files: Collection[str]) -> None:
    """Load what other machines have seen from the inventory, at most once.

    A restore continues if the file cannot be read; `status` and `prune` read the file themselves.
    """
    if location.seen.inherited is None:
        location.seen.inherited = {}
        with suppress(StateError):
            read_inventory(location, cluster, ring, files)


def write_inventory(location: BackupLocation, cluster: str, keys: Keys, stored: StoredInventory) -> None:
    """Seal and write the file. Raises StateError."""
    values = asdict(stored)
    del values["is_sealed"]
    location.write(cluster + SUFFIX, json.dumps(with_seal(values, cluster + SUFFIX, keys)).encode() + b"\n")


def _parse_inventory(text: bytes, file: str, ring: Sequence[Keys]) -> StoredInventory:
    """Parse the file. Without a valid seal, the file can report backups but dismiss none."""
    try:
        values = json.loads(text)
        lines = {name: json.dumps(fields).encode() for name, fields in values.get("manifests", {}).items()}
        stored = StoredInventory(
            names=[str(name) for name in values["names"]],
            manifests={name: SignedManifest(line=line, signature="").manifest for name, line in lines.items()},
            verified={name: int(at) for name, at in values.get("verified", {}).items()},
        )
        if not is_sealed(values, file, ring):
            return stored
        trusted = {key: values[key] for key in ("until", "dismissed", "pins", "notes", "was_lost")}
        return replace(stored, is_sealed=True, unchecked=values.get("unchecked", {}), **trusted)
    except (ValueError, KeyError, TypeError, AttributeError):
        return StoredInventory()
