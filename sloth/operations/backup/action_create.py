"""Implements `sloth backup create`."""

from __future__ import annotations

import json
from collections.abc import Sequence
from contextlib import suppress
from dataclasses import asdict
from typing import Any

from sloth.backup.catalogue import mark_superseded, open_backup_location, require_mounted
from sloth.backup.detect_vanished_backups import Inventory, describe_vanished
from sloth.backup.find_unreadable_backups import find_unreadable_files
from sloth.backup.generate_keys_and_sign import append_signature, compute_fingerprint, generate_backup_keys
from sloth.backup.integrity import Row, check_backup_files
from sloth.backup.location import BackupLocation
from sloth.backup.manifest import Manifest, split_signature
from sloth.backup.retention import build_retention_policy
from sloth.backup.state_entries import get_keyring, with_inventory_location, with_merged_keys
from sloth.backup.track_restore_lineage import read_lineages
from sloth.backup.volume_selection import list_required_claims
from sloth.config.load import Loaded
from sloth.errors import ManyErrors, StateError
from sloth.model.common_command_options import Options, Outcome
from sloth.model.saved_cluster_state import Record
from sloth.model.spec import BackupVolumesSpec
from sloth.model.text_formatting import format_size, pluralize
from sloth.operations.backup.command_requirements import CREATE_BACKUP
from sloth.operations.backup.manual.run_volume_backup_job import (
    StoredBackup,
    list_failures,
    run_on_same_server,
    store_with_volumes,
)
from sloth.operations.backup.manual.volume_flags import VolumeFlags
from sloth.operations.backup.metrics_reporting import log_as_one_run, send_backup_status
from sloth.operations.backup.phase_create import CreatedBackup, MakeBackup
from sloth.operations.backup.phase_start_new_backup_lineage import publish_lineage
from sloth.operations.backup.transfer_and_decrypt import download_backup, verify_created_manifest
from sloth.phases.backup.schedule import BackupKeys
from sloth.phases.discovery import find_server_phases
from sloth.phases.list_pvcs_for_backup import FindVolumes
from sloth.runtime.backup_export import find_export_gap
from sloth.runtime.load_spec_and_state import load_selected_spec
from sloth.runtime.open_backup_files import build_damaged_error
from sloth.runtime.run_context import RunContext, run_context


def create_backup(
    options: Options, *, volumes: bool = True, flags: VolumeFlags | None = None, loaded: Loaded | None = None
) -> Outcome:
    """Create a backup and store it. An incomplete backup is also stored, but counts as a failure. Raises SlothError."""
    loaded = loaded or load_selected_spec(options)
    flags = flags or VolumeFlags()
    wanted = flags.apply(loaded.spec.backup.volumes)
    location = open_backup_location(options, loaded.spec)
    with run_context(options, loaded, CREATE_BACKUP) as context, log_as_one_run(context) as failures:
        location.names()  # one that does not answer is told before a node works for it
        require_mounted(location, loaded.spec.name, context.record)
        publish_lineage(location, context.record, context.warn)  # first, since it must not depend on the nodes
        before = context.record
        stored = _store(context, location, wanted if volumes else None, flags)
        row = _assess_stored_backup(context, location, stored.manifest)
        failures.extend([*list_failures(stored.manifest), *(build_damaged_error(problem, location) for problem in row.damage)])
        losses = _renew_inventory(context, location, with_merged_keys(before, get_keyring(context.record)))
        # Only a warning, since a key that may just add files makes backups too. At Ceph, a node's files belong to its user.
        unread = find_unreadable_files(location, stored.manifest, location.sizes())
        losses += [f"this machine {each.summary}: {each.hint}" for each in unread[:1]]
        send_backup_status(context, location, stored.cluster.silent)
        seconds = round(context.elapsed, 1)
    manifest = stored.manifest
    data = {
        "cluster": loaded.spec.name,
        "name": manifest.name,
        "place": location.address,
        "seconds": seconds,
        **_summarize_manifest(asdict(manifest)),
        "volumes": [asdict(copy) for copy in manifest.volumes],
        "missing_volumes": list(row.missing),
        "state": row.state,
    }
    size = format_size(manifest.archive_size + sum(copy.size for copy in manifest.volumes))
    text = f"{manifest.name}: {size}, {pluralize(len(manifest.volumes), 'PVC')}, at {location.address}"
    if options.verbose:
        text += f" (revision {manifest.revision}, {manifest.keys} keys, {seconds} s)"
    warnings = [*stored.warnings, *_list_warnings(context, row, losses)]
    reasons = [f"it is {row.state}: {reason}" for reason in row.reasons]
    return Outcome(
        "Backup",
        data=data,
        text="\n".join([text, *warnings, *reasons]),
        warnings=tuple(warnings),
        failure=ManyErrors(f"the backup is {row.state}", failures) if failures else None,
        exit=failures[0].exit if failures else 0,
    )


def _renew_inventory(context: RunContext, location: BackupLocation, record: Record) -> list[str]:
    """Update the inventory, and return warnings about vanished backups.

    Errors are ignored, because a key that may only list and add files can still create backups.
    """
    losses: list[str] = []
    with suppress(StateError):
        inventory = Inventory(location, record, build_retention_policy(context.loaded.spec.backup.keep))
        losses = [*describe_vanished(inventory.find_vanished()), *inventory.describe_loss()]
        inventory.renew()
        noted = with_inventory_location(context.record, location.address)
        if inventory.is_sealed and noted != context.record:
            context.record = context.adapters.state.save(noted)
    return losses


def _list_warnings(context: RunContext, row: Row, losses: Sequence[str]) -> list[str]:
    warnings = []
    if row.superseded:
        warnings.append(f"it is {row.superseded}")
    warnings += losses
    if gap := find_export_gap(context.options, context.record):
        warnings.append(f"{gap.text}: {gap.hint}")
    return warnings


def _store(context: RunContext, location: BackupLocation, wanted: BackupVolumesSpec | None, flags: VolumeFlags) -> StoredBackup:
    """Store an etcd snapshot together with backups of the selected volumes.

    A cluster without volumes needs no backup job, and therefore no additional packages on the nodes.
    """
    if wanted and (flags.has_own_selection or list_required_claims(wanted)):
        return store_with_volumes(context, location, wanted, flags)
    search, made = FindVolumes(context.tools.distribution), CreatedBackup()
    cluster = context.run([*find_server_phases(context.tools), *([search] if wanted else [])], context.cluster(as_recorded=True))
    if wanted and search.may_have_volumes:
        return store_with_volumes(context, location, wanted, flags)
    cluster = run_on_same_server(context, cluster, BackupKeys(generate_backup_keys), MakeBackup(context.tools.distribution, made))
    if wanted:
        _mark_complete(context, made, location)
    return StoredBackup(download_backup(context, cluster, made, location), cluster)


def _mark_complete(context: RunContext, made: CreatedBackup, location: BackupLocation) -> None:
    """Note in the manifest that no volume was left out. Otherwise `status` would still judge an older backup with volumes."""
    sealed_for = verify_created_manifest(context, made, location).sealed_for
    keys = next(keys for keys in get_keyring(context.record) if compute_fingerprint(keys.certificate) == sealed_for)
    fields = {**json.loads(split_signature(made.manifest).line), "volume_scope": "spec"}
    made.manifest = append_signature(json.dumps(fields).encode() + b"\n", keys.signing_key)


def _assess_stored_backup(context: RunContext, location: BackupLocation, manifest: Manifest) -> Row:
    """Assess the new backup by the files that have arrived at the backup location."""
    files = location.sizes()
    row = check_backup_files(location, manifest, files)
    with suppress(StateError):  # the key may not be allowed to read
        row = mark_superseded(row, read_lineages(location, manifest.cluster, context.record, files))
    return row


def _summarize_manifest(manifest: dict[str, Any]) -> dict[str, Any]:
    return {key: manifest[key] for key in ("node", "revision", "keys", "hash", "data_size", "archive_size")}
