"""Reads Longhorn's objects, and tells which replicas really have a volume's data."""

from __future__ import annotations

from collections.abc import Collection, Mapping, Sequence
from dataclasses import dataclass
from typing import TYPE_CHECKING, Any

if TYPE_CHECKING:
    from sloth.kube import Client

Object = Mapping[str, Any]
ADDON = "longhorn"
NAMESPACE = "longhorn-system"  # of the addon
_DRIVER = "driver.longhorn.io"


@dataclass(frozen=True, kw_only=True)
class Replica:
    """One replica of a volume. Longhorn notices the loss of a detached volume's replica only at the next attachment."""

    name: str
    node: str  # "" until it is scheduled
    created: str  # RFC 3339
    last_failed: str  # likewise; it outlasts a rebuild
    was_filled: bool  # not during a rebuild, nor before the first attachment
    has_failed: bool  # or is being deleted, or its node has another disk now
    is_disk_ready: bool

    @property
    def is_complete(self) -> bool:
        return self.was_filled and not self.has_failed

    @property
    def is_usable(self) -> bool:
        return self.is_complete and self.is_disk_ready

    @property
    def is_rebuilding(self) -> bool:
        return self.is_disk_ready and not self.was_filled and not self.has_failed


def list_objects(client: Client, kind: str) -> list[Object]:
    """List the objects of one of Longhorn's kinds; none without Longhorn. Raises ApiError."""
    from sloth.kube import ApiError  # the client is slow to import
    from sloth.kube.resource import Resource

    try:
        return list(client.each(Resource("longhorn.io", "v1beta2", f"{kind.lower()}s", kind, namespaced=True), "*"))
    except ApiError as error:
        if error.status != 404:
            raise
        return []


def read_replicas(client: Client) -> dict[str, list[Replica]]:
    """Map the names of Longhorn's volumes to their replicas. Raises ApiError."""
    from sloth.kube.workloads.object_health import is_node_ready  # the client is slow to import

    nodes = list_objects(client, "Node")
    ready = {node["metadata"]["name"] for node in nodes if is_node_ready(node)}
    disks = {
        (node["metadata"]["name"], disk.get("diskUUID")): _find_ready_condition(disk)
        for node in nodes
        for disk in (node.get("status", {}).get("diskStatus") or {}).values()
    }
    replicas: dict[str, list[Replica]] = {}
    for item in list_objects(client, "Replica"):
        meta, spec = item["metadata"], item["spec"]
        condition = disks.get((spec.get("nodeID"), spec.get("diskID")), {})
        is_disk_replaced = condition.get("reason") == "DiskFilesystemChanged"
        replica = Replica(
            name=meta["name"],
            node=spec.get("nodeID", ""),
            created=meta["creationTimestamp"],
            last_failed=spec.get("lastFailedAt") or spec.get("failedAt", ""),
            was_filled=bool(spec.get("healthyAt")) and not is_disk_replaced,
            has_failed=bool(spec.get("failedAt") or meta.get("deletionTimestamp")) or is_disk_replaced,
            is_disk_ready=condition.get("status") == "True" and spec["nodeID"] in ready,
        )
        replicas.setdefault(spec.get("volumeName", ""), []).append(replica)
    return replicas


def _find_ready_condition(status: Object) -> Object:
    """Return the condition `Ready` of a disk, or an empty one."""
    return next((condition for condition in status.get("conditions") or () if condition["type"] == "Ready"), {})


def find_best_replica_nodes(replicas: Sequence[Replica], nodes: Collection[str]) -> tuple[str, ...]:
    """Return the `nodes` that have the best replicas of one volume. A replica on a node that is down may never return."""
    placed = [replica for replica in replicas if replica.node in nodes]
    usable = [replica for replica in placed if replica.is_usable]
    complete = [replica for replica in placed if replica.is_complete]
    salvageable = [replica for replica in placed if replica.was_filled]
    return tuple(sorted({replica.node for replica in usable or complete or salvageable or placed}))


def get_volume_handle(persistent_volume: Object) -> str:
    """Return the name that Longhorn has for a PersistentVolume; "" for one of another driver."""
    csi = persistent_volume["spec"].get("csi", {})
    return str(csi["volumeHandle"]) if csi.get("driver") == _DRIVER else ""


def describe_volume(volume: Object) -> str:
    """Return a label for a Longhorn Volume, such as `PVC shop/orders`, or `volume pvc-1` if the volume has no PVC."""
    claim = volume.get("status", {}).get("kubernetesStatus") or {}
    return f"PVC {claim['namespace']}/{claim['pvcName']}" if claim.get("pvcName") else f"volume {volume['metadata']['name']}"


def selects_instance_manager(selector: Object) -> bool:
    """Tell whether this is the selector of the disruption budget that Longhorn keeps for a node."""
    return (selector.get("matchLabels") or {}).get("longhorn.io/component") == "instance-manager"
