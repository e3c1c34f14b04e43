"""Finds the backup with the cluster's newest data, or the reason why that backup cannot be determined."""

from __future__ import annotations

import time
from collections.abc import Sequence
from itertools import groupby

from sloth.backup.integrity import Row
from sloth.backup.location import BackupLocation
from sloth.backup.manifest import Manifest
from sloth.backup.names import parse_backup_time
from sloth.backup.state_entries import find_future_dated, get_discarded_backups, get_last_result
from sloth.backup.track_restore_lineage import Lineages
from sloth.errors import KubernetesError
from sloth.model.saved_cluster_state import Record


def find_ambiguity(rows: Sequence[Row], lineages: Lineages) -> str:
    """Return the first reason why the newest backup cannot be determined, or "". `rows` are newest first."""
    if newer := next((row for row in rows if row.has_newer_key), None):
        return newer.problem
    if lineages.unreadable:
        return f"{lineages.unreadable[0]}, the note of a restore, is damaged or was not sealed by this state's owner"
    manifests = [row.contents for row in rows if row.contents and not row.is_unvouched]
    if doubt := _describe_test_restore_doubt(manifests, lineages):
        return doubt
    # Without its note, a restore shows as two lineages that upload in turn.
    sequence = [lineage for lineage, _ in groupby(row.contents.lineage for row in rows if row.contents and not row.superseded)]
    for position, lineage in enumerate(sequence):
        rest = sequence[position + 1 :]
        if lineage in rest and not {lineage, *rest[: rest.index(lineage)]} <= lineages.named:
            return "backups of two different clusters alternate, and the note of the restore between them was not found"
    return ""


def _describe_test_restore_doubt(manifests: Sequence[Manifest], lineages: Lineages) -> str:
    """Name both candidates if the newest backup depends on whether a restore onto other machines was a recovery or a test."""
    if not lineages.elsewhere or not manifests:
        return ""
    last = max(lineages.elsewhere, key=lambda each: each.at)
    moved = {lineage.id for lineage in lineages.elsewhere}
    at_home = Lineages([each for each in lineages.known if each.id not in moved], rivals=moved, void=lineages.void)
    stayed = (each.name for each in manifests if each.lineage not in moved and not at_home.is_from_cluster_clone(each))
    stale = {each.name for each in manifests if at_home.find_successor(each)}
    if_test = next((name for name in stayed if name not in stale), "gone")
    source = last.source or next((each.name for each in manifests if not lineages.find_successor(each)), "gone")
    if_recovery = next((each.name for each in manifests if each.lineage == last.id), source)
    if if_test == if_recovery and not any(each.lineage in moved for each in manifests):
        return ""
    return f"a restore onto other machines may have been a test: if so, the newest is {if_test}, and else {if_recovery}"


def require_unambiguous(rows: Sequence[Row], lineages: Lineages, location: BackupLocation, *, restoring: bool = False) -> None:
    """Raise KubernetesError `backup/which` if the newest backup cannot be determined."""
    reason = find_ambiguity(rows, lineages)
    newest = next((row.contents for row in rows if row.contents and not row.is_unvouched), None)
    if not reason and restoring and newest and newest.lineage in lineages.rivals:
        reason = f"{newest.name} is of a cluster that another copy of the state has restored onto other machines"
    if reason:
        raise KubernetesError(
            "backup/which",
            f"cannot tell which backup is the newest: {reason}",
            detail="name a backup (volumes: --backup NAME)\n`sloth explain backup/which` says how to end the doubt",
            where=location.address,
            hint="sloth backup list",
        )


def choose_most_current_backup(usable: Sequence[Manifest], record: Record) -> Manifest:
    """Return the backup closest to the cluster's current data. `usable` is sorted newest first.

    If no backup was created since the last restore, return the restored backup, because the backup created just before the
    restore contains the discarded data.
    """
    restored = get_last_result(record, "restored")
    since = (
        _list_since_last_restore(usable, record) or [each for each in usable if restored and each.name == restored.name] or usable
    )
    early = find_future_dated({each.name: each.taken for each in since}, time.time())
    return next((each for each in since if each.name not in early), since[0])


def _list_since_last_restore(usable: Sequence[Manifest], record: Record) -> Sequence[Manifest]:
    """Return the backups created since the last restore, or all backups if there was no restore."""
    restored, passed = get_last_result(record, "restored"), get_discarded_backups(record)
    if restored is None:
        return usable
    if passed is None:
        return [each for each in usable if each.taken >= restored.at]
    return [each for each in usable if each.taken > parse_backup_time(restored.name) and each.name not in passed]


def require_certain_newest(latest: Manifest, usable: Sequence[Manifest], record: Record) -> None:
    """Raise KubernetesError if an earlier backup has a later etcd revision, or `latest` may hold data discarded by a restore."""
    restored = get_last_result(record, "restored")
    if restored and latest.name == restored.name:
        return
    fullest = max(_list_since_last_restore(usable, record) or usable, key=lambda each: each.revision)
    if fullest.revision > latest.revision:
        raise KubernetesError(
            "backup/which",
            f"{latest.name} has the latest time, but {fullest.name} has the latest data",
            detail="a node's clock was wrong, or the cluster was recreated in between",
            hint=f"sloth backup restore {fullest.name}",
        )
    # Former members that missed the restore can have a quorum of their own, and their timers still upload.
    # Only their names tell after a restore by a release that started no lineage.
    if restored and not latest.lineage and record.leases and all(lease.name != latest.node for lease in record.leases):
        raise KubernetesError(
            "backup/which",
            f"{latest.name} has the latest time, but was made on {latest.node}, which has left the cluster",
            detail=f"if that node missed the restore of {restored.name}, it has the discarded data\nrestore a backup by name",
            hint="sloth backup list",
        )


def require_newer_files_readable(latest: Manifest | None, rows: Sequence[Row], record: Record, *, with_volumes: bool) -> None:
    """Raise StateError if an unreadable file may hold newer data than a restore of `latest` would bring back."""
    discarded = get_discarded_backups(record) or ()
    for row in rows:
        if row.superseded or row.name in discarded:
            continue
        if latest is None or row.taken > latest.taken:
            if row.unread:
                raise row.unread.as_error()
        elif with_volumes and (unread := row.find_unread_volume_file()):
            raise unread.as_error()
        elif row.lists_all_volumes:
            return
