"""Distinguishes the backups of a restored cluster from the backups that the cluster's former nodes still upload.

Each restore starts a new history of the data, called a lineage. The lineage's ID is a key in etcd, so that the ID stays with the
data, and nodes copy the ID into their manifests. A sealed note beside the backups names the lineages that the restore has ended.
See docs/decisions/0071-backups-that-protect.md.
"""

from __future__ import annotations

import hashlib
import json
from collections.abc import Collection, Sequence
from contextlib import suppress
from dataclasses import asdict, dataclass, field, fields, replace

from sloth.backup.authenticate_files_with_hmac import is_sealed, with_seal
from sloth.backup.generate_keys_and_sign import append_signature, check_signature, compute_fingerprint
from sloth.backup.inventory_file import load_inventory_once
from sloth.backup.legacy_formats import list_confirmed_notes
from sloth.backup.location import BackupLocation
from sloth.backup.manifest import Manifest, split_signature
from sloth.backup.names import parse_backup_time
from sloth.backup.state_entries import (
    Keys,
    OperationResult,
    UnfinishedRestore,
    get_initial_lineage,
    get_keyring,
    get_last_result,
    is_unchecked_import,
    with_completed_restore,
)
from sloth.errors import KubernetesError
from sloth.model.saved_cluster_state import Record

ETCD_KEY = "/sloth/lineage"
_SUFFIX = ".lineage"
_RECORD_KEY = "lineage"


@dataclass(frozen=True, kw_only=True)
class Lineage:
    """The lineage that one restore started, and the lineages that it ended.

    Backups are identified by name, because the clocks of nodes and operators may disagree.
    """

    id: str
    cluster: str
    source: str  # the restored backup; "" for the data of a survivor
    at: int  # Unix seconds
    ended: Sequence[str]  # IDs of lineages; "" is that of a cluster that was never restored
    certificates: Sequence[str]  # fingerprints: backups for other keys are of another cluster with this name
    until: int  # backups up to this time existed before the restore
    later: Sequence[str]  # and so did these
    machines: Sequence[str] = field(default_factory=list)  # digests of the host keys of the restored control plane
    void: Sequence[str] = field(default_factory=list)  # IDs of restores that were no part of this cluster's history

    @property
    def file(self) -> str:
        return f"{self.cluster}-{self.id}{_SUFFIX}"

    def supersedes(self, manifest: Manifest) -> bool:
        """Return whether the backup was created after this restore, by a lineage that this restore ended."""
        is_ended = manifest.lineage in self.ended and manifest.sealed_for in self.certificates
        return is_ended and manifest.taken > self.until and manifest.name not in self.later


@dataclass(frozen=True)
class Lineages:
    """The restores that the backup location or the state knows of."""

    known: Sequence[Lineage] = ()
    unreadable: Sequence[str] = ()  # files
    rivals: Collection[str] = ()  # IDs of restores onto other machines, which this record's cluster has outlived
    void: Collection[str] = ()  # IDs of former rivals, which a later restore has disowned
    elsewhere: Sequence[Lineage] = ()  # known restores onto other machines, of which an imported record cannot tell that
    unsealed: Collection[str] = ()  # IDs of which the readable ones among `unreadable` speak

    @property
    def named(self) -> set[str]:
        """The lineage IDs that any restore note mentions."""
        return {"", *(name for lineage in self.known for name in (lineage.id, *lineage.ended))}

    def is_from_cluster_clone(self, manifest: Manifest) -> bool:
        """Return whether a clone of this cluster, restored onto other machines, created the backup."""
        is_restored = any(lineage.source == manifest.name for lineage in self.known)
        return not is_restored and (manifest.lineage in self.rivals or manifest.lineage in self.void)

    @property
    def current(self) -> Lineage | None:
        """The last restore."""
        ended = {name for lineage in self.known for name in lineage.ended}
        return max((lineage for lineage in self.known if lineage.id not in ended), key=lambda each: each.at, default=None)

    def find_successor(self, manifest: Manifest) -> Lineage | None:
        """Find the restore that makes a backup stale. A backup that was restored by name is never stale."""
        if any(lineage.source == manifest.name for lineage in self.known):
            return None
        return next((lineage for lineage in self.known if lineage.supersedes(manifest)), None)

    def update(self, record: Record) -> Record:
        """Add the last restore to a state that was exported before that restore.

        Use the result only to choose a backup; do not save it.
        """
        current, restored = self.current, get_last_result(record, "restored")
        if current is None or (restored and current == get_recorded_lineage(record)):
            return record
        passed = current.later if current.source else None
        return with_completed_restore(record, OperationResult(name=current.source, at=current.at, seconds=0), passed)


def derive_lineage_id(restore: UnfinishedRestore) -> str:
    """Derive the ID of the lineage that a restore starts; every run of that restore gets the same."""
    return hashlib.sha256(restore.id.encode()).hexdigest()[:16]


def start_lineage(restore: UnfinishedRestore, record: Record, earlier: Lineages, backups: Sequence[Manifest] | None) -> Lineage:
    """Build the lineage of a restore. `backups` existed when the restore began; if it is None, the start time is used instead."""
    source = "" if restore.survivor else restore.name
    limit = min(restore.begun, parse_backup_time(source)) if source else restore.begun
    until = limit if backups is None else max((manifest.taken for manifest in backups if manifest.taken <= limit), default=0)
    backups = backups or ()
    ended = {"", get_initial_lineage(record), *(manifest.lineage for manifest in backups)}
    ended.update(name for lineage in earlier.known for name in (lineage.id, *lineage.ended))
    ended.update(earlier.rivals, earlier.unsealed)
    void = {*earlier.rivals, *earlier.void} - {manifest.lineage for manifest in backups if manifest.name == source}
    return Lineage(
        id=derive_lineage_id(restore),
        cluster=record.cluster,
        source=source,
        at=restore.begun,
        ended=sorted(ended - {derive_lineage_id(restore)}),
        certificates=[compute_fingerprint(keys.certificate) for keys in get_keyring(record)],
        until=until,
        later=sorted(manifest.name for manifest in backups if manifest.taken > until),
        machines=_hash_control_plane_keys(record),
        void=sorted(void),
    )


def read_lineages(
    location: BackupLocation, cluster: str, record: Record, files: Collection[str], following: str | None = None
) -> Lineages:
    """Read the restore notes among `files`, the notes seen earlier, and the state's own note. Raises StateError.

    `following` is the lineage of the data that was chosen. A restore onto other machines counts only if the restore led to that
    lineage.
    """
    recorded = get_recorded_lineage(record)
    notes, doubtful = _read_restore_notes(location, cluster, record, files)
    own = {recorded.id, *recorded.ended} if recorded else set()
    for chosen in (each for each in notes if each.id == following):
        own |= {chosen.id, *chosen.ended}
    machines = set(_hash_control_plane_keys(record))
    elsewhere = [each for each in notes if each.id not in own and each.machines and machines.isdisjoint(each.machines)]
    void = _list_voided_ids([each for each in notes if each not in elsewhere], recorded)
    known, elsewhere = ([each for each in group if each.id not in void] for group in (notes, elsewhere))
    unsealed = {name for each in doubtful.values() if each for name in (each.id, *each.ended)}
    found = Lineages(known, list(doubtful), void=void, unsealed=unsealed)
    if following is None and is_unchecked_import(record):
        return replace(found, elsewhere=elsewhere)
    return replace(found, known=[each for each in known if each not in elsewhere], rivals={each.id for each in elsewhere})


def _list_voided_ids(notes: Sequence[Lineage], recorded: Lineage | None) -> set[str]:
    """List the lineage IDs that `notes` declare void. A void restore cannot void others, and the state's own is never void."""
    void: set[str] = set()
    for note in sorted(notes, key=lambda each: (each != recorded, -each.at)):
        if note.id not in void:
            void.update(name for name in note.void if not recorded or name != recorded.id)
    return void


def _read_restore_notes(
    location: BackupLocation, cluster: str, record: Record, files: Collection[str]
) -> tuple[list[Lineage], dict[str, Lineage | None]]:
    """Return the trusted restore notes, and the untrusted files with their parsed contents."""
    recorded, ring = get_recorded_lineage(record), get_keyring(record)
    load_inventory_once(location, cluster, ring, files)
    remembered = location.seen.list_all("note")
    known = [recorded] if recorded else []
    doubtful: dict[str, Lineage | None] = {}
    for file in sorted({*files, *remembered}):
        if not file.endswith(_SUFFIX) or file.rpartition("-")[0] != cluster or (recorded and file == recorded.file):
            continue
        stored = [location.read(file)] if file in files else []
        texts = [*stored, remembered.get(file, "").encode()]
        sealed = next((text for text in texts if _has_valid_seal(text, file, ring)), b"")
        if sealed:
            location.seen.put("note", file, sealed.decode(errors="replace"))
            known.append(_parse_restore_note(sealed))
        elif stored:
            try:
                if _is_signed_by_keyring(stored[0], ring):
                    doubtful[file] = _parse_restore_note(stored[0])
            except (ValueError, TypeError, KeyError):
                doubtful[file] = None
    confirmed = list_confirmed_notes(doubtful, known)
    known += [replace(each, machines=[], void=[]) for file, each in doubtful.items() if each and file in confirmed]
    return known, {file: each for file, each in doubtful.items() if file not in confirmed}


def store_lineage(location: BackupLocation, record: Record) -> None:
    """Write the note of the state's last restore, unless the backup location already has it. Raises StateError."""
    lineage, ring = get_recorded_lineage(record), get_keyring(record)
    if lineage is None or not ring:
        return
    text = location.read(lineage.file)
    if not _has_valid_seal(text, lineage.file, ring) or _parse_restore_note(text) != lineage:
        # The signature shows whose note this is, even to a state that cannot verify the seal.
        text = append_signature(
            json.dumps(with_seal(asdict(lineage), lineage.file, ring[0])).encode() + b"\n", ring[0].signing_key
        )
        location.write(lineage.file, text)
    location.seen.put("note", lineage.file, text.decode(errors="replace"))


def get_recorded_lineage(record: Record) -> Lineage | None:
    """Return the lineage of the last restore that the state knows of."""
    values = record.backup.get(_RECORD_KEY)
    return Lineage(**values) if values else None


def with_lineage(record: Record, lineage: Lineage) -> Record:
    return replace(record, backup={**record.backup, _RECORD_KEY: asdict(lineage)})


def _hash_control_plane_keys(record: Record) -> list[str]:
    servers = [record.node(lease.name) for lease in record.leases if lease.role == "control-plane"]
    return sorted({hashlib.sha256(key.encode()).hexdigest()[:16] for server in servers for key in server.host_keys})


def _parse_restore_note(text: bytes) -> Lineage:
    """Parse a restore note. Raises ValueError, TypeError or KeyError if the note is damaged."""
    values = json.loads(split_signature(text).line)
    lineage = Lineage(**{each.name: values[each.name] for each in fields(Lineage) if each.name in values})
    lists = (lineage.ended, lineage.certificates, lineage.later)
    texts = [lineage.id, lineage.source, *(item for items in lists for item in items)]
    if not all(isinstance(each, str) for each in texts) or not isinstance(lineage.until, int) or not isinstance(lineage.at, int):
        raise TypeError("wrong type of value")
    return lineage


def _has_valid_seal(text: bytes, file: str, ring: Sequence[Keys]) -> bool:
    try:
        return is_sealed(json.loads(split_signature(text).line), file, ring)
    except (ValueError, AttributeError):
        return False


def _is_signed_by_keyring(text: bytes, ring: Sequence[Keys]) -> bool:
    """Return whether a note belongs to the keys in `ring`, not to another cluster with this name.

    Raises ValueError, TypeError or KeyError if the note is damaged.
    """
    signed, lineage = split_signature(text), _parse_restore_note(text)
    for keys in ring:
        with suppress(KubernetesError):
            check_signature(signed.line, signed.signature, keys.signing_public, lineage.file)
            return True
    if any(compute_fingerprint(keys.certificate) in lineage.certificates[:1] for keys in ring):
        raise ValueError("wrong signature")
    return False
