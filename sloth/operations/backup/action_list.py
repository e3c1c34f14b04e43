"""Implements `sloth backup list`."""

from __future__ import annotations

import time
from collections.abc import Sequence
from concurrent.futures import ThreadPoolExecutor

from sloth.backup.catalogue import catalogue
from sloth.backup.integrity import StoredVolumeBackup, list_intact_volume_backups
from sloth.backup.location import BackupLocation
from sloth.backup.state_entries import find_other_location, get_keyring
from sloth.backup.wal.read_archive_batches import forget_pruned_batches
from sloth.backup.wal.recovery_ranges import find_recoverable_ranges
from sloth.backup.wal.recovery_target import format_recovery_target
from sloth.managed.unsupported_commands import NO_BACKUP, refuse_managed
from sloth.model.common_command_options import Options, Outcome
from sloth.model.saved_cluster_state import Record
from sloth.runtime.fetch_state import fetch_if_missing
from sloth.runtime.load_spec_and_state import load_selected_spec, state_of
from sloth.runtime.open_backup_location import open_location

_PARALLEL_LISTINGS = 8


def list_backups(options: Options, *, ranges: bool = False) -> Outcome:
    """List all backups, or with `ranges` the recoverable times of the databases. Raises SlothError."""
    loaded = load_selected_spec(options)
    spec = loaded.spec
    refuse_managed(spec, NO_BACKUP)
    location = open_location(options, loaded)
    fetch_if_missing(options, spec.name)
    record = state_of(options, spec.name).load() or Record(cluster=spec.name)
    now = time.time()
    found = catalogue(location, spec.name, record)
    if newer := next((row for row in found if row.has_newer_key), None):
        options.user.warn(newer.problem)
    if ranges:
        return _list_recovery_ranges(location, record, list_intact_volume_backups(found))
    rows = [row.as_dict(now) for row in found]
    data = {"cluster": spec.name, "place": location.address, "backups": rows, "has_record": bool(record.revision)}
    if elsewhere := find_other_location(record, location.address):
        data["elsewhere"] = elsewhere  # of an earlier spec, or another machine's own directory

    def show(chosen: Options) -> None:
        from sloth.operations.backup.print_command_output import print_backup_list

        print_backup_list(data, chosen, is_created=record.is_created)

    return Outcome("Backups", data=data, show=show)


def _list_recovery_ranges(location: BackupLocation, record: Record, copies: Sequence[StoredVolumeBackup]) -> Outcome:
    rows, lines = [], []
    claims, ring = sorted({stored.copy.id for stored in copies if stored.copy.log}), get_keyring(record)
    forget_pruned_batches(location, [stored.copy for stored in copies if stored.copy.log])
    with ThreadPoolExecutor(_PARALLEL_LISTINGS) as pool:
        found = list(
            pool.map(
                lambda claim: find_recoverable_ranges(location, [each for each in copies if each.copy.id == claim], ring), claims
            )
        )
    for claim, periods in zip(claims, found, strict=True):
        for each in periods:
            start, end = format_recovery_target(each.start), format_recovery_target(each.end)
            rows.append({"claim": claim, "from": start, "to": end, "backup": each.backup, "wal": bool(each.archive)})
            lines.append(f"{claim}  {start} to {end}" if each.archive else f"{claim}  {start} only, with --backup {each.backup}")
    text = "\n".join(lines) or f"{record.cluster}: no database has a WAL archive at {location.address}"
    return Outcome("BackupRanges", data={"cluster": record.cluster, "place": location.address, "ranges": rows}, text=text)
