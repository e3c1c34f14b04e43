"""Lists a cluster's local volumes through the API, together with the nodes that store their data."""

from __future__ import annotations

from collections.abc import Callable, Collection, Iterator, Mapping, Sequence
from dataclasses import dataclass, replace
from typing import TYPE_CHECKING, Any

from sloth.addon_manager.longhorn.read_replica_status import find_best_replica_nodes, get_volume_handle, read_replicas
from sloth.model.cloud_plugin_types import Found
from sloth.model.cloud_resource_ownership import is_retained
from sloth.model.cluster_run_snapshot import Cluster
from sloth.model.local_volume_types import (
    Volume,
    fits_node,
    get_csi_driver_and_handle,
    is_local_volume,
    list_pod_claims,
    parse_persistent_volume,
)
from sloth.model.phase_and_request_types import Api, PhaseRun
from sloth.model.replicated_volumes import COPY_OF
from sloth.phases.find_control_plane_node import list_api_servers

if TYPE_CHECKING:
    from sloth.kube import Client


@dataclass(frozen=True)
class ListVolumes:
    """A phase that passes all local volumes to `report`."""

    report: Callable[[Sequence[Volume]], None]
    title: str = "Find volumes on nodes"

    def run(self, cluster: Cluster) -> PhaseRun:
        servers, names = list_api_servers(cluster), [lease.name for lease in cluster.record.leases]
        order = Api(
            title="list volumes",
            node=servers[0].name,
            servers=servers,
            work=lambda client, _: list_volumes(client, names),
            changes=False,
        )
        self.report((yield order))
        return cluster


def list_volumes(
    client: Client, recorded: Collection[str], *, disposable: bool = False, away: Collection[str] = ()
) -> list[Volume]:
    """List all local volumes, which takes only one request if there are none. Raises ApiError.

    The nodes in `recorded` are considered even if they have no Node object. Copies on nodes that are `away` are not Ready.
    """
    items = [item for item in client.each("persistentvolumes") if is_stored_on_nodes(item)]
    if not items:
        return []
    nodes: dict[str, Mapping[str, str]] = {name: {} for name in recorded}
    nodes |= {node["metadata"]["name"]: node["metadata"].get("labels", {}) for node in client.each("nodes")}
    replicas = read_replicas(client) if any(map(get_volume_handle, items)) else {}
    claims = list(client.each("persistentvolumeclaims", "*"))
    ephemeral = set(_list_ephemeral_claims(claims))
    found: list[Volume] = []
    for item in items:
        volume = parse_persistent_volume(item, disposable=True)
        if volume and volume.bound and volume.claim in ephemeral:
            volume = replace(volume, disposable=True)
        if volume is None or (volume.disposable and not disposable):
            continue
        if name := get_volume_handle(item):
            holders = find_best_replica_nodes(replicas.get(name, ()), nodes)
        else:
            holders = tuple(sorted(node for node, labels in nodes.items() if fits_node(item["spec"], node, labels)))
            # Prefer a match by node name, because a kubelet can give itself another node's hostname label but not its name.
            holders = tuple(node for node in holders if node in volume.nodes) or holders
        volume = replace(volume, roams=len(holders) > 1 and bool(volume.path) and not volume.provisioned)
        users = _list_nodes_using_claim(client, volume.claim) if volume.roams and volume.bound else []
        if users:
            found += [replace(volume, nodes=(node,)) for node in users]
        elif holders or volume.nodes:  # without `holders`, the volume's nodes are gone
            found.append(replace(volume, nodes=holders or volume.nodes))
    if any(COPY_OF in (claim["metadata"].get("labels") or ()) for claim in claims):
        from sloth.phases.await_and_rebuild_volume_copies import (
            read_replica_groups,
            with_redundancy,
        )  # most clusters have no copies

        groups = read_replica_groups(client, claims, away)
        found = [with_redundancy(volume, groups) for volume in found]
    return sorted(found, key=lambda volume: (volume.nodes, volume.id))


def list_volumes_on_pool_disks(client: Client, disks: Sequence[Found]) -> list[Volume]:
    """List the volumes whose handle refers to one of these node disks. Raises ApiError."""
    return [
        replace(volume, nodes=(disk.node,), on_pool_disk=True)
        for item in (client.each("persistentvolumes") if disks else ())
        for disk in disks
        if is_retained(disk, [get_csi_driver_and_handle(item["spec"])[1]]) and (volume := parse_persistent_volume(item))
    ]


def is_stored_on_nodes(item: Mapping[str, Any]) -> bool:
    """Return whether the PersistentVolume stores its data on the disks of nodes."""
    return is_local_volume(item["spec"]) or bool(get_volume_handle(item))


def _list_ephemeral_claims(claims: Sequence[Mapping[str, Any]]) -> Iterator[str]:
    """Yield the PVCs that are deleted with their pod, like an emptyDir (kubernetes.io, "Ephemeral Volumes")."""
    for claim in claims:
        meta = claim["metadata"]
        if any(owner["kind"] == "Pod" and owner.get("controller") for owner in meta.get("ownerReferences", ())):
            yield f"{meta['namespace']}/{meta['name']}"


def _list_nodes_using_claim(client: Client, claim: str) -> list[str]:
    pods = client.each("pods", claim.partition("/")[0])
    return sorted({pod["spec"]["nodeName"] for pod in pods if claim in list_pod_claims(pod) and pod["spec"].get("nodeName")})
