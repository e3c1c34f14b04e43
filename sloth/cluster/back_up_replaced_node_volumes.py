"""Backs up the volumes of drained nodes for `nodes replace --keep-volumes`.

The `RestoreKeptVolumes` phase restores the backups on the new nodes.
"""

from __future__ import annotations

import os
import shutil
from collections.abc import Collection, Sequence
from dataclasses import dataclass, field
from typing import TYPE_CHECKING

from sloth.backup.catalogue import mark, open_backup_location, require_mounted
from sloth.backup.copy_volume_between_nodes import require_volume_unmounted
from sloth.backup.generate_keys_and_sign import generate_backup_keys
from sloth.backup.install_node_programs import install_age_and_zstd, install_jq
from sloth.backup.location import BackupLocation
from sloth.backup.query_node_volumes import (
    MAX_GIB,
    KeptVolume,
    check_restored_mark_step,
    list_directories_step,
    list_kept_volumes,
    mark_restored_step,
    measure_size_step,
    parse_directory_listing,
    with_kept_volume,
)
from sloth.backup.state_entries import Keys, get_current_keys
from sloth.backup.storage import DirectoryLocation
from sloth.cluster.predict_volume_loss import Loss, find_volume_loss, require_known_loss, with_pool_volumes
from sloth.errors import KubernetesError, StepError
from sloth.model.cluster_run_snapshot import Cluster
from sloth.model.local_volume_types import Volume, VolumeCopy
from sloth.model.node_step_types import Result, run_step, run_steps, script_from_steps
from sloth.model.phase_and_request_types import Each, PhaseRun, Say
from sloth.phases.discovery import connect_phases, find_server_phases
from sloth.phases.drain import drain_if_alive
from sloth.phases.find_control_plane_node import require_working_server
from sloth.phases.plan_node_changes import plan_node_changes
from sloth.phases.volumes.restore_on_replacement_nodes import build_missing_backup_error
from sloth.runtime.volume_backups import verify_copy

if TYPE_CHECKING:
    from sloth.contracts.distribution import Distribution
    from sloth.runtime.run_context import RunContext


def plan_kept_volumes(context: RunContext, names: Collection[str], going: Collection[str], *, keep: bool, lose: bool) -> Loss:
    """Determine which volumes of the `going` nodes will be restored on the nodes in `names`, and which will be lost.

    Raises SlothError before anything is changed.
    """
    if not keep:
        return require_known_loss(context, going, allowed=lose)
    loss = find_volume_loss(context, going, patient=True, unjoined=True, disks=True)
    if loss.error:
        raise loss.error
    kept = [x for x in loss.volumes if x.can_be_backed_up and x.nodes[0] in names and not x.gone]
    waiting = {earlier.copy.volume for earlier in list_kept_volumes(context.record)}
    uncopied = [volume for volume in kept if volume.name not in waiting]
    _require_successors(context, names, uncopied)
    measured = _MeasureVolumes(uncopied)
    context.run([*connect_phases(context.tools), measured], context.cluster(as_recorded=True))
    kept = [volume for volume in kept if volume not in measured.missing]
    lost = [volume for volume in loss.volumes if volume not in kept]
    _warn_of_low_disk_space(context, measured.sizes)
    loss = Loss(lost, kept=kept, place=_open_backup_location(context).address if kept else "", rebuilt=loss.rebuilt)
    return with_pool_volumes(loss, context.record, going)


def back_up_kept_volumes(context: RunContext, volumes: Sequence[Volume]) -> None:
    """Drain the nodes that hold these volumes, and store a verified backup of each volume. Raises SlothError."""
    if not volumes:
        return
    tools, location = context.tools, _open_backup_location(context)
    keys = get_current_keys(context.record)  # prefer the backup key, because every export also contains it
    if keys is None or keys.key is None:
        keys = generate_backup_keys(context.record.cluster)
    waiting = {earlier.copy.volume for earlier in list_kept_volumes(context.record)}
    uncopied = {volume.nodes[0] for volume in volumes if volume.name not in waiting}
    drain = _Drain(tools.distribution, sorted({volume.nodes[0] for volume in volumes}))
    context.run([*find_server_phases(tools), _InstallBackupTools(uncopied), drain], context.cluster(as_recorded=True))
    mark(location)
    for volume in volumes:
        earlier = next((each for each in list_kept_volumes(context.record) if each.copy.volume == volume.name), None)
        if earlier and _must_reuse_backup(context, earlier, location, drain.absent):
            continue
        copy = _back_up_volume(context, volume, keys, location)
        context.run([*find_server_phases(tools), _WriteBackupMarker(copy)], context.cluster(as_recorded=True))
        kept = KeptVolume(copy=copy, key=keys.require_key(), place=location.address)
        context.record = context.adapters.state.save(with_kept_volume(context.record, kept))
        if earlier:
            location.delete(earlier.copy.file)


def _must_reuse_backup(context: RunContext, earlier: KeptVolume, location: BackupLocation, absent: Collection[str]) -> bool:
    """Return whether a volume's backup from an interrupted run must be reused instead of backing up the volume again.

    That copy is the only complete data if the node has already been recreated or partly cleaned. Raises SlothError if the copy is
    needed but damaged.
    """
    name = earlier.copy.node
    node = context.record.node(name)
    search = _FindBackupMarker(earlier.copy)
    context.run([*connect_phases(context.tools), search], context.cluster(as_recorded=True))
    has_left = node.leaving and name in absent
    if search.found is not False and node.joined and not has_left:
        return False
    try:
        verify_copy(context, location, earlier.copy, earlier.require_key())
    except KubernetesError as error:
        if search.found and not node.host:  # only an existing host can be partly cleaned
            return False
        raise build_missing_backup_error(earlier, error) from error
    return True


def _require_successors(context: RunContext, names: Collection[str], volumes: Sequence[Volume]) -> None:
    """Raise KubernetesError if the spec has no room for the new nodes that would receive these volumes."""
    record = context.record
    for name in names:
        record = record.without_node(name)
    holders = {volume.nodes[0] for volume in volumes}
    if unplanned := sorted(holders - set(plan_node_changes(context.loaded.spec, record, awaited=sorted(holders)).add)):
        raise KubernetesError(
            "volumes/no-successor",
            f"the spec has no room for a new {', '.join(unplanned)}: nothing was changed",
            detail="\n".join(str(volume) for volume in volumes if volume.nodes[0] in unplanned),
            hint="sloth plan",
        )


def _warn_of_low_disk_space(context: RunContext, sizes: Sequence[int]) -> None:
    """Warn before the drain if the copies may not fit. This is only a warning, because the copies are compressed."""
    location = open_backup_location(context.options, context.loaded.spec) if sizes else None
    if not isinstance(location, DirectoryLocation):
        return
    folder = next(each for each in (location.folder, *location.folder.parents) if os.path.exists(each))
    needed, free = sum(sizes), shutil.disk_usage(folder).free
    if needed > free:
        context.warn(
            f"the volume backups may need {needed / 2**30:.1f} GiB in {folder}, which has {free / 2**30:.1f} GiB; "
            "if they do not fit, the node stays drained, with its data"
        )


def _open_backup_location(context: RunContext) -> BackupLocation:
    location = open_backup_location(context.options, context.loaded.spec)
    location.names()  # detect an unreachable backup location before any node is drained
    require_mounted(location, context.record.cluster, context.record)
    return location


def _back_up_volume(context: RunContext, volume: Volume, keys: Keys, location: BackupLocation) -> VolumeCopy:
    from sloth.runtime.back_up_single_volume import back_up_volume  # imported late because it loads the SSH library

    _require_unused(context, volume)
    copy = back_up_volume(context, volume, location, keys)
    try:
        if copy.in_use:
            raise StepError(
                "volumes/not-copied",
                f"{volume.title} changed while it was copied, although {copy.node} is drained",
                hint=f"sloth kube get pods --all-namespaces --field-selector spec.nodeName={copy.node}",
            )
        verify_copy(context, location, copy, keys.require_key())
        _require_unused(context, volume)  # a pod that tolerates the cordon may have come back
    except BaseException:
        location.delete(copy.file)
        raise
    return copy


def _require_unused(context: RunContext, volume: Volume) -> None:
    context.run([*connect_phases(context.tools), _RequireUnused(volume)], context.cluster(as_recorded=True))


@dataclass(frozen=True)
class _MeasureVolumes:
    """A phase that measures the volumes and rejects volumes that cannot be backed up, while their pods still run."""

    volumes: Sequence[Volume]
    missing: list[Volume] = field(default_factory=list)  # volumes whose directory no longer exists
    sizes: list[int] = field(default_factory=list)  # bytes
    title: str = "Measure volumes"

    def run(self, cluster: Cluster) -> PhaseRun:
        for volume in self.volumes:
            [name] = volume.nodes
            summary = f"cannot back up {volume.title} from {name}: nothing was changed"
            if name not in {node.name for node in cluster.nodes}:
                raise StepError("volumes/not-copied", summary, detail="the node does not run", where=name, hint="sloth status")
            answers = yield Each(
                title=self.title,
                scripts={name: run_steps([list_directories_step([volume.path]), measure_size_step(volume.path)])},
            )
            folders, size = answers[name]
            self.sizes.append(int(size.out or 0) * 1024)
            disk = parse_directory_listing(folders.out)
            if disk and disk.missing:
                yield Say(text=f"cannot back up {volume.title}: its directory {volume.path} on {name} is gone", warning=True)
                self.missing.append(volume)
            elif self.sizes[-1] > MAX_GIB * 2**30:
                detail = f"{volume.path} has more than {MAX_GIB} GiB"
                raise StepError("volumes/not-copied", summary, detail=detail, where=name, hint="sloth volumes list")
        return cluster


@dataclass(frozen=True)
class _InstallBackupTools:
    names: Collection[str]
    title: str = "Install the tools for volume backups"

    def run(self, cluster: Cluster) -> PhaseRun:
        # Install jq too, because it is known only after the drain whether the copy job, which needs jq, must run on this node.
        scripts = {
            node.name: script_from_steps([install_age_and_zstd(), install_jq()])
            for node in cluster.nodes
            if node.name in self.names
        }
        yield Each(title=self.title, scripts=scripts)
        return cluster


@dataclass
class _FindBackupMarker:
    copy: VolumeCopy
    found: bool | None = None  # None if the node is unreachable
    title: str = "Find the backed-up directory"

    def run(self, cluster: Cluster) -> PhaseRun:
        name = self.copy.node
        if name in {node.name for node in cluster.nodes}:
            answers = yield Each(title=self.title, scripts={name: run_step(check_restored_mark_step(self.copy))}, gather=True)
            if isinstance(answers[name], Result):
                self.found = bool(answers[name].out)
        return cluster


@dataclass(frozen=True)
class _Drain:
    distribution: Distribution
    names: Sequence[str]
    absent: set[str] = field(default_factory=set)  # nodes that do not exist in Kubernetes
    title: str = "Drain"

    def run(self, cluster: Cluster) -> PhaseRun:
        for name in self.names:
            if (
                yield from drain_if_alive(self.distribution, require_working_server(cluster, avoid=self.names), name, cluster)
            ) is None:
                self.absent.add(name)
        return cluster


@dataclass(frozen=True)
class _RequireUnused:
    """A phase that checks that no container still uses the volume, because later writes would be lost.

    A drain stops neither DaemonSet pods nor the pods of a kubelet that is down.
    """

    volume: Volume
    title: str = "Check that the volume is unused"

    def run(self, cluster: Cluster) -> PhaseRun:
        [name] = self.volume.nodes
        if name not in {node.name for node in cluster.nodes}:
            return cluster
        yield Each(title=self.title, scripts={name: require_volume_unmounted(self.volume)})
        return cluster


@dataclass(frozen=True)
class _WriteBackupMarker:
    copy: VolumeCopy
    title: str = "Record the volume backup"

    def run(self, cluster: Cluster) -> PhaseRun:
        yield Each(title=self.title, scripts={self.copy.node: script_from_steps(mark_restored_step(self.copy))})
        return cluster
