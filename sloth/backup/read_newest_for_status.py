"""Reads the newest backups for `status`, `health` and metrics, which must not wait long for a bucket."""

from __future__ import annotations

import shutil
import time
from collections import Counter
from collections.abc import Collection, Mapping, Sequence
from concurrent.futures import Future
from dataclasses import asdict, dataclass, field
from threading import Thread
from typing import TYPE_CHECKING, Any

from sloth.backup.catalogue import inspect_backup, open_backup_location, require_mounted
from sloth.backup.choose_most_current_backup import find_ambiguity
from sloth.backup.control_plane_storage import ControlPlaneLocation, is_on_control_plane
from sloth.backup.detect_replaced_backups import list_possibly_replaced, pin_reported_digests
from sloth.backup.detect_vanished_backups import Inventory
from sloth.backup.integrity import Row, list_intact_volume_backups
from sloth.backup.last_drill import get_last_drill
from sloth.backup.location import BackupLocation
from sloth.backup.names import MANIFEST, list_backups_with_manifest, parse_backup_time, parse_cluster_name, parse_owning_backup
from sloth.backup.retention import build_retention_policy
from sloth.backup.state_entries import (
    build_status_summary,
    find_future_dated,
    get_installed_schedule,
    get_keyring,
    get_last_location,
)
from sloth.backup.storage import DirectoryLocation
from sloth.backup.track_restore_lineage import Lineages, read_lineages
from sloth.errors import SlothError
from sloth.model.common_command_options import Options
from sloth.model.maintenance_settings import get_local_node_name
from sloth.model.saved_cluster_state import Record
from sloth.model.spec import ClusterSpec
from sloth.model.timeout_factor import stretched
from sloth.object_store.parse_state_url import parse_url

if TYPE_CHECKING:
    from sloth.backup.wal.read_archive_batches import Chain

_TIMEOUT = 10.0  # for one answer of the place
_ALTERNATING = 3  # backups among which one of a former node shows, if that node and the cluster upload in turn
_NEWEST = 24  # backups among which one is looked for that asked for volumes and got none


@dataclass(frozen=True)
class DiskSpace:
    """The free and total bytes of a directory's file system. A bucket does not report its limit."""

    free: int
    total: int


@dataclass(frozen=True)
class RecentBackups:
    """The recent backups, newest first: at least the newest, the newest complete backup, and the newest with volumes."""

    rows: Sequence[Row] = ()
    problem: str = ""  # why the place could not be read
    address: str = ""
    is_elsewhere: bool = False  # another machine is known to have the place
    is_empty: bool = False  # the place answers, and has no backup of this cluster
    foreign: Sequence[str] = ()  # backups with this cluster's name, for a key that the record lacks
    vanished: Sequence[str] = ()
    lost_inventory: Sequence[str] = ()  # a sentence, if it was deleted or overwritten
    replaced: Sequence[str] = ()
    ambiguity: str = ""  # why a restore could not choose a backup
    superseded: Row | None = None  # the newest that a former node has made after a restore
    stored: int | None = None  # bytes of this cluster's backups
    room: DiskSpace | None = None
    prunable: tuple[int, int] = (0, 0)  # about so many backups and bytes would be pruned
    wal_chains: Mapping[str, Chain] = field(default_factory=dict)  # PersistentVolume -> the WAL after its newest backup

    @property
    def largest_size(self) -> int:
        """The bytes of the largest current backup with the full backups that it needs. The next backup may be a full backup."""
        manifests = [row.contents for row in self.current if row.contents]
        return max((each.archive_size + sum(copy.total_size for copy in each.volumes) for each in manifests), default=0)

    @property
    def current(self) -> list[Row]:
        """The backups that a restore depends on: the newest backup, and the newest backup that covers all volumes."""
        with_volumes = [row for row in self.rows if _covers_volumes(row)]
        return list({row.name: row for row in [*self.rows[:1], *with_volumes[:1]]}.values())

    @property
    def last_complete_time(self) -> int:
        """The time of the newest complete backup, or 0 if there is none."""
        return next((row.taken for row in self.rows if row.state == "whole"), 0)

    def get_volume_backup_time(self, volume: str) -> int:
        """Return the time of the newest intact backup of a PersistentVolume, or 0 if there is none."""
        return next((stored.copy.taken for stored in list_intact_volume_backups(self.rows) if stored.copy.volume == volume), 0)


def read_recent_backups(
    options: Options,
    spec: ClusterSpec,
    record: Record,
    volumes: Collection[str] = (),
    sent: Sequence[str] = (),
    *,
    listings: Sequence[tuple[str, str]] = (),
) -> RecentBackups:
    """Read the newest backups, and as many more as are needed to find an intact backup of each PersistentVolume in `volumes`.

    `sent` are backups that nodes say they have uploaded. `listings` has each node's list of the backups on its own disk.
    """
    if not get_keyring(record):
        return RecentBackups()
    if get_local_node_name() and not spec.prunes_in_rounds:
        return RecentBackups(problem="nodes read the backups only with spec.maintenance.prune")
    rows: list[Row] = []
    result: Future[RecentBackups] = Future()

    def read() -> None:
        try:
            location = open_backup_location(options, spec)
            if is_on_control_plane(spec):
                location = ControlPlaneLocation(location, lambda: listings, download=lambda _node, _path: iter(()))  # only lists
            result.set_result(_scan_location(rows, location, spec, record, set(volumes), sent=sent))
        except SlothError as error:
            result.set_result(RecentBackups(problem=error.summary))
        except Exception as error:
            result.set_exception(error)

    # A daemon, because a mount that hangs cannot be interrupted.
    Thread(target=read, daemon=True).start()
    while True:
        count = len(rows)
        try:
            return result.result(stretched(_TIMEOUT))
        except TimeoutError:
            if len(rows) == count:
                return RecentBackups(problem=f"the backup location timed out after {stretched(_TIMEOUT):g} s")


def summarize_backups(record: Record, recent: RecentBackups, now: float) -> dict[str, Any] | None:
    """Add the newest backup at the backup location, which may be a scheduled backup, and its status to the state's summary."""
    known = build_status_summary(record, now)
    drill = get_last_drill(record)
    more = {"drill": asdict(drill) if drill else None, "stored": recent.stored, "free": recent.room.free if recent.room else None}
    if not recent.rows:
        return {**known, **more, "state": "unknown", "reasons": [recent.problem] if recent.problem else []} if known else None
    newest = recent.rows[0]
    is_ahead = bool(find_future_dated({newest.name: newest.taken}, now))
    known = known or {"verified": None, "restored": None}
    if known["verified"] and any(row.name == known["verified"]["name"] and row.damage for row in recent.rows):
        known["verified"] = None
    age = None if is_ahead else max(0, int(now - newest.taken))
    return {**known, **more, "name": newest.name, "age": age, "state": newest.shown_state, "reasons": newest.reasons}


def _scan_location(
    read: list[Row], location: BackupLocation, spec: ClusterSpec, record: Record, volumes: set[str], *, sent: Sequence[str]
) -> RecentBackups:
    """Read the recent backups from the backup location, and append each to `read` to show progress. Raises SlothError."""
    require_mounted(location, spec.name, record)
    files = location.sizes()
    names = list_backups_with_manifest(files, spec.name)
    ahead = find_future_dated({name: parse_backup_time(name) for name in names}, time.time())
    with_copies = Counter(map(parse_owning_backup, files))
    lineages = read_lineages(location, spec.name, record, files)
    sent = sent if spec.backup.to and get_installed_schedule(record)[1] == spec.backup.to else ()
    pin_reported_digests(location, sent, get_keyring(record))
    inventory = Inventory(location, record, build_retention_policy(spec.backup.keep), sent)
    noted = inventory.list_noted(volumes)
    lacks_whole, lacks_volumes = True, True
    counts: set[int] = set()  # of the copies in complete backups that lack `volumes`: another with as many has the same claims
    for position, name in enumerate([name for name in names if name not in ahead] or names):
        may_have_volumes = name in with_copies or position < _NEWEST
        may_be_superseded = bool(lineages.known or lineages.rivals) and position < _ALTERNATING
        may_have_more = volumes and (position < _NEWEST or name in noted or with_copies[name] not in counts)
        if lacks_whole or may_be_superseded or (may_have_volumes and (lacks_volumes or may_have_more)):
            row = inspect_backup(location, name, get_keyring(record), files, lineages)
            read.append(row)
            if not row.superseded and not row.lacks_key:
                lacks_whole = lacks_whole and row.state != "whole"
                lacks_volumes = lacks_volumes and not _covers_volumes(row)
                volumes -= {stored.copy.volume for stored in list_intact_volume_backups([row])}
                if row.state == "whole" and row.lists_all_volumes:
                    counts.add(with_copies[name])
    own = [row for row in read if not row.lacks_key]
    foreign = [row.name for row in read if row.lacks_key]
    _read_unchecked_backups(read, location, record, files, lineages)
    return RecentBackups(
        rows=[row for row in own if not row.superseded],
        problem=f"no backup was found at {location.address}" if not own and get_last_location(record) != location.address else "",
        address=location.address,
        is_elsewhere=bool(spec.backup.to) and parse_url(spec.backup.to).is_elsewhere(),
        is_empty=not own,
        foreign=foreign,
        vanished=inventory.find_vanished(read.append),
        lost_inventory=inventory.describe_loss(),
        replaced=sorted({row.name for row in read if row.is_replaced}, reverse=True),
        ambiguity=find_ambiguity(sorted(read, key=lambda row: -row.taken), lineages),
        superseded=next((row for row in own if row.superseded), None),
        stored=sum(size for file, size in files.items() if parse_cluster_name(file.partition(".")[0]) == spec.name),
        room=_measure_disk_space(location),
        wal_chains=_read_wal_chains(location, [row for row in own if not row.superseded]),
        prunable=inventory.estimate_prunable(build_retention_policy(spec.backup.keep)),
    )


def _read_unchecked_backups(
    read: list[Row], location: BackupLocation, record: Record, files: Mapping[str, int], lineages: Lineages
) -> None:
    """Add to `read` the backups whose files have changed, and the newest backups that this machine has never read."""
    done = {row.name for row in read}
    names = [name for name in list_backups_with_manifest(files, record.cluster) if name not in done]
    unseen = [name for name in names if not location.seen.get("sound", name + MANIFEST)][:_NEWEST]
    for name in sorted({*unseen, *list_possibly_replaced(location, names, files, get_keyring(record))}):
        read.append(inspect_backup(location, name, get_keyring(record), files, lineages))


def _read_wal_chains(location: BackupLocation, rows: Sequence[Row]) -> dict[str, Chain]:
    newest = {stored.copy.volume: stored.copy for stored in reversed(list_intact_volume_backups(rows))}
    bases = [copy for copy in newest.values() if copy.log]
    if not bases:
        return {}
    from sloth.backup.wal.read_archive_batches import read_chain  # most clusters have no database

    return {base.volume: read_chain(location, base, None) for base in bases}


def _measure_disk_space(location: BackupLocation) -> DiskSpace | None:
    if not isinstance(location, DirectoryLocation):
        return None
    try:
        usage = shutil.disk_usage(location.folder)
    except OSError:
        return None
    return DiskSpace(usage.free, usage.total) if usage.total else None  # some FUSE mounts tell no size


def _covers_volumes(row: Row) -> bool:
    if row.has_unlisted_copies:
        return True
    return row.includes_volumes and row.contents is not None and row.contents.volume_scope != "chosen"
