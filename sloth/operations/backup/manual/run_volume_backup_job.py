"""Makes a manual backup with volumes: prepares the job, takes the snapshot, starts the job and follows it."""

from __future__ import annotations

import time
from collections.abc import Iterator, Sequence
from contextlib import contextmanager, suppress
from dataclasses import dataclass

from sloth.backup.authenticate_files_with_hmac import seal_snapshot
from sloth.backup.catalogue import remove_unfinished
from sloth.backup.choose_manual_upload_route import prepare_upload_route
from sloth.backup.full_backups import render_usable_full_backups
from sloth.backup.generate_keys_and_sign import generate_backup_keys
from sloth.backup.location import BackupLocation
from sloth.backup.manifest import ALL_VOLUMES, Manifest
from sloth.backup.scripts import JOB, MANUAL_UNIT
from sloth.backup.state_entries import get_current_keys, get_installed_schedule
from sloth.backup.volume_selection import describe_unmatched_hooks
from sloth.errors import ConnectError, Interrupted, KubernetesError, SlothError, StateError, StepError
from sloth.model.cluster_run_snapshot import Cluster
from sloth.model.phase_and_request_types import Phase
from sloth.model.progress_event_types import Activity, Event
from sloth.model.spec import BackupVolumesSpec
from sloth.operations.backup.manual.prepare_and_start_job_phases import PrepareJob, Selection, StartJob
from sloth.operations.backup.manual.volume_flags import VolumeFlags
from sloth.operations.backup.phase_create import CreatedBackup, MakeBackup
from sloth.operations.backup.transfer_and_decrypt import (
    download_archive,
    record_stored_backup,
    store_manifest,
    verify_created_manifest,
)
from sloth.phases.backup.schedule import BackupKeys
from sloth.phases.discovery import find_server_phases
from sloth.phases.find_control_plane_node import require_working_server
from sloth.phases.log_in_and_rotate_host_keys import Connect
from sloth.runtime.backup_job import BackupJobFollower, Status
from sloth.runtime.run_context import RunContext

_WARNING = "warning: "  # in the job's log


@dataclass(frozen=True)
class StoredBackup:
    """A backup that is stored at the backup location."""

    manifest: Manifest
    cluster: Cluster
    warnings: Sequence[str] = ()


def store_with_volumes(
    context: RunContext, location: BackupLocation, wanted: BackupVolumesSpec, flags: VolumeFlags
) -> StoredBackup:
    """Store a snapshot and the `wanted` volumes. A failed volume does not stop the other volumes. Raises SlothError."""
    spec, distribution = context.loaded.spec, context.tools.distribution
    cluster, selection = _prepare_job(context, location, wanted)
    flags.require_claims(selection)
    made = CreatedBackup()
    cluster = run_on_same_server(context, cluster, BackupKeys(generate_backup_keys), MakeBackup(distribution, made))
    keys = get_current_keys(context.record)
    assert keys is not None  # noqa: S101  BackupKeys has run
    fields = {
        "volume_scope": "chosen" if flags.has_own_selection else "spec",
        **seal_snapshot(verify_created_manifest(context, made, location), keys),
    }
    with prepare_upload_route(spec, context.record, location) as route:
        start = StartJob(
            distribution=distribution,
            wanted=wanted,
            selection=selection,
            keys=keys,
            route=route,
            name=made.name,
            fields=fields,
            usable=render_usable_full_backups(location.sizes(), spec.name, time.time()),
        )
        cluster = run_on_same_server(context, cluster, start)
    with _open_follower(context, cluster, location) as follower:
        with _stop_job_on_failure(follower) if start.is_relayed else _explain_job_continues(made.name, made.node, is_own=True):
            is_scheduled = bool(spec.backup.schedule or get_installed_schedule(context.record)[0])
            with suppress(StateError):  # the key may not be allowed to delete
                remove_unfinished(location, spec.name, scheduled=is_scheduled or not start.is_relayed)
            status = follower.follow()
        made.manifest = _read_manifest(status, made)
    if start.is_relayed:
        made.archive = f"{JOB}/spool/{made.archive.rpartition('/')[2]}"
        download_archive(context, cluster, made, location)
        manifest = store_manifest(context, made, location)
    else:
        manifest = record_stored_backup(context, made, location)
    return StoredBackup(manifest, cluster, _list_warnings(selection, wanted, status))


def list_failures(manifest: Manifest) -> list[SlothError]:
    """Return an error for each problem that the job has noted."""
    failures: list[SlothError] = []
    for name, problem in manifest.volume_problems.items():
        if name in manifest.failed_hooks:
            error = StepError("backup/hook-failed", f"the hook of {name} failed", detail=problem, hint="sloth backup show")
        elif any(copy.id == name and copy.in_use for copy in manifest.volumes):
            summary = f"the backup of {name} is not consistent"
            error = StepError("backup/inconsistent", summary, detail=problem, hint="sloth backup show")
        else:
            summary = "cannot back up the volumes" if name == ALL_VOLUMES else f"cannot back up {name}"
            error = StepError("volumes/not-copied", summary, detail=problem, hint="sloth volumes list")
        failures.append(error)
    return failures


def _prepare_job(context: RunContext, location: BackupLocation, wanted: BackupVolumesSpec) -> tuple[Cluster, Selection]:
    """Prepare the job, after waiting for any earlier job. That job is no substitute: its data is older than this command."""
    prepare = PrepareJob(context.tools.distribution, wanted)
    cluster = context.run([*find_server_phases(context.tools), prepare], context.cluster(as_recorded=True))
    while prepare.running:
        context.adapters.emit(Event(kind="note", title=Activity(f"waiting for {prepare.running}, which is still being made")))
        with (
            _open_follower(context, cluster, location) as follower,
            _explain_job_continues(prepare.running, require_working_server(cluster).name),
        ):
            follower.follow()
        cluster = run_on_same_server(context, cluster, prepare)
    return cluster, prepare.selection


def run_on_same_server(context: RunContext, cluster: Cluster, *phases: Phase) -> Cluster:
    """Run phases without searching for a control-plane node again, because the job stays on its node."""
    return context.run([Connect(context.tools.login_for, rotate=False), *phases], cluster)


def _open_follower(context: RunContext, cluster: Cluster, location: BackupLocation) -> BackupJobFollower:
    return BackupJobFollower(context.login(require_working_server(cluster), cluster), location, context.adapters.emit)


@contextmanager
def _stop_job_on_failure(follower: BackupJobFollower) -> Iterator[None]:
    """Stop the backup job if the `with` block fails, so that the workloads that the job stopped restart immediately."""
    try:
        yield
    except BaseException:
        follower.stop()
        raise


@contextmanager
def _explain_job_continues(name: str, node: str, *, is_own: bool = False) -> Iterator[None]:
    """Add to the error that the job continues on its node, if the block is interrupted or loses its connection."""
    hint = "sloth backup list"
    try:
        yield
    except KeyboardInterrupt:
        detail = f"`{hint}` shows it when it is complete\nto cancel it: sloth ssh {node} -- systemctl stop {MANUAL_UNIT}"
        stopped = Interrupted("run/interrupted", f"{node} goes on with {name}", detail=detail, hint=hint)
        stopped.keeps_hint = is_own  # a command that has only waited must still make its backup
        raise stopped from None
    except ConnectError as error:
        error.detail = f"{error.detail}\nif {node} still runs, it goes on with {name}".strip()
        error.hint = hint
        raise


def _read_manifest(status: Status, made: CreatedBackup) -> bytes:
    if not status["manifest"]:
        detail = "\n".join(status["log"][-10:]) or "its service was stopped, or the node has restarted"
        summary = f"{made.node} did not finish {made.name}"
        raise KubernetesError("backup/not-made", summary, detail=detail, where=made.node, hint="sloth backup create")
    return "".join(f"{line}\n" for line in status["manifest"]).encode()


def _list_warnings(selection: Selection, wanted: BackupVolumesSpec, status: Status) -> list[str]:
    if selection.error:
        warnings = [f"{selection.error.summary}: {selection.error.hint}"]
    else:
        claims = [name for name in selection.copyable if "/" in name]
        warnings = [f"{text}: sloth volumes list" for text in describe_unmatched_hooks(claims, wanted)]
    return warnings + [line.removeprefix(_WARNING) for line in status["log"] if line.startswith(_WARNING)]
