"""Implements `sloth backup restore`."""

from __future__ import annotations

import time
from collections.abc import Sequence
from contextlib import nullcontext
from dataclasses import replace
from typing import Any

from sloth.backup.catalogue import check_compatible, choose_backup
from sloth.backup.generate_keys_and_sign import generate_backup_keys
from sloth.backup.location import BackupLocation
from sloth.backup.manifest import Manifest
from sloth.backup.names import list_complete_backups, list_newer_backups
from sloth.backup.query_node_volumes import list_kept_volumes
from sloth.backup.remember_node_disk_facts import with_pre_restore_claims, with_pre_restore_machines
from sloth.backup.revocations_after_restore import Revocations, with_planned_revocations
from sloth.backup.state_entries import (
    OperationResult,
    UnfinishedRestore,
    find_backup_tried_instead,
    get_unfinished_restore,
    with_completed_restore,
    with_restore_attempt,
)
from sloth.cluster.predict_volume_loss import Loss
from sloth.cluster.volume_restore.finish_database_restores import finish_database_restores
from sloth.config.load import Loaded
from sloth.errors import Interrupted, ManyErrors, SlothError, UsageError
from sloth.model.cluster_run_snapshot import Cluster
from sloth.model.common_command_options import Options, Outcome
from sloth.model.kubernetes_version_rules import matches_requested_version
from sloth.model.missed_changes import is_excluded_from_mesh
from sloth.model.phase_and_request_types import Phase
from sloth.model.spec import ClusterSpec
from sloth.operations.backup.check_longhorn_restore_risks import check_longhorn
from sloth.operations.backup.command_requirements import CREATE_BACKUP, RESTORE
from sloth.operations.backup.flow import create_phases
from sloth.operations.backup.forget_lost_nodes_on_restore import describe_former_nodes
from sloth.operations.backup.keep_moved_pvcs_on_restore import describe_data_reverts, find_live_claims
from sloth.operations.backup.phase_create import CreatedBackup
from sloth.operations.backup.phase_prevent_etcd_downgrade import NewerRelease
from sloth.operations.backup.phase_restore import without_pending_change
from sloth.operations.backup.phase_start_new_backup_lineage import recording_lineage
from sloth.operations.backup.prepare_lost_cluster_restore import (
    check_protection,
    check_second_cluster,
    has_only_empty_machines,
    load_spec_from_newest_state,
    verify_remaining_hosts,
)
from sloth.operations.backup.pvc_directory_search import FindLiveFolders
from sloth.operations.backup.reapply_spec_after_restore import AlignmentResult, align_with_spec, build_applied_spec
from sloth.operations.backup.restore_flow import pre_restore_phases, quorum_check_phases, restore_phases
from sloth.operations.backup.restore_risks import announce_risks, describe_backup_state, warn_of_unrecorded_nodes
from sloth.operations.backup.restore_rollback import rolled_back_on_failure
from sloth.operations.backup.restore_skip_unreachable_nodes import with_reachable_node
from sloth.operations.backup.restore_volumes import RestoreVolumes, VolumeReport
from sloth.operations.backup.revoke_old_keys_after_restore import plan_revocations, repeat_rotations
from sloth.operations.backup.transfer_and_decrypt import download_backup, open_backup, read_secret_keys
from sloth.phases.nodes.control_plane_move_checks import build_lost_server_error
from sloth.phases.plan_node_changes import plan_node_changes
from sloth.phases.unfinished_operations import refuse_if_blocked
from sloth.runtime.choose_component_versions import choose_restore_components
from sloth.runtime.destructive_command_dry_run import end_dry_run
from sloth.runtime.dry_run_until_first_change import dry_run_until_first_change
from sloth.runtime.find_newest_kubernetes_patch import choose_restore_version
from sloth.runtime.kubernetes_version import with_current_minor
from sloth.runtime.load_spec_and_state import load, peek_record
from sloth.runtime.open_backup_location import open_location
from sloth.runtime.refuse_forged_backups import Consent, require_trusted_backup
from sloth.runtime.run_context import RunContext, run_context
from sloth.runtime.skipped_nodes import with_unreachable_nodes
from sloth.runtime.update_kubeconfig_address import MERGE, KubeconfigUpdate, track_api_address, update_kubeconfigs


def restore_backup(options: Options, name: str, *, survivor: str, yes: bool, allow_data_loss: bool = False) -> Outcome:
    """Restore a backup, or continue with one surviving control-plane node. Raises SlothError."""
    loaded = _load_restorable_spec(options, name, survivor, yes=yes, allow_data_loss=allow_data_loss)
    location = _open_backup_location(options, loaded, is_needed=not survivor)
    with run_context(options, loaded, RESTORE) as context:
        under_way = get_unfinished_restore(context.record)
        manifest, request = _choose_restore(context, location, name, survivor, under_way)
        going_on = under_way is not None and under_way.id == request.id
        consent = Consent()
        if manifest:
            consent = require_trusted_backup(options, location, context.record, manifest, allowed=allow_data_loss)
        if request.survivor and not going_on:
            _require_lost_quorum(context, request)
        state, flaws = describe_backup_state(context, location, manifest, named=bool(name))
        remains = None if under_way or survivor else verify_remaining_hosts(context)
        is_empty = has_only_empty_machines(remains)
        live = Loss() if under_way or is_empty else find_live_claims(context, manifest)
        api_answers = not (under_way or is_empty or live.error)
        flaws += check_longhorn(context, manifest, has_api=api_answers, allowed=allow_data_loss or going_on)
        revocations = plan_revocations(context, location, manifest, request, has_api=api_answers)
        flaws += [*revocations.warnings, *_describe_version_change(context, manifest)]
        planned = _plan_restore_nodes(context, manifest, request.node)
        # The risks are shown only beforehand; the result says what has happened.
        risks = [*describe_former_nodes(planned), *describe_data_reverts(live, manifest, planned)]
        risks += check_second_cluster(context, remains, allowed=allow_data_loss) if is_empty or live.error else []
        warn_of_unrecorded_nodes(context, going_on=going_on)
        announce_risks(context, request, manifest, flaws, risks, asks=not yes and not going_on)
        if consent.digest and options.dry_run is None:  # before copies are chosen, or anything is encrypted
            context.record = context.adapters.state.save(consent.apply(context.record))
        volumes = RestoreVolumes(context, location, manifest, request.begun, follows_logs=request.follows_logs)
        # A resumed restore has already searched.
        search = _volume_search_phases(volumes, has_api=going_on or api_answers, allowed=allow_data_loss)
        if options.dry_run is not None:
            _finish_dry_run(context, location, manifest, request, search)
        if not going_on and not survivor:
            _back_up_current_data(context, location)
        younger = list_newer_backups(location.names(), manifest.cluster, manifest.taken) if manifest else None
        _record_attempt(context, request, manifest, younger or (), live, undo=revocations)
        with rolled_back_on_failure(context, request):
            cluster = _run_with_lineage(context, request, volumes, search)
        proof = _record_restore_result(context, request, manifest, younger, resumed=going_on)
        aligned = align_with_spec(context, cluster)
        report, errors = volumes.report(cluster), finish_database_restores(context, volumes.results)
    aligned = aligned.with_errors([*errors, *report.errors, *repeat_rotations(options, context.record)])
    kubeconfig = update_kubeconfigs(options, peek_record(options, loaded.spec.name) or context.record)
    data = {
        "cluster": loaded.spec.name,
        "from": request.name,
        "state": state,
        "node": with_reachable_node(request, cluster).node,
        "nodes": [node.name for node in cluster.nodes],
        "revision": manifest.revision if manifest else 0,
        "seconds": proof.seconds,
        "behind": proof.behind,
        "api": f"https://{cluster.endpoint}",
        "addons": [],  # those that it has changed
        "volumes": [copy.id for copy in volumes.restored],
        "without_data": [view.as_dict() for view in report.without_data],
    }
    return with_unreachable_nodes(_describe_result(data, report, aligned, flaws, kubeconfig=kubeconfig), aligned.cluster)


def _load_restorable_spec(options: Options, name: str, survivor: str, *, yes: bool, allow_data_loss: bool) -> Loaded:
    """Load the spec, and check that the arguments and the spec permit a restore. Raises SlothError."""
    _refuse_two_sources(name, survivor)
    loaded = load(options)
    if not survivor:
        loaded = load_spec_from_newest_state(options, loaded, name, yes=yes, allow_data_loss=allow_data_loss)
    check_protection(options, loaded, name or survivor)
    _refuse_etcd_wal_dir(loaded.spec)
    return loaded


def _open_backup_location(options: Options, loaded: Loaded, *, is_needed: bool) -> BackupLocation:
    location = open_location(options, loaded)
    if is_needed:
        location.names()  # an unreachable location fails before artifacts are fetched or built
    return location


def _record_attempt(
    context: RunContext,
    request: UnfinishedRestore,
    manifest: Manifest | None,
    younger: Sequence[str],
    live: Loss,
    *,
    undo: Revocations,
) -> None:
    """Record the restore attempt and its findings in the state, and choose the Kubernetes version."""
    track_api_address(context.options, context.record)
    record = with_pre_restore_machines(with_restore_attempt(context.record, request.name, younger), request.name)
    context.record = context.adapters.state.save(with_planned_revocations(with_pre_restore_claims(record, live.volumes), undo))
    _use_kubernetes_version(context, manifest, _choose_kubernetes_version(context, manifest))
    if not context.record.founded:
        # After `down`: default addons are recorded only before the first node joins.
        context.remember_document(build_applied_spec(context))


def _describe_result(
    data: dict[str, Any],
    report: VolumeReport,
    aligned: AlignmentResult,
    told: Sequence[str],
    *,
    kubeconfig: KubeconfigUpdate,
) -> Outcome:
    """Build the outcome, which ends with the result and at most one command. Only JSON repeats the earlier warnings `told`."""
    warnings = (*kubeconfig.lines, *report.warnings, *aligned.notes, *aligned.differences)
    lines = [*report.lines, *warnings]
    step = report.hint or ("" if kubeconfig.is_current else MERGE)
    if aligned.differences:
        if step:
            lines.append(f"for {'the PVCs without data' if report.hint else 'kubectl'}: {step}")
        step = "sloth plan"
    lines.append(f"{data['cluster']}: restored {data['from']}")
    if step:
        lines.append(f"next: {step}")
    outcome = Outcome("BackupRestore", data=data, text="\n".join(lines), warnings=(*told, *warnings))
    failure = aligned.failure
    return replace(outcome, failure=failure, reports_failure=True, exit=failure.exit) if failure else outcome


def _refuse_two_sources(name: str, survivor: str) -> None:
    if name and survivor:
        raise UsageError(
            "usage/not-together",
            "a backup's name cannot be combined with --survivor",
            hint=f"sloth backup restore --survivor {survivor}",
        )


def _volume_search_phases(volumes: RestoreVolumes, *, has_api: bool, allowed: bool) -> list[Phase]:
    """Return the phase that finds the PVCs' directories, unless the API has already provided the necessary information."""
    trails, is_dry = volumes.list_claim_paths(), volumes.context.options.dry_run is not None
    if volumes.manifest is None or (has_api and (is_dry or not trails)):
        return []
    command = "" if allowed else f"sloth backup restore {volumes.manifest.name}"
    return [FindLiveFolders(trails, volumes.manifest.taken, has_api, command, is_dry)]


def _finish_dry_run(
    context: RunContext, location: BackupLocation, manifest: Manifest | None, request: UnfinishedRestore, search: Sequence[Phase]
) -> None:
    """Finish a dry run: decrypt the backup, and simulate the phases that come before the restore."""
    with open_backup(context, location, manifest) if manifest else nullcontext() as found:
        if _choose_kubernetes_version(context, manifest) != context.record.kubernetes_version:  # a dry run fetches nothing
            end_dry_run(context.options, f"{request.name} can be read. The nodes were not checked: they get another version.")
        backup = replace(found, encryption=read_secret_keys(found, context.tools.distribution)) if found else None
        dry_run_until_first_change(
            context,
            pre_restore_phases(context.tools, request, backup, search),
            _plan_restore_nodes(context, manifest, request.node),
        )


def _run_with_lineage(
    context: RunContext, request: UnfinishedRestore, volumes: RestoreVolumes, search: Sequence[Phase]
) -> Cluster:
    """Decrypt the backup, if there is one, and run the phases."""
    with recording_lineage(context, volumes.place, request) as lineage:
        return _run_restore_phases(context, request, volumes, lineage, search)


def _run_restore_phases(
    context: RunContext, request: UnfinishedRestore, volumes: RestoreVolumes, lineage: Phase, search: Sequence[Phase]
) -> Cluster:
    manifest = volumes.manifest
    with open_backup(context, volumes.place, manifest) if manifest else nullcontext() as found:
        backup = replace(found, encryption=read_secret_keys(found, context.tools.distribution)) if found else None

        def flow() -> list[Phase]:
            return restore_phases(
                context.tools,
                request,
                backup,
                search=search,
                volumes=[volumes],
                after_data=[volumes.keep_live_folders],
                lineage=[lineage],
                document=build_applied_spec(context),
            )

        try:
            return context.run(flow(), _plan_restore_nodes(context, manifest, request.node))
        except NewerRelease as newer:
            if not matches_requested_version(context.loaded.spec.kubernetes.version, newer.release):
                raise
            context.warn(f"continuing with {newer.release}, which the control plane has: all nodes and the state get it")
            context.record = context.adapters.state.load() or context.record
            _use_kubernetes_version(context, manifest, newer.release)
            context.record = context.adapters.state.save(context.record)
        return context.run(flow(), _plan_restore_nodes(context, manifest, request.node))


def _refuse_etcd_wal_dir(spec: ClusterSpec) -> None:
    """Raise UsageError if etcd's WAL is outside the data that a restore replaces."""
    folder = spec.kubernetes.args.get("etcd", {}).get("wal-dir")
    if folder:
        raise UsageError(
            "backup/wal-dir",
            f"cannot restore with spec.kubernetes.etcd.args.wal-dir: etcd would replay the old log in {folder}",
            detail="nothing was changed",
            hint="sloth explain backup/wal-dir",
        )


def _record_restore_result(
    context: RunContext, request: UnfinishedRestore, manifest: Manifest | None, younger: list[str] | None, *, resumed: bool
) -> OperationResult:
    """Record how long the restore took, and which newer backups it skipped."""
    proof = OperationResult(
        name=request.name,
        at=int(time.time()),
        seconds=round(context.elapsed, 1) if not resumed else round(time.time() - request.begun, 1),
        behind=max(0, request.begun - manifest.taken) if manifest else 0,
    )
    context.record = context.adapters.state.save(with_completed_restore(context.record, proof, younger))
    return proof


def _plan_restore_nodes(context: RunContext, manifest: Manifest | None, holder: str = "") -> Cluster:
    """Plan the nodes under the names to which their data belongs. A node that was being replaced stays."""
    record = without_pending_change(context.record, holder)
    for kept in list_kept_volumes(record):
        record = record.with_node(kept.copy.node, leaving=False)
    holders = [copy.node for copy in manifest.volumes if not copy.mounted] if manifest else []
    nodes = plan_node_changes(context.loaded.spec, record, awaited=holders)
    if nodes.moving_server and not any(lease.role == "control-plane" and lease.name in nodes.keep for lease in nodes.leases):
        raise build_lost_server_error(nodes.moving_server, record)
    return replace(context.cluster(as_recorded=True), plan=nodes)


def _choose_restore(
    context: RunContext, location: BackupLocation, name: str, survivor: str, under_way: UnfinishedRestore | None
) -> tuple[Manifest | None, UnfinishedRestore]:
    """Choose the backup and target node; resume an unfinished restore."""
    cluster = _plan_restore_nodes(context, None, survivor)
    servers = [lease.name for lease in cluster.plan.leases if lease.role == "control-plane"]
    if survivor and survivor not in servers:
        raise UsageError(
            "usage/unknown-node",
            f"{cluster.spec.name} has no control-plane node {survivor}",
            detail=f"control-plane nodes: {', '.join(servers)}",
            hint="sloth nodes list",
        )
    if survivor and is_excluded_from_mesh(context.record, survivor):
        summary = f"{survivor} has missed a restore: its data is the one that was discarded"
        raise UsageError("backup/stale-survivor", summary, where=survivor, hint="sloth backup restore")
    if survivor:
        if under_way and under_way.survivor and under_way.node == survivor:
            return None, under_way
        return None, UnfinishedRestore(name=survivor, begun=int(time.time()), node=survivor, survivor=True)
    if under_way and not under_way.survivor and name in ("", under_way.name):
        return choose_backup(location, cluster.spec.name, context.record, under_way.name), under_way
    manifest = choose_backup(location, cluster.spec.name, context.record, name, certain=True)
    tried = "" if name else find_backup_tried_instead(context.record, manifest.name)
    if tried and tried in list_complete_backups(location.names(), cluster.spec.name):
        # The newest one has the data that the failed restore was meant to replace
        context.options.user.notify(f"repeating the failed restore of {tried}; the newest backup is {manifest.name}")
        manifest = choose_backup(location, cluster.spec.name, context.record, tried)
    check_compatible(manifest, cluster.spec.kubernetes.distribution, _choose_kubernetes_version(context, manifest))
    first = next(lease.name for lease in _plan_restore_nodes(context, manifest).plan.leases if lease.role == "control-plane")
    return manifest, UnfinishedRestore(name=manifest.name, begun=int(time.time()), node=first, follows_logs=not (name or tried))


def _choose_kubernetes_version(context: RunContext, manifest: Manifest | None) -> str:
    if manifest is None:
        return context.cluster(as_recorded=True).version
    return choose_restore_version(context.loaded, context.record, manifest.kubernetes, context.adapters.emit)


def _describe_version_change(context: RunContext, manifest: Manifest | None) -> list[str]:
    """Return a sentence if the restore gives an existing cluster another version, which no later restore undoes."""
    if manifest is None or not context.record.founded:
        return []
    recorded = context.record.kubernetes_version
    version = _choose_kubernetes_version(context, manifest)
    if version == recorded:
        return []
    return [f"nodes get Kubernetes {version} for this backup, not the recorded {recorded}; no upgrade checks are run"]


def _use_kubernetes_version(context: RunContext, manifest: Manifest | None, version: str) -> None:
    """Switch the run to the Kubernetes `version` for this backup. The state gets the version when the restore starts."""
    if version == context.record.kubernetes_version:
        return
    emit = context.adapters.emit
    components = choose_restore_components(context.loaded, version, context.record, manifest.etcd if manifest else "", emit)
    context.record = replace(context.record, kubernetes_version=version).with_components(version, components)
    context.loaded = with_current_minor(context.loaded, context.record)
    context.end()  # providers hold the former artifacts
    context.load_artifacts()


def _require_lost_quorum(context: RunContext, request: UnfinishedRestore) -> None:
    """Show the quorum. Raises KubernetesError if etcd has quorum, because then nothing has to be forced."""
    context.run(
        quorum_check_phases(context.tools, request.node, lambda text: context.options.user.notify(f"etcd: {text}")),
        context.cluster(as_recorded=True),
    )


def _back_up_current_data(context: RunContext, location: BackupLocation) -> None:
    """Back up the current data if it is readable."""
    if not any(known.joined for known in context.record.nodes.values()):
        return
    made = CreatedBackup()
    try:
        refuse_if_blocked(context.loaded.spec, context.record, CREATE_BACKUP.gate)
        cluster = context.attempt(create_phases(context.tools, generate_backup_keys, made), context.cluster(as_recorded=True))
        context.options.user.notify(f"the current data is in {download_backup(context, cluster, made, location).name}")
    except Interrupted:
        raise
    except (SlothError, ManyErrors) as error:
        context.options.user.notify(f"the current data cannot be backed up and is only moved aside on the nodes: {error}")


def restore_onto_new_machines(
    context: RunContext, request: UnfinishedRestore, volumes: RestoreVolumes, *, after_data: Sequence[Phase]
) -> Cluster:
    """Run a restore's phases for a drill, on a cluster without machines. Nothing is written to the backup location.

    `after_data` run as soon as the API serves the backup's objects.
    """
    manifest = volumes.manifest
    assert manifest is not None  # noqa: S101  a new cluster has no survivor
    version = _choose_kubernetes_version(context, manifest)
    check_compatible(manifest, context.loaded.spec.kubernetes.distribution, version)
    _use_kubernetes_version(context, manifest, version)
    context.remember_document()
    with open_backup(context, volumes.place, manifest) as found:
        backup = replace(found, encryption=read_secret_keys(found, context.tools.distribution))
        phases = restore_phases(context.tools, request, backup, volumes=[volumes], after_data=after_data)
        return context.run(phases, _plan_restore_nodes(context, manifest))
