"""Implements `sloth backup verify`."""

from __future__ import annotations

import time
from collections.abc import Iterator
from contextlib import contextmanager

from sloth.backup.catalogue import catalogue, choose_backup, find_backup, mark_verified
from sloth.backup.integrity import StoredVolumeBackup, list_intact_volume_backups, record_damage
from sloth.backup.location import BackupLocation
from sloth.backup.manifest import Manifest
from sloth.backup.names import ARCHIVE, list_backups_with_manifest
from sloth.backup.state_entries import OperationResult, with_last_result
from sloth.errors import KubernetesError, SlothError, raise_all
from sloth.model.common_command_options import Options, Outcome
from sloth.model.text_formatting import pluralize
from sloth.operations.backup.command_requirements import READ_BACKUP
from sloth.operations.backup.flow import verify_phases
from sloth.operations.backup.metrics_reporting import force_full_backups, log_as_one_run, send_backup_status
from sloth.operations.backup.transfer_and_decrypt import open_backup
from sloth.operations.backup.verify_wal import verify_wal
from sloth.runtime.load_spec_and_state import load_selected_spec
from sloth.runtime.open_backup_files import build_damaged_error
from sloth.runtime.open_backup_location import open_location
from sloth.runtime.refuse_forged_backups import require_trusted_backup
from sloth.runtime.run_context import RunContext, run_context
from sloth.runtime.volume_backups import require_backup_key, verify_copy

_DAMAGE_CODES = ("backup/damaged", "backup/not-the-same")  # other failures say nothing about the backup


def verify_backup(options: Options, name: str) -> Outcome:
    """Verify every file of one backup, and store the result next to the backup. Raises SlothError, ManyErrors."""
    loaded = load_selected_spec(options)
    location = open_location(options, loaded)
    with run_context(options, loaded, READ_BACKUP) as context, log_as_one_run(context):
        manifest = _choose_backup(context, location, name)
        require_trusted_backup(options, location, context.record, manifest, allowed=None)
        failures = _check_files(context, location, manifest)
        send_backup_status(context, location)
        if failures and any(copy.base or copy.is_base for copy in manifest.volumes):
            force_full_backups(context)
        raise_all(f"{manifest.name} is damaged", failures)
        row = find_backup(location, loaded.spec.name, context.record, manifest.name)
        at, seconds = int(time.time()), round(context.elapsed, 1)
        mark_verified(location, manifest, at, seconds)
        proof = OperationResult(name=manifest.name, at=at, seconds=seconds)
        context.record = context.adapters.state.save(with_last_result(context.record, "verified", proof))
        # The backup itself can be restored without its WAL, so it stays verified.
        copies = row.copies if name else _list_newest_volume_backups(context, location)
        archives, errors = verify_wal(context, location, copies, are_newest=not name)
        raise_all("WAL archives are damaged", errors)
    data = {
        "cluster": loaded.spec.name,
        "name": manifest.name,
        "seconds": seconds,
        **manifest.content,
        "volumes": [copy.id for copy in manifest.volumes],
        "state": row.state,
    }
    result = f"{manifest.name} can be restored: etcd and {pluralize(len(manifest.volumes), 'PVC')}"
    if options.verbose:
        result += f" (revision {manifest.revision}, hash {manifest.hash}, {manifest.keys} keys, {seconds} s)"
    warnings = tuple(f"it is {row.state}: {reason}" for reason in row.reasons) + row.earlier_versions
    text = "\n".join([result, *archives, *warnings])
    return Outcome("BackupVerified", data=data, text=text, warnings=warnings)


def _list_newest_volume_backups(context: RunContext, location: BackupLocation) -> list[StoredVolumeBackup]:
    """List the newest good backup of each volume: the newest backup of the cluster may have only some of the databases."""
    if not location.folders():  # it has no WAL archive
        return []
    copies = list_intact_volume_backups(catalogue(location, context.loaded.spec.name, context.record))
    return list({stored.copy.id: stored for stored in reversed(copies)}.values())


def _choose_backup(context: RunContext, location: BackupLocation, name: str) -> Manifest:
    """Choose a backup as a restore does, but skip no damaged backup: a second `verify` must not succeed with an older backup."""
    cluster = context.loaded.spec.name
    if name or list_backups_with_manifest(location.names(), cluster):
        row = find_backup(location, cluster, context.record, name)
        if row.unread_files:
            raise row.unread_files[0].as_error("")
        if row.contents and row.problem:
            return row.contents
        if row.is_replaced:
            name = row.name
    return choose_backup(location, cluster, context.record, name)


def _check_files(context: RunContext, location: BackupLocation, manifest: Manifest) -> list[SlothError]:
    failures: list[SlothError] = []
    with _recording_damage(location, manifest.name + ARCHIVE, failures):
        if manifest.name + ARCHIVE not in location.sizes():
            raise build_damaged_error(f"the archive of {manifest.name} was not found", location)
        with open_backup(context, location, manifest) as backup:
            context.run(verify_phases(context.tools, backup), context.cluster(as_recorded=True))
    for copy in (part for each in manifest.volumes for part in each.parts):
        with _recording_damage(location, copy.file, failures):
            verify_copy(context, location, copy, require_backup_key(context, manifest))
    return failures


@contextmanager
def _recording_damage(location: BackupLocation, file: str, failures: list[SlothError]) -> Iterator[None]:
    """Record whether the block finds `file` damaged. A damage error is added to `failures` instead of being raised."""
    try:
        yield
    except KubernetesError as error:
        if error.code not in _DAMAGE_CODES:
            raise
        failures.append(error)
        record_damage(location, file, error.summary)
    else:
        record_damage(location, file, "")
