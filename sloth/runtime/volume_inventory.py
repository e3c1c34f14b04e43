"""Collects the status of all volumes for a command, together with the backups that contain each volume."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Callable, Mapping, Sequence
from dataclasses import dataclass, replace
from datetime import datetime
from typing import TYPE_CHECKING

from sloth.backup.catalogue import inspect_backup, read_catalogue, sort_newest_first
from sloth.backup.choose_most_current_backup import find_ambiguity
from sloth.backup.integrity import Row, list_intact_volume_backups
from sloth.backup.names import list_backups_with_manifest, parse_backup_time, parse_owning_backup
from sloth.backup.read_key_certificate import compute_fingerprint
from sloth.backup.state_entries import find_other_location, get_keyring
from sloth.backup.track_restore_lineage import read_lineages
from sloth.errors import Interrupted, SlothError
from sloth.model.local_volume_types import Volume, VolumeCopy
from sloth.model.volume_data_location import BackupCopy, VolumeView
from sloth.phases.discovery import connect_phases
from sloth.phases.volumes.views import ViewVolumes
from sloth.runtime.run_context import RunContext

if TYPE_CHECKING:
    from sloth.health.rule_input_types import View

_ReadCopies = Callable[[str, Volume], Sequence[VolumeCopy]]  # those that a backup has of a volume's claim


@dataclass(frozen=True)
class FoundVolumeBackups:
    """The volume backups that can be restored, best first."""

    copies: Sequence[BackupCopy] = ()
    doubt: str = ""  # about every volume
    rows: Sequence[Row] = ()

    def find_doubt(self, volume: Volume) -> str:
        """Return why `volume` may have a backup that was not found, or "" if the list is complete."""
        unread = (row.find_unread_volume_file(volume) for row in self.rows if not row.superseded)
        return next((each.summary for each in unread if each), self.doubt) if volume.can_be_backed_up else ""


def inspect_volumes(context: RunContext, copies: Sequence[BackupCopy] | None = None) -> ViewVolumes:
    """Query the API, the nodes and, without `copies`, the backup location. Raises SlothError if the API does not respond."""
    found = ViewVolumes(list_volume_backups(context) if copies is None else copies)
    context.run([*connect_phases(context.tools), found], context.cluster(as_recorded=True))
    return found


def list_volume_backups(context: RunContext) -> list[BackupCopy]:
    """List the volume backups without saying whether the list is complete.

    Use this function only if a missed backup does no harm.
    """
    return list(search_volume_backups(context).copies)


def search_volume_backups(context: RunContext) -> FoundVolumeBackups:
    """Find the volume backups. If the backup location cannot be read, warn and set the result's `doubt`."""
    from sloth.runtime.open_backup_location import open_location  # most runs of `up` read no backup

    if not get_keyring(context.record):
        return FoundVolumeBackups()
    spec = context.loaded.spec
    try:
        location = open_location(context.options, context.loaded)
        rows, lineages = read_catalogue(location, spec.name, context.record)
    except Interrupted:
        raise
    except SlothError as error:
        context.warn(f"cannot tell which volumes are in backups: {error.summary}")
        return FoundVolumeBackups(doubt=error.summary)
    ambiguity = find_ambiguity(rows, lineages)
    rows = sort_newest_first(rows)
    lacking = {compute_fingerprint(keys.certificate) for keys in get_keyring(context.record) if keys.key is None}
    copies = [
        BackupCopy(each.manifest.name, each.copy, each.manifest.sealed_for in lacking)
        for each in list_intact_volume_backups(rows)
    ]
    if ambiguity:
        return FoundVolumeBackups(copies, ambiguity)
    if elsewhere := find_other_location(context.record, location.address):
        return FoundVolumeBackups(copies, f"the last backup was stored at {elsewhere}")
    return FoundVolumeBackups(copies, rows[0].problem if rows and rows[0].contents is None else "", rows)


def with_volume_backups(context: RunContext, probe: View) -> View:
    """Add the volume backups to a health probe, because only they show that a volume was emptied or can be restored.

    Probes are frequent, so all backups are read only for a lost volume.
    """
    from sloth.health import lost_local_volume_checks as health

    views = health.build_volume_views(probe)
    if not views or probe.backups.problem or not probe.backups.rows:
        return probe
    if any(view.state == "lost" for view in views):
        return replace(probe, backup_copies=list_volume_backups(context))
    claims = [view for view in views if view.volume.bound and view.volume.created]
    rows = {row.name: row for row in probe.backups.rows}
    try:
        _read_earlier_backups(rows, context, claims)
    except Interrupted:
        raise
    except SlothError as error:
        context.warn(f"cannot tell which volumes are in backups: {error.summary}")
    copies = list_intact_volume_backups(sort_newest_first(rows.values()))
    return replace(probe, backup_copies=[BackupCopy(stored.manifest.name, stored.copy) for stored in copies])


def _read_earlier_backups(rows: dict[str, Row], context: RunContext, claims: Sequence[VolumeView]) -> None:
    """Read into `rows` the backups that may hold data which these PVCs have lost. The file list rules out most other backups."""
    from sloth.backup.read_only_needed_backups import read_until_previous_volume
    from sloth.runtime.open_backup_location import open_location  # most runs of `up` read no backup

    if not claims:
        return
    spec, record = context.loaded.spec, context.record
    location = open_location(context.options, context.loaded)
    files = location.sizes()
    sizes = defaultdict(list)
    for file, size in files.items():
        sizes[parse_owning_backup(file)].append(size)
    names = [name for name in list_backups_with_manifest(files, spec.name) if name in sizes]
    lineages = read_lineages(location, spec.name, record, files)

    def read_copies(name: str, volume: Volume) -> list[VolumeCopy]:
        if name not in rows:
            rows[name] = inspect_backup(location, name, get_keyring(record), files, lineages)
        return [stored.copy for stored in list_intact_volume_backups([rows[name]]) if stored.copy.is_backup_of(volume)]

    for view in claims:
        unaccepted = {name: sizes[name] for name in names if name > view.volume.loss_accepted}
        if view.state == "empty":
            _read_until_nonempty_backup(view.volume, unaccepted, read_copies)
        if not view.volume.continues:
            earlier = {name: files for name, files in unaccepted.items() if parse_backup_time(name) <= _created_at(view.volume)}
            read_until_previous_volume(view.volume, earlier, read_copies)


def _read_until_nonempty_backup(volume: Volume, sizes: Mapping[str, Sequence[int]], read: _ReadCopies) -> None:
    """Read the volume backups from newest to oldest, until a backup contains files.

    A backup file with the same size as an empty volume backup is assumed to be empty too.
    """
    of_empty: set[int] = set()
    for name in sizes:
        if not of_empty.intersection(sizes[name]):
            copies = read(name, volume)
            if any(not copy.empty for copy in copies) or (not copies and parse_backup_time(name) < _created_at(volume)):
                return
            of_empty.update(copy.size for copy in copies)


def _created_at(volume: Volume) -> float:
    return datetime.fromisoformat(volume.created).timestamp()
