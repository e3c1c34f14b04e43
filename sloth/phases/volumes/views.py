"""Finds where each volume's data is, by querying the API and the nodes. Also finds directories that no volume uses."""

from __future__ import annotations

import re
from collections.abc import Collection, Generator, Mapping, Sequence
from dataclasses import dataclass, field, replace
from functools import partial
from pathlib import PurePosixPath
from typing import TYPE_CHECKING, Any

from sloth.backup.query_node_volumes import list_directories_step, parse_directory_listing
from sloth.backup.remember_node_disk_facts import list_recorded_stray_dirs
from sloth.backup.track_pending_volume_restores import list_volumes_being_replaced
from sloth.errors import Interrupted
from sloth.model.cluster_run_snapshot import Cluster
from sloth.model.local_volume_types import SET_ASIDE, Volume, create_stray_volume
from sloth.model.node_step_types import Result, run_step
from sloth.model.phase_and_request_types import Api, Each, PhaseRequest, PhaseRun
from sloth.model.volume_data_location import BackupCopy, Disk, Sources, VolumeView, find_pool_mounts, list_nodes_with_disks
from sloth.node_setup.wait_for_data_disks import list_volume_root_dirs
from sloth.phases.find_control_plane_node import list_api_servers
from sloth.phases.unfinished_operations import find_unrestored_backups
from sloth.phases.volumes.list_local_volumes import list_volumes

if TYPE_CHECKING:
    from sloth.kube import Client

_NAMED_BY_UID = re.compile(r"pvc-[0-9a-f]{8}-")


@dataclass(frozen=True)
class DiskInspection:
    """The nodes' reports about their disks, and the stray directories that no volume refers to."""

    disks: Mapping[str, Disk] = field(default_factory=dict)
    strays: Sequence[Volume] = ()


@dataclass
class ViewVolumes:
    """A read-only phase that describes all volume data in `views`.

    The views cover the volumes, the directories that no volume refers to, and the copies that are waiting to be restored.
    """

    backups: Sequence[BackupCopy] = ()
    views: list[VolumeView] = field(default_factory=list)
    silent: list[str] = field(default_factory=list)  # nodes whose disk could not be read
    title: str = "Find volumes on nodes"

    def run(self, cluster: Cluster) -> PhaseRun:
        """Collect the views. Raises SlothError if the API does not respond."""
        servers, leases = list_api_servers(cluster), cluster.record.leases
        work = partial(_list_volumes_and_nodes, [lease.name for lease in leases])
        volumes, members = yield Api(title="list volumes", node=servers[0].name, servers=servers, work=work, changes=False)
        existing = {node.name for node in cluster.nodes} | cluster.stopped
        former_paths = [stored.copy.path for stored in self.backups if not stored.copy.mounted]
        found = yield from inspect_disks(cluster, existing, volumes, former_paths)
        waiting = find_unrestored_backups(cluster.spec, cluster.record)
        machines = list_nodes_with_disks(leases, existing, members)
        exchanged = {volume.name: volume for volume in list_volumes_being_replaced(cluster.record)}
        sources = Sources(
            machines=machines,
            disks=found.disks,
            waiting=waiting,
            backups=self.backups,
            exchanged=exchanged,
            pool_mounts=find_pool_mounts(cluster.record),
        )
        volumes = [volume for volume in (*volumes, *found.strays) if not volume.disposable]
        names = {volume.name for volume in volumes}
        volumes += [kept.copy.as_volume() for kept in waiting if kept.copy.volume not in names]
        volumes += [volume for volume in exchanged.values() if volume.name not in names]
        self.views = [sources.view(volume) for volume in volumes]
        self.silent = sorted(existing - set(found.disks))
        return cluster


def inspect_disks(
    cluster: Cluster, names: Collection[str], volumes: Sequence[Volume], former_paths: Sequence[str] = ()
) -> Generator[PhaseRequest, Any, DiskInspection]:
    """Inspect the volume directories on these nodes, using the state for any node that is unreachable.

    `volumes` must contain all volumes of the cluster, including the disposable ones.
    """
    found = yield from _read_node_disks(cluster, names, volumes, former_paths)
    adopted = {volume.path for volume in volumes}
    noted = list_recorded_stray_dirs(cluster.record, set(names) - set(found.disks))
    return DiskInspection(found.disks, [*found.strays, *(folder for folder in noted if folder.path not in adopted)])


def find_data_left_by_pods(
    cluster: Cluster, names: Collection[str], volumes: Sequence[Volume]
) -> Generator[PhaseRequest, Any, list[Volume]]:
    """Find the data that pods left on these nodes when they moved to another node. The API does not know about this data.

    This affects manually created volumes that match several nodes, because each node that ran the pods has its own directory.
    """
    roaming = {volume.name: volume for volume in volumes if volume.roams and not volume.disposable}
    if not roaming or not names:
        return []
    paths = [volume.path for volume in roaming.values()]
    answers = yield Each(
        title="find data that pods left", scripts={name: run_step(list_directories_step(paths)) for name in names}
    )
    known = {(volume.name, volume.nodes) for volume in volumes}
    found = []
    for name in names:
        disk = parse_directory_listing(answers[name].out) or Disk(
            present=paths
        )  # if the result is unknown, assume that there is data
        left = [volume for volume in roaming.values() if volume.path in disk.present and (volume.name, (name,)) not in known]
        found += [replace(volume, nodes=(name,)) for volume in left]
    return found


def _read_node_disks(
    cluster: Cluster, names: Collection[str], volumes: Sequence[Volume], former_paths: Sequence[str]
) -> Generator[PhaseRequest, Any, DiskInspection]:
    nodes = [node for node in cluster.nodes if node.name in names]
    if not nodes:
        return DiskInspection()
    former_paths = [*former_paths, *(folder.path for folder in list_recorded_stray_dirs(cluster.record, names))]
    provisioned = [
        PurePosixPath(path) for path in (*former_paths, *(volume.path for volume in volumes if volume.can_be_backed_up))
    ]
    roots = sorted({*list_volume_root_dirs(cluster.spec), *(str(path.parent) for path in provisioned)} - {"/"})
    # With a `pathPattern`, any directory next to a volume may once have been a volume.
    freely_named = {path.parent for path in provisioned if not path.name.startswith("pvc-")}
    scripts = {}
    for node in nodes:
        paths = [volume.path for volume in volumes if volume.has_folder_on(node.name)]
        scripts[node.name] = run_step(list_directories_step(paths, roots))
    answers = yield Each(title="inspect the directories of volumes", scripts=scripts, gather=True)
    disks, strays = {}, []
    for node in nodes:
        answer = answers[node.name]
        if isinstance(answer, Interrupted):
            raise answer
        disk = parse_directory_listing(answer.out) if isinstance(answer, Result) else None
        if disk is None:
            continue
        disks[node.name] = disk
        for folder in _list_unused_directories(disk, volumes):
            if _is_former_volume(folder, freely_named, shared=node.machine.existing):
                strays.append(create_stray_volume(node.name, str(folder)))
    return DiskInspection(disks, strays)


def _list_volumes_and_nodes(recorded: Collection[str], client: Client, _say: object) -> tuple[list[Volume], list[str]]:
    """Return all volumes, and also the Kubernetes nodes if any volume is on a node that sloth did not create."""
    volumes = list_volumes(client, recorded, disposable=True)
    if all(node in recorded for volume in volumes for node in volume.nodes):
        return volumes, []
    return volumes, [node["metadata"]["name"] for node in client.each("nodes")]


def _list_unused_directories(disk: Disk, volumes: Sequence[Volume]) -> list[PurePosixPath]:
    """List the directories on the disk that no volume refers to.

    The volumes of all nodes count, because nodes may share a disk and may reach it through a symlink.
    """
    paths = [PurePosixPath(volume.path) for volume in volumes if volume.path]
    used = {folder for path in paths for folder in (path, *path.parents)}
    unique_names = {path.name for path in paths if _NAMED_BY_UID.match(path.name)}
    return [folder for folder in map(PurePosixPath, disk.listed) if folder not in used and folder.name not in unique_names]


def _is_former_volume(folder: PurePosixPath, freely_named: Collection[PurePosixPath], *, shared: bool) -> bool:
    """Return whether a directory without a PersistentVolume appears to hold a former volume's data.

    The test is stricter on an existing (`shared`) host, where other directories belong to the host's owner and are kept.
    """
    if folder.suffix == ".unpacking" or folder.name == "lost+found":
        return False
    if re.search(SET_ASIDE, folder.name) or _NAMED_BY_UID.match(folder.name):
        return True
    return not shared and (folder.name.startswith("pvc-") or folder.parent in freely_named)
