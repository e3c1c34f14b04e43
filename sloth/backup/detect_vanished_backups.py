"""Detects vanished backups: known backups that are missing although `prune` would keep them.

`create` and `prune` store an inventory of the known backups beside the backups. The inventory can stop a prune, but never causes
a prune to delete more.
"""

from __future__ import annotations

import time
from collections import Counter
from collections.abc import Callable, Collection, Iterable, Sequence
from contextlib import suppress

from sloth.backup.catalogue import inspect_backup, mark_superseded
from sloth.backup.defer_lowered_retention import Policy, get_confirmed_policy
from sloth.backup.detect_replaced_backups import find_pinned_digest
from sloth.backup.generate_keys_and_sign import check_signature, compute_fingerprint
from sloth.backup.integrity import Row, StoredVolumeBackup
from sloth.backup.inventory_file import SUFFIX, StoredInventory, read_inventory, write_inventory
from sloth.backup.location import BackupLocation
from sloth.backup.manifest import UnreadableManifest, split_signature
from sloth.backup.names import build_backup_name, list_backups_with_manifest, parse_backup_time, parse_cluster_name
from sloth.backup.pruning import plan_pruning
from sloth.backup.retention import compute_week_number
from sloth.backup.state_entries import get_keyring, get_last_location
from sloth.backup.track_restore_lineage import read_lineages
from sloth.errors import KubernetesError
from sloth.model.saved_cluster_state import Record
from sloth.model.text_formatting import format_short_list

_MAX_DISMISSED = 1000  # names; each control-plane node reports its last 100


class Inventory:
    """Compares a cluster's known backups with the backup location's files. The constructor and all methods raise StateError."""

    def __init__(self, place: BackupLocation, record: Record, keep: Policy, sent: Iterable[str] = ()) -> None:
        """Load the inventory. `keep` is the spec's retention policy. `sent` are the backups that nodes report as uploaded."""
        self._place, self._files, self._policy = place, place.sizes(), get_confirmed_policy(record, keep)
        self._ring = ring = get_keyring(record)
        self._stored = stored = read_inventory(place, record.cluster, ring, self._files)
        self._key = compute_fingerprint(ring[0].certificate) if ring else ""
        is_expected = record.backup.get("inventory") == place.address or bool(place.seen.get("inventory", self._key))
        self._is_lost = stored.was_lost or (is_expected and not stored.is_sealed)
        if stored.is_sealed:
            place.seen.put("inventory", self._key, "yes")
        self._lineages = read_lineages(place, record.cluster, record, self._files)
        self._record = self._lineages.update(record)
        last = record.backup.get("last")
        reported = {*sent, *([last["name"]] if last and get_last_location(record) == place.address else [])}
        reported.update(name for name in place.seen.list_all("manifest") if find_pinned_digest(place, name, ring))
        known = {*stored.names, *(name for name in reported - set(stored.dismissed) if name > stored.until)}
        self._known = {name for name in known if parse_cluster_name(name) == record.cluster}
        self._present = set(list_backups_with_manifest(self._files, record.cluster))
        self._gone = self._known - self._present
        self._rows: dict[str, Row] = {}  # present backups that were judged

    @property
    def is_sealed(self) -> bool:
        """Whether the backup location has an inventory that no node can have written."""
        return self._stored.is_sealed

    def describe_loss(self) -> list[str]:
        """Return a warning if the inventory itself was deleted or overwritten. The warning stays until a user has pruned."""
        file = self._record.cluster + SUFFIX
        return [f"{file} was deleted or overwritten, so lost backups may go unnoticed"] if self._is_lost else []

    def list_noted(self, volumes: Collection[str]) -> set[str]:
        """List the backups that, according to the inventory, contain one of the PersistentVolumes in `volumes`."""
        return {name for name, each in self._stored.manifests.items() if any(copy.volume in volumes for copy in each.volumes)}

    def estimate_prunable(self, keep: Policy) -> tuple[int, int]:
        """Estimate from the listing how many backups and bytes `prune` would delete."""
        if not any(keep.values()):
            return 0, 0
        sizes: Counter[str] = Counter()
        for file, size in self._files.items():
            sizes[file.partition(".")[0]] += size
        kept = self._find_retained_backups(keep) & self._present
        # The largest backup of a week has its bases.
        largest = {
            compute_week_number(parse_backup_time(name)): name
            for name in sorted(self._present, key=lambda name: (sizes[name], name))
        }
        going = self._present - kept - {largest[compute_week_number(parse_backup_time(name))] for name in kept}
        return len(going), sum(sizes[name] for name in going)

    def find_vanished(self, on_read: Callable[[Row], object] = lambda _: None) -> list[str]:
        """List the vanished backups, newest first.

        Few manifests are read unless a backup has vanished, since a bucket's lifecycle rule may delete backups daily.
        """
        vanished = self._find_missing_retained(on_read)
        pruned = self._read_pruned_names() if vanished else set()
        return [name for name in vanished if name not in pruned]

    def _read_pruned_names(self) -> set[str]:
        """Read the signed lists of the backups that nodes have deleted with `prune.sh`."""
        names: set[str] = set()
        for file in self._files:
            if not file.startswith(f"{self._record.cluster}.pruned-"):
                continue
            for keys in self._ring:
                with suppress(UnreadableManifest, KubernetesError):
                    signed = split_signature(self._place.read(file))
                    check_signature(signed.line, signed.signature, keys.signing_public, file)
                    names.update(signed.line.decode(errors="replace").split())
        return names

    def _find_missing_retained(self, on_read: Callable[[Row], object]) -> list[str]:
        if not self._gone or not any(self._policy.values()):
            return sorted(self._gone, reverse=True)
        oldest = min(self._gone)
        while True:
            kept = self._find_retained_backups(self._policy)
            vanished = kept & self._gone
            unread = {name for name in self._present - set(self._rows) if name > oldest}
            due = unread & {*kept, *self._stored.manifests}
            if not due and vanished & set(self._stored.manifests):
                due = unread - set(self._stored.names)  # one of them may have a newer copy of a claim
            if not due:
                return sorted(vanished, reverse=True)
            for name in due:
                on_read(self._inspect_backup(name))

    def renew(self, rows: Sequence[Row] = (), going: Collection[str] = (), *, acknowledge: bool = False) -> None:
        """Update the inventory with the existing backups, except those in `going`.

        Vanished backups stay listed unless a user acknowledges them.

        `rows` are backups that the caller has judged already.
        """
        if not (self._ring and self._ring[0].key) or not (self._present or self._gone or self._is_lost):
            return
        stored = self._stored
        self._rows.update({row.name: row for row in rows if row.name in self._present})
        for name in self._present - set(self._rows):
            if name in stored.manifests or name not in stored.names or not find_pinned_digest(self._place, name, self._ring):
                self._inspect_backup(name)
        if any(row.has_newer_key for row in self._rows.values()):
            return  # this record cannot read the pins of the newer one, and would drop them
        dismissed = {*going, *(self._gone if acknowledge else self._gone - set(self.find_vanished()))}
        foreign = {name for name, row in self._rows.items() if row.lacks_key} - self._known
        self._present -= dismissed
        self._gone -= dismissed
        names = (self._present | self._gone) - foreign
        until = max(stored.until, build_backup_name(self._record.cluster, time.time())) if acknowledge else stored.until
        kept = self._find_retained_backups(self._policy if any(self._policy.values()) else {"last": 1})
        notable = [row for row in self._list_rows() if row.name in kept or row.reasons or row.superseded]
        manifests = {row.name: row.contents or stored.manifests.get(row.name) for row in notable if row.name in names}
        pins = self._place.seen.list_all("manifest")
        renewed = StoredInventory(
            names=sorted(names),
            until=until,
            dismissed=sorted(name for name in {*stored.dismissed, *dismissed} if name > until)[-_MAX_DISMISSED:],
            manifests={name: each for name, each in manifests.items() if each},
            verified={row.name: row.verified for row in notable if row.verified},
            pins={name: pins[name] for name in sorted(names) if name in pins},
            unchecked={name: digest for name, digest in self._place.seen.list_all("unchecked").items() if name in names},
            notes=self._place.seen.list_all("note"),
            was_lost=self._is_lost and not acknowledge,
            is_sealed=True,
        )
        if renewed != stored:
            write_inventory(self._place, self._record.cluster, self._ring[0], renewed)
            self._stored = renewed
            self._place.seen.put("inventory", self._key, "yes")
        for name in dismissed - set(going):
            self._place.seen.put("manifest", name, "")

    def _find_retained_backups(self, policy: Policy) -> set[str]:
        return set(plan_pruning(self._list_rows(), self._record, policy, time.time()).kept)

    def _list_rows(self) -> list[Row]:
        return [
            self._rows.get(name) or self._build_row_from_inventory(name)
            for name in sorted(self._present | self._gone, reverse=True)
        ]

    def _build_row_from_inventory(self, name: str) -> Row:
        """Describe a backup as if its files were intact.

        If the inventory has no manifest for the backup, only the backup's time is known.
        """
        manifest = self._stored.manifests.get(name)
        copies = tuple(StoredVolumeBackup(manifest=manifest, copy=copy) for copy in manifest.volumes) if manifest else ()
        row = Row(name, parse_backup_time(name), self._stored.verified.get(name, 0), manifest, contents=manifest, copies=copies)
        return mark_superseded(row, self._lineages)

    def _inspect_backup(self, name: str) -> Row:
        self._rows[name] = inspect_backup(self._place, name, get_keyring(self._record), self._files, self._lineages)
        return self._rows[name]


def describe_vanished(names: Sequence[str]) -> list[str]:
    """Return a warning about the vanished backups in `names`, or an empty list if there are none."""
    return [f"{format_short_list(names)} {'has' if len(names) == 1 else 'have'} vanished"] if names else []
