"""Phase: replace cloud disks, Longhorn and NFS, which a drill cluster cannot reach, with directories on its node."""

from __future__ import annotations

from collections.abc import Collection
from contextlib import suppress
from dataclasses import dataclass, replace
from functools import partial

from sloth.backup.track_pending_volume_restores import without_lost_volumes
from sloth.errors import KubernetesError
from sloth.model.cluster_run_snapshot import Cluster
from sloth.model.local_volume_types import PROVISIONED_BY, build_relocated_volume, has_node_path, parse_persistent_volume
from sloth.model.phase_and_request_types import PhaseRun, UpdateRecord
from sloth.node_setup.wait_for_data_disks import list_volume_root_dirs
from sloth.phases.find_control_plane_node import build_api_request
from sloth.phases.volumes.exchange import exchange_volume, list_volume_objects

_KEPT_FIELDS = ("accessModes", "capacity", "claimRef", "storageClassName")


@dataclass(frozen=True)
class UseLocalFolders:
    """A phase that points the volumes of `claims` to new directories. The restore then fills them like any lost directory."""

    claims: Collection[str]
    node: str
    title: str = "Give PVCs local directories"

    def run(self, cluster: Cluster) -> PhaseRun:
        """Replace the volumes. Raises SlothError if the API does not respond."""
        for item in (yield build_api_request("list volumes", None, cluster, list_volume_objects, changes=False)):
            volume = parse_persistent_volume(item)
            if not (volume and volume.bound and volume.claim in self.claims) or has_node_path(item["spec"]):
                continue
            path = f"{list_volume_root_dirs(cluster.spec)[0]}/{volume.name}"
            meta = {"name": volume.name, "annotations": {PROVISIONED_BY: "sloth.dev/drill"}}
            spec = {key: value for key, value in item["spec"].items() if key in _KEPT_FIELDS}
            successor = build_relocated_volume({"metadata": meta, "spec": spec}, self.node, path)
            # A driver's webhook cannot start in the copy, and may refuse this. The claim is then reported as not drilled.
            with suppress(KubernetesError):
                yield from exchange_volume(cluster, replace(volume, nodes=(self.node,), path=path), item, successor)
            cluster = replace(cluster, record=(yield UpdateRecord(change=partial(without_lost_volumes, volumes=[volume.name]))))
        return cluster
