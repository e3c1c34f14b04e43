"""Keeps PVCs on their current directories when a restore of the cluster reverts their PersistentVolumes."""

from __future__ import annotations

import time
from collections.abc import Generator, Mapping
from dataclasses import dataclass, field, replace
from functools import partial
from typing import TYPE_CHECKING, Any

from sloth.backup.manifest import Manifest
from sloth.backup.query_node_volumes import list_directories_step, parse_directory_listing
from sloth.backup.remember_node_disk_facts import list_pre_restore_claims
from sloth.backup.track_pending_volume_restores import without_lost_volumes
from sloth.cluster.predict_volume_loss import Loss, find_volume_loss
from sloth.contracts.distribution import Distribution
from sloth.errors import Interrupted, ManyErrors, SlothError, flat
from sloth.model.cluster_run_snapshot import Cluster
from sloth.model.local_volume_types import CONTINUES, FILLED_FROM, Volume, build_relocated_volume, parse_persistent_volume
from sloth.model.node_step_types import run_step
from sloth.model.phase_and_request_types import Each, PhaseRequest, PhaseRun, UpdateRecord
from sloth.phases.drain import with_kubeconfig
from sloth.phases.find_control_plane_node import build_api_request
from sloth.phases.volumes.exchange import exchange_volume, finish_exchanges, list_volume_objects

if TYPE_CHECKING:
    from sloth.runtime.run_context import RunContext

Object = Mapping[str, Any]
_EARLIER_DATA = "goes back to the earlier one's data"


def find_live_claims(context: RunContext, manifest: Manifest | None) -> Loss:
    """Find where the PVCs are before a restore, because they may have moved since the backup."""
    if manifest is None or not any(known.joined for known in context.record.nodes.values()):
        return Loss()
    found = find_volume_loss(context, [lease.name for lease in context.record.leases], strays=False, rebuilds=False)
    return replace(found, volumes=[each for each in found.volumes if each.bound and each.can_be_backed_up and not each.gone])


def describe_data_reverts(live: Loss, manifest: Manifest | None, cluster: Cluster) -> list[str]:
    """Return a warning for each PVC to which the restore gives older data than a node has."""
    if manifest is None:
        return []
    if live.error and manifest.volumes:
        return [
            f"Kubernetes is unreachable: a PVC that has got a new, empty volume since the backup {_EARLIER_DATA}",
            "so may a PVC that an earlier release of sloth has given another directory",
        ]
    copies = {copy.id: copy for copy in manifest.volumes}
    staying = {lease.name for lease in cluster.plan.leases}
    owners = {(copy.node, copy.path): copy for copy in manifest.volumes}
    lines = []
    for volume in live.volumes:
        copy = copies.get(volume.id)
        owner = owners.get((volume.nodes[0], volume.path))
        if volume.nodes[0] not in staying:
            lines.append(f"{volume.title} is on {volume.nodes[0]}, which the spec lacks: it gets older data, if a backup has any")
        elif owner and owner.id != volume.id:
            lines.append(f"{volume.title} loses {volume.path}, which goes back to {owner.title}")
        elif volume.continues:
            continue
        elif copy and copy.volume != volume.name:
            lines.append(f"{volume.title} has got a new volume since the backup, and {_EARLIER_DATA}")
        elif not copy and volume.created > time.strftime("%Y-%m-%dT%H:%M:%SZ", time.gmtime(manifest.taken)):
            lines.append(f"{volume.title} has a volume that is newer than the backup; if it had one before, it {_EARLIER_DATA}")
    return lines


def has_data_moved(old: Volume, live: Volume, cluster: Cluster) -> bool:
    """Return whether the data of the backup's volume is now in another directory, on a node that stays in the cluster.

    A volume that was created empty does not count as the same data, because the restore may be meant to undo exactly that loss.
    """
    is_same_data = old.claim == live.claim and (old.name == live.name or live.continues)
    stays = any(lease.name == live.nodes[0] for lease in cluster.plan.leases)
    return is_same_data and stays and (old.nodes, old.path) != (live.nodes, live.path)


@dataclass
class KeepLiveFolders:
    """A phase that points restored volumes to the directories that their PVCs had before the restore. Can be repeated."""

    distribution: Distribution
    kept: list[Volume] = field(default_factory=list)
    problem: str = ""  # of the last run
    title: str = "Keep the directories of moved PVCs"

    def run(self, cluster: Cluster) -> PhaseRun:
        """Repoint the volumes. A failure does not undo the restore: a webhook that is not up yet may refuse the change."""
        self.problem = ""
        try:
            return (yield from self._repoint_volumes(cluster)) if list_pre_restore_claims(cluster.record) else cluster
        except Interrupted:
            raise
        except (SlothError, ManyErrors) as error:
            self.problem = flat([error])[0].summary
            return replace(cluster, record=(yield UpdateRecord(change=lambda record: record)))

    def _repoint_volumes(self, cluster: Cluster) -> PhaseRun:
        order = build_api_request("list volumes", None, cluster, list_volume_objects, changes=False)
        order = yield from with_kubeconfig(order, self.distribution, cluster)
        yield order  # waits for the API
        cluster = yield from finish_exchanges(cluster, order.kubeconfig)
        volumes = [(item, volume) for item in (yield order) if (volume := parse_persistent_volume(item, disposable=True))]
        used = {(volume.nodes, volume.path) for _, volume in volumes}
        for live in list_pre_restore_claims(cluster.record):
            for item, old in volumes:
                is_free = old.bound and old.can_be_backed_up and (live.nodes, live.path) not in used
                if is_free and has_data_moved(old, live, cluster) and (yield from may_have_data(live, cluster)):
                    cluster = yield from exchange_volume(
                        cluster, old, item, _build_relocated_volume(item, live), order.kubeconfig
                    )
                    record = yield UpdateRecord(change=partial(without_lost_volumes, volumes=[old.name]))
                    cluster = replace(cluster, record=record)
                    self.kept.append(replace(live, name=old.name))
        return cluster


def may_have_data(volume: Volume, cluster: Cluster) -> Generator[PhaseRequest, Any, bool]:
    """Tell whether the folder has content, or cannot be checked."""
    [node] = volume.nodes
    if not cluster.answers(node):
        return True
    answers = yield Each(title=f"find {volume.title}", scripts={node: run_step(list_directories_step([volume.path]))})
    disk = parse_directory_listing(answers[node].out)
    return disk is None or bool(disk.present)


def _build_relocated_volume(item: Object, live: Volume) -> Object:
    """Return the PersistentVolume for the live folder."""
    successor = build_relocated_volume(item, live.nodes[0], live.path)
    successor["metadata"]["annotations"][FILLED_FROM] = ""
    if live.name != item["metadata"]["name"]:
        successor["metadata"]["annotations"][CONTINUES] = live.name
        # If the restore is undone, the live volume is back, and no provisioner may delete its folder through this one.
        successor["spec"]["persistentVolumeReclaimPolicy"] = "Retain"
    return successor
