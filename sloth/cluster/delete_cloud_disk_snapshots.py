"""Finds and deletes the disk snapshots of a managed cluster, which cost money after the cluster is gone."""

from __future__ import annotations

import re
from collections.abc import Callable, Sequence
from dataclasses import dataclass
from typing import TYPE_CHECKING

from sloth.addon_manager.snapshot_job import CLASS, NAME_ENDING
from sloth.model.cluster_run_snapshot import Cluster
from sloth.model.phase_and_request_types import PhaseRun
from sloth.phases.find_control_plane_node import build_api_request

if TYPE_CHECKING:
    from sloth.kube import Client

CONTENTS = "volumesnapshotcontents.snapshot.storage.k8s.io"
_SNAPSHOTS = "volumesnapshots.snapshot.storage.k8s.io"


@dataclass(frozen=True, kw_only=True)
class Snapshot:
    """A VolumeSnapshotContent. Its VolumeSnapshot may have been deleted."""

    content: str
    handle: str  # the cloud's ID; "" while the driver has not taken the snapshot
    namespace: str
    name: str
    uid: str  # of the VolumeSnapshot
    stays: bool

    def __str__(self) -> str:
        return f"snapshot {self.handle or self.content} (VolumeSnapshot {self.namespace}/{self.name})"


@dataclass(frozen=True)
class FindSnapshots:
    """A read-only phase that passes all snapshots to `report`. Only snapshots of the addon `volume-snapshots` may be deleted."""

    report: Callable[[Sequence[Snapshot]], None]
    deletes_own: bool
    title: str = "Find snapshots"

    def run(self, cluster: Cluster) -> PhaseRun:
        self.report((yield build_api_request("find snapshots", None, cluster, self._list_snapshots, changes=False)))
        return cluster

    def _list_snapshots(self, client: Client, _say: object) -> list[Snapshot]:
        if client.look_up([(client.resource("customresourcedefinitions"), "", CONTENTS)]) == [None]:
            return []
        found = []
        for item in client.each(CONTENTS):
            spec, owner = item["spec"], item["spec"]["volumeSnapshotRef"]
            is_taken_here = spec.get("volumeSnapshotClassName") == CLASS and "volumeHandle" in spec["source"]
            is_own = is_taken_here and re.search(f"{NAME_ENDING}$", owner["name"])
            snapshot = Snapshot(
                content=item["metadata"]["name"],
                handle=item.get("status", {}).get("snapshotHandle", ""),
                namespace=owner["namespace"],
                name=owner["name"],
                uid=owner.get("uid", ""),
                stays=not (is_own and self.deletes_own),
            )
            found.append(snapshot)
        return found


def delete_snapshots(snapshots: Sequence[Snapshot], client: Client) -> None:
    """Ask the driver to delete these snapshots at the cloud, without waiting. Raises ApiError."""
    for snapshot in snapshots:
        content, owner = client.look_up(
            [(client.resource(CONTENTS), "", snapshot.content), (client.resource(_SNAPSHOTS), snapshot.namespace, snapshot.name)]
        )
        if content:
            client.patch(CONTENTS, snapshot.content, {"spec": {"deletionPolicy": "Delete"}})
            client.delete(CONTENTS, snapshot.content)
        if owner and owner["metadata"]["uid"] == snapshot.uid:
            client.delete(_SNAPSHOTS, snapshot.name, snapshot.namespace)
