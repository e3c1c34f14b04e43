"""Replaces a PersistentVolume with a new one of the same name, because a volume's node and directory are immutable.

This module calls such a replacement an exchange. The PVC is never deleted, so no StatefulSet can create an empty PVC in its
place. While the volume is missing, no pod that uses the PVC is scheduled. In the meantime, the new volume's manifest is kept in
the state instead of on the PVC, because someone who can edit the PVC must not be able to choose a directory on the host.
"""

from __future__ import annotations

import json
from collections.abc import Mapping
from dataclasses import dataclass, replace
from functools import partial
from typing import TYPE_CHECKING, Any

from sloth.backup.state_entries import get_keyring
from sloth.backup.track_pending_volume_restores import (
    LostVolume,
    build_lost_volume,
    list_lost_volumes,
    with_lost_volume,
    with_lost_volumes,
)
from sloth.contracts.distribution import Distribution
from sloth.model.cluster_run_snapshot import Cluster
from sloth.model.local_volume_types import Volume, build_relocated_volume, get_reclaim_policy, parse_persistent_volume
from sloth.model.match_affinity_and_taints import is_node_ready
from sloth.model.phase_and_request_types import PhaseRun, UpdateRecord
from sloth.model.secret import Secret
from sloth.phases.drain import with_kubeconfig
from sloth.phases.find_control_plane_node import build_api_request, find_working_server

if TYPE_CHECKING:
    from sloth.kube import Client

Object = Mapping[str, Any]
SELECTED_NODE = "volume.kubernetes.io/selected-node"  # an annotation on a PVC


@dataclass(frozen=True)
class HoldVolumes:
    """A phase that keeps pods from starting on empty volumes when a node rejoins with a new disk.

    The phase records the node's PVCs as lost, so that their backups are restored, and the pods wait until then. The kubelet waits
    for the directory of a `local` volume, but creates an empty directory for most `hostPath` volumes, so those PersistentVolumes
    are replaced.
    """

    distribution: Distribution
    title: str = "Hold lost volumes"

    def run(self, cluster: Cluster) -> PhaseRun:
        """Hold the lost volumes. The API is queried only if a former node is about to rejoin a cluster that has backups."""
        record = cluster.record
        noted = {note.node for note in list_lost_volumes(record)}
        former = [node.name for node in cluster.answering if node.name in noted or record.node(node.name).joined]
        joining = {name for name in former if name in cluster.facts and cluster.fact(name).get("kube.state") != "joined"}
        server = find_working_server(cluster)
        if not (joining and server and record.kubeconfig and get_keyring(record)):
            return cluster
        cluster = yield from drop_outdated_exchanges(cluster)
        cluster = yield from finish_exchanges(cluster)
        order = build_api_request("list volumes", server, cluster, list_volume_objects, changes=False)
        for item in (yield (yield from with_kubeconfig(order, self.distribution, cluster))):
            volume = parse_persistent_volume(item)
            if not (volume and volume.bound and volume.can_be_backed_up and volume.nodes[0] in joining):
                continue
            if volume.name in cluster.kept_volumes:
                continue
            cluster = replace(cluster, record=(yield UpdateRecord(change=partial(with_lost_volumes, volumes=[volume]))))
            if not volume.needs_path:
                cluster = yield from exchange_volume(
                    cluster, volume, item, build_relocated_volume(item, volume.nodes[0], volume.path)
                )
        return cluster


def exchange_volume(
    cluster: Cluster, volume: Volume, item: Object, successor: Object, kubeconfig: Secret | None = None
) -> PhaseRun:
    """Replace the PersistentVolume `item` with `successor`. Pass `kubeconfig` if the state has none. Raises SlothError."""
    note = replace(build_lost_volume(volume), old_uid=item["metadata"]["uid"], successor=json.dumps(successor))
    record = yield UpdateRecord(change=partial(with_lost_volume, note=note))
    return (yield from carry_out_exchange(note, replace(cluster, record=record), kubeconfig))


def drop_outdated_exchanges(cluster: Cluster) -> PhaseRun:
    """Cancel each pending PersistentVolume replacement that has not deleted the old volume yet, if the volume's node is Ready.

    Pods on that node may have written new data since the replacement was planned.
    """
    for note in list_lost_volumes(cluster.record):
        title = f"inspect the volume of {note.as_volume().title}"
        if note.successor and (yield build_api_request(title, None, cluster, partial(_undo_exchange_if_node_ready, note))):
            cluster = yield from _mark_exchange_finished(note, cluster)
    return cluster


def finish_exchanges(cluster: Cluster, kubeconfig: Secret | None = None) -> PhaseRun:
    """Finish the PersistentVolume replacements that an interrupted run left in the state. Raises SlothError."""
    for note in list_lost_volumes(cluster.record):
        if note.successor:
            cluster = yield from carry_out_exchange(note, cluster, kubeconfig)
    return cluster


def carry_out_exchange(note: LostVolume, cluster: Cluster, kubeconfig: Secret | None = None) -> PhaseRun:
    """Carry out a PersistentVolume replacement that is saved in the state. Raises SlothError."""
    order = build_api_request(
        f"exchange the volume of {note.as_volume().title}", None, cluster, partial(_replace_persistent_volume, note), awaits=True
    )
    yield replace(order, kubeconfig=kubeconfig) if kubeconfig else order
    return (yield from _mark_exchange_finished(note, cluster))


def _mark_exchange_finished(note: LostVolume, cluster: Cluster) -> PhaseRun:
    record = yield UpdateRecord(change=partial(with_lost_volume, note=replace(note, old_uid="", successor="")))
    return replace(cluster, record=record)


def _undo_exchange_if_node_ready(note: LostVolume, client: Client, say: object) -> bool:
    [node] = client.look_up([(client.resource("nodes"), "", note.node)])
    return bool(node and is_node_ready(node)) and undo_exchange(note, client, say)


def undo_exchange(note: LostVolume, client: Client, _say: object) -> bool:
    """Undo a PersistentVolume replacement that has not deleted the old volume yet. Return False if it is too late."""
    client.maintenance.wait_for_api()
    [item] = client.look_up([(client.resource("persistentvolumes"), "", note.volume)])
    if not item or item["metadata"]["uid"] != note.old_uid or item["metadata"].get("deletionTimestamp"):
        return False
    policy = get_reclaim_policy(json.loads(note.successor)["spec"])
    client.patch("persistentvolumes", note.volume, {"spec": {"persistentVolumeReclaimPolicy": policy}})
    return True


def list_volume_objects(client: Client, _say: object) -> list[Object]:
    """Wait for the API, and return all PersistentVolumes."""
    client.maintenance.wait_for_api()
    return list(client.each("persistentvolumes"))


def _replace_persistent_volume(note: LostVolume, client: Client, _say: object) -> bool:
    """Replace the old PersistentVolume with its successor. Every step is safe to repeat."""
    from sloth.phases.restart_pods_using_pvc import ignore_api_statuses

    successor = json.loads(note.successor)
    [present] = client.look_up([(client.resource("persistentvolumes"), "", note.volume)])
    if present and present["metadata"]["uid"] == note.old_uid:
        # Set `Retain` so that no provisioner deletes the old directory, whose data may be newer than the copy.
        client.patch("persistentvolumes", note.volume, {"spec": {"persistentVolumeReclaimPolicy": "Retain"}})
        client.delete("persistentvolumes", note.volume, uid=note.old_uid)
        with ignore_api_statuses(404):  # the `kubernetes.io/pv-protection` finalizer would keep a bound volume
            client.patch("persistentvolumes", note.volume, {"metadata": {"finalizers": None}})
        present = None
    if present is None:
        client.create(successor)
    moved = parse_persistent_volume(successor)
    if moved and note.claim and moved.nodes != (note.node,):
        _point_claim_to_new_node(client, moved)
    return True


def _point_claim_to_new_node(client: Client, volume: Volume) -> None:
    """Point the PVC to its new node, and force-delete its pods on the old node, where no kubelet would confirm the deletion."""
    from sloth.phases.restart_pods_using_pvc import has_ended, ignore_api_statuses, list_pods

    namespace, _, name = volume.claim.partition("/")
    with ignore_api_statuses(404):  # any update also makes the controller bind a `Lost` PVC now instead of at its next sync
        client.patch("persistentvolumeclaims", name, {"metadata": {"annotations": {SELECTED_NODE: volume.nodes[0]}}}, namespace)
    for pod in list_pods(client, volume):
        if pod["spec"].get("nodeName") not in (None, "", *volume.nodes) and not has_ended(pod):
            with ignore_api_statuses(404, 409):
                client.delete("pods", pod["metadata"]["name"], namespace, uid=pod["metadata"]["uid"], grace=0)
