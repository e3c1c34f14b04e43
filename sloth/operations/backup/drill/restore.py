"""Restores a backup into a drill cluster with the phases of `sloth backup restore`, and checks what was restored."""

from __future__ import annotations

import time

from sloth.backup.location import BackupLocation
from sloth.backup.state_entries import UnfinishedRestore
from sloth.cluster.volume_restore.finish_database_restores import finish_database_restores
from sloth.errors import raise_all
from sloth.model.common_command_options import Options
from sloth.model.text_formatting import pluralize
from sloth.operations.backup.action_restore import restore_onto_new_machines
from sloth.operations.backup.command_requirements import RESTORE
from sloth.operations.backup.drill.confine_pods import ConfinePods
from sloth.operations.backup.drill.drill_cluster import DrillCluster
from sloth.operations.backup.drill.find_local_workload_images import ImageSources
from sloth.operations.backup.drill.read_only_location import ReadOnlyLocation
from sloth.operations.backup.drill.replace_volumes_with_local_dirs import UseLocalFolders
from sloth.operations.backup.drill.result import Check, DrillResult
from sloth.operations.backup.drill.start_workloads import FindUnmanagedPods, StartWorkloads
from sloth.operations.backup.drill.volume_checks import ListClaims, check_volumes
from sloth.operations.backup.drill.write_kubeconfig import WriteKubeconfig
from sloth.operations.backup.restore_volumes import RestoreVolumes
from sloth.phases.discovery import connect_phases
from sloth.runtime.load_spec_and_state import load
from sloth.runtime.run_context import run_context


def restore_and_check(
    options: Options,
    copy: DrillCluster,
    location: BackupLocation,
    result: DrillResult,
    *,
    images: ImageSources,
    wait: float,
    keep: bool,
) -> None:
    """Restore into the drill cluster, and fill in `result`. Workloads get `wait` seconds. Raises SlothError, ManyErrors.

    The provider checks the node's isolation in the phase Machines, before any data is uploaded.
    """
    manifest, own = result.manifest, copy.options(options)
    with run_context(own, load(own), RESTORE) as context:
        result.node = f"{context.loaded.spec.pools[0].name}-1"
        request = UnfinishedRestore(name=manifest.name, begun=int(time.time()), node=result.node)
        volumes = RestoreVolumes(
            context, ReadOnlyLocation(location), manifest, request.begun, any_node=True, follows_logs=result.replays_wal
        )
        earlier = FindUnmanagedPods(context.tools.distribution)
        confine = ConfinePods(context.tools.distribution, result.node)
        cluster = restore_onto_new_machines(context, request, volumes, after_data=[earlier, confine])
        result.others += confine.held
        result.architecture = cluster.architecture(result.node)
        connect, claims = connect_phases(context.tools), ListClaims()
        if keep:
            context.run([*connect, WriteKubeconfig(copy.kubeconfig, copy.certificate)], context.cluster(as_recorded=True))
        mounted = volumes.list_mounted_claims()
        if mounted:
            context.run([*connect, UseLocalFolders(mounted, result.node)], context.cluster(as_recorded=True))
        volumes.report(cluster, mounts=False)
        # The databases get their images below, and are then awaited like any other workload.
        raise_all("databases cannot be prepared", finish_database_restores(context, volumes.results, is_drill=True))
        result.restore_seconds = round(context.elapsed, 1)
        objects = f"{pluralize(manifest.keys, 'key')} of etcd, on Kubernetes {cluster.version}"
        result.others.append(Check("objects", "", "passed", objects))
        context.run([*connect, claims], context.cluster(as_recorded=True))
        result.volumes = check_volumes(manifest, claims.sources, volumes.results)
        restored = {check.name for check in result.volumes if check.state == "passed"}
        start = StartWorkloads(
            context.tools.distribution, result.node, images, earlier.owners, restored, confine.host_claims, wait
        )
        context.run([*connect, start], context.cluster(as_recorded=True))
        result.workloads = start.checks
        result.others += start.held_jobs
