"""After `backup restore`: finds out which claims on cloud disks, Longhorn or NFS still have their storage."""

from __future__ import annotations

import time
from collections.abc import Collection, Generator, Sequence
from dataclasses import dataclass, field, replace
from functools import partial
from typing import Any

from sloth.backup.query_node_volumes import list_directories_step, measure_size_step, parse_directory_listing
from sloth.backup.remember_node_disk_facts import has_new_machine
from sloth.cluster.volume_restore.mount_pvcs_and_stop_workloads import Mounter
from sloth.contracts.distribution import Distribution
from sloth.errors import KubernetesError
from sloth.kube.threads import sleep
from sloth.model.cluster_run_snapshot import Cluster
from sloth.model.local_volume_types import Volume, VolumeCopy, has_node_path
from sloth.model.node_step_types import run_steps
from sloth.model.phase_and_request_types import Each, PhaseRequest, PhaseRun
from sloth.model.saved_cluster_state import Record
from sloth.model.timeout_factor import stretched
from sloth.model.volume_data_location import VolumeView, find_pool_mounts
from sloth.phases.find_control_plane_node import build_api_request
from sloth.phases.volumes.list_local_volumes import is_stored_on_nodes
from sloth.phases.volumes.migration.read_objects_for_pvc_restore import Object, read_objects

_DRIVER_SECONDS = 120.0  # for the drivers to start
_MOUNT_SECONDS = 60  # for one try
_TOKEN = "check"  # noqa: S105  a label of pods


@dataclass
class CheckMountedClaims:
    """A phase that classifies the `claims` whose volume is not a directory on a node as lost or mounted. Changes no data."""

    distribution: Distribution
    claims: Collection[str]
    views: Sequence[VolumeView]
    copies: Sequence[VolumeCopy] = ()
    lost: list[str] = field(default_factory=list)
    mounted: list[str] = field(default_factory=list)
    emptied: list[str] = field(default_factory=list)  # of the mounted ones
    doubtful: list[VolumeView] = field(default_factory=list)
    title: str = "Mount PVCs"

    def run(self, cluster: Cluster) -> PhaseRun:
        """Try to mount each PVC, and record the result. Raises SlothError."""
        namespaces = {claim.partition("/")[0] for claim in self.claims}
        objects = yield build_api_request("read the PVCs", None, cluster, partial(read_objects, namespaces), changes=False)
        mounter = Mounter(cluster, self.distribution)
        deadline = time.monotonic() + stretched(_DRIVER_SECONDS)
        for claim in sorted(self.claims):
            item = objects.volume_of(claim)
            if item is None or has_node_path(item["spec"]):
                continue
            if is_lost_with_machines(item, self.views, cluster.record):
                self.lost.append(claim)
                continue
            volume = Volume(name=item["metadata"]["name"], nodes=(), claim=claim, bound=True)
            problem = yield from self._try_mount(mounter, volume)
            while problem and time.monotonic() < deadline:
                sleep(5.0)
                problem = yield from self._try_mount(mounter, volume)
            if problem:
                self.doubtful.append(VolumeView(volume=volume, state="unknown", evidence=problem))
            else:
                self.mounted.append(claim)
        return cluster

    def _try_mount(self, mounter: Mounter, volume: Volume) -> Generator[PhaseRequest, Any, str]:
        """Return why a volume cannot be mounted, or "". The node is also asked: the backup's pods still claim to be running."""
        problem = ""
        try:
            node, pod = yield from mounter.open(_TOKEN, volume.claim, seconds=_MOUNT_SECONDS)
            folder = yield from mounter.find_folder(volume.claim, node, pod, volume.name)
            yield from self._compare_with_backup(volume, node, folder)
        except KubernetesError as error:
            problem = error.detail or error.summary
        yield from mounter.close(_TOKEN)
        return problem

    def _compare_with_backup(self, volume: Volume, node: str, folder: str) -> Generator[PhaseRequest, Any, None]:
        """Note a volume that mounts but lacks its data, such as the export of a rebuilt NFS server."""
        copy = next((each for each in self.copies if each.is_backup_of(volume)), None)
        if copy is None:
            return
        script = run_steps([list_directories_step([folder]), measure_size_step(folder)])
        folders, kib = (yield Each(title=f"measure {volume.title}", scripts={node: script}))[node]
        disk = parse_directory_listing(folders.out)
        present = replace(copy, size=int(kib.out or 0) * 1024, empty=not (disk and disk.present))
        if replace(copy, size=copy.unpacked, base=None).has_far_more_data_than(present):
            self.emptied.append(volume.claim)


def is_lost_with_machines(item: Object, views: Sequence[VolumeView], record: Record) -> bool:
    """Tell whether the PersistentVolume's data was only on disks of machines that are gone."""
    if not is_stored_on_nodes(item):
        return False
    view = next((view for view in views if view.volume.name == item["metadata"]["name"]), None)
    holders = view.volume.nodes if view else tuple(record.nodes)
    pool_mounts = find_pool_mounts(record)  # a pool's volume outlasts its machine
    return all(name not in record.nodes or (has_new_machine(record, name) and not pool_mounts.get(name)) for name in holders)
