"""Finds and deletes the cloud resources that Kubernetes controllers created, before the machines are deleted.

Only the controllers can find these resources. Load balancers belong to Services, Ingresses and Gateways, and disks belong to
PersistentVolumes. When those objects are deleted through the API, the controllers delete the cloud resources. A disk whose
reclaim policy is not `Delete` is kept.
"""

from __future__ import annotations

import hashlib
import re
from collections.abc import Callable, Iterator, Mapping, Sequence
from dataclasses import dataclass, field, replace
from functools import partial
from typing import TYPE_CHECKING, Any

from sloth.cluster.delete_cloud_disk_snapshots import CONTENTS, Snapshot, delete_snapshots
from sloth.errors import KubernetesError, ManyErrors, SlothError
from sloth.model.cluster_run_snapshot import Cluster
from sloth.model.local_volume_types import get_csi_driver_and_handle, is_deleted_with_claim
from sloth.model.phase_and_request_types import PhaseRun
from sloth.model.timeout_factor import stretched
from sloth.phases.find_control_plane_node import build_api_request

if TYPE_CHECKING:
    from sloth.kube import Client

# The finalizers of Services that have a load balancer. Sources: kubernetes/cloud-provider, service/helpers/helper.go, and
# aws-load-balancer-controller, pkg/service/model_builder.go.
_BALANCER_FINALIZERS = ("service.kubernetes.io/load-balancer-cleanup", "service.k8s.aws/resources")
_KEEPS_BALANCER = ("-loadbalancer-disown", "-loadbalancer-preserve")  # annotations at DigitalOcean and Linode
_GATEWAYS = "gateways.gateway.networking.k8s.io"
_ROUTERS = {"ingresses.networking.k8s.io": "ingress", _GATEWAYS: "gateway"}
_DELETION_TIMEOUT = 180.0  # how many seconds to wait for the controllers
_ROUTER_TIMEOUT_FACTOR = 3  # the timeout multiplier for an Ingress or Gateway, whose load balancer has many parts
_GRACE = 5  # the termination grace period for pods, in seconds
Named = tuple[str, str]  # namespace, name


@dataclass(frozen=True, kw_only=True)
class Disk:
    """A PersistentVolume that is backed by a cloud disk."""

    name: str
    handle: str  # the cloud's id of the disk
    driver: str
    claim: Named
    size: str
    stays: bool  # true if the reclaim policy is not `Delete`

    def __str__(self) -> str:
        return f"volume {self.handle} ({self.driver}, {self.size}, PVC {'/'.join(self.claim)})"


@dataclass(frozen=True, kw_only=True)
class CloudResources:
    """The cloud resources that Kubernetes controllers created."""

    services: tuple[Named, ...] = ()
    routers: tuple[tuple[str, str, str], ...] = ()  # Ingresses and Gateways: kind, namespace, name
    disks: tuple[Disk, ...] = ()
    snapshots: tuple[Snapshot, ...] = ()  # only of managed clusters
    retained_by_others: tuple[str, ...] = ()  # handles of other drivers' volumes, which may be disks of a pool
    ids: tuple[str, ...] = ()  # the IDs of all these resources, as the clouds list them
    balancers: Mapping[Named, str] = field(default_factory=dict)  # Service -> the default name of its load balancer
    groups: tuple[str, ...] = ()  # names of the security groups that these balancers would have at AWS
    trouble: str = ""  # the reason why the resources could not be listed

    def knows(self, text: str) -> bool:
        """Return whether `text`, a cloud's description of a resource, contains the ID of a resource in this collection."""
        words = set(re.split(r"[\s(),/]+", text.lower()))
        return any(_short_handle(ident) in words for ident in self.ids)

    @property
    def retained(self) -> tuple[str, ...]:
        """Return the handles of the disks that must be kept."""
        return (*(disk.handle for disk in self.disks if disk.stays), *self.retained_by_others)

    @property
    def released(self) -> tuple[str, ...]:
        """Return the IDs of the deletable disks and snapshots, and the names of the load balancers and security groups."""
        data: list[Disk | Snapshot] = [*self.disks, *self.snapshots]
        return (*(each.handle for each in data if each.handle and not each.stays), *self.balancers.values(), *self.groups)

    @property
    def going(self) -> list[str]:
        """Describe the resources that will be deleted."""
        balancers = [f"load balancer of service {'/'.join(each)}" for each in self.services]
        balancers += [f"load balancer of {_ROUTERS[kind]} {namespace}/{name}" for kind, namespace, name in self.routers]
        snapshots = [str(snapshot) for snapshot in self.snapshots if not snapshot.stays]
        return [*balancers, *(str(disk) for disk in self.disks if not disk.stays), *snapshots]

    @property
    def staying(self) -> list[str]:
        disks = [f"{disk}: its reclaim policy keeps it" for disk in self.disks if disk.stays]
        return [*disks, *(f"{each}: a backup, which costs money until you delete it" for each in self.snapshots if each.stays)]

    def with_snapshots(self, snapshots: Sequence[Snapshot]) -> CloudResources:
        handles = [snapshot.handle for snapshot in snapshots if snapshot.handle]
        return replace(self, snapshots=tuple(snapshots), ids=(*self.ids, *handles))


@dataclass(frozen=True)
class FindCloudResources:
    """A read-only phase that finds the cloud resources created by controllers and passes them to `report`."""

    drivers: tuple[str, ...]  # CSI drivers of the clouds in use
    report: Callable[[CloudResources], None]
    title: str = "Find cloud resources that Kubernetes created"

    def run(self, cluster: Cluster) -> PhaseRun:
        """Find the resources. Raises KubernetesError if no control-plane node is left."""
        search = partial(find_cloud_resources, self.drivers, cluster=cluster.spec.name)
        self.report((yield build_api_request("find load balancers and volumes", None, cluster, search, changes=False)))
        return cluster


@dataclass(frozen=True)
class Release:
    """A phase that makes the controllers delete their cloud resources, and passes the remaining resources to `report`.

    Failures do not stop the run.
    """

    made: CloudResources
    report: Callable[[CloudResources], None]
    title: str = "Delete cloud resources that Kubernetes created"

    def run(self, cluster: Cluster) -> PhaseRun:
        """Delete the cloud resources that may be deleted, and report the remaining resources."""
        left = self.made
        if self.made.going:
            try:
                left = yield build_api_request(
                    "delete load balancers and volumes", None, cluster, partial(delete_cloud_resources, self.made), awaits=True
                )
            except (SlothError, ManyErrors) as error:
                left = replace(left, trouble=str(error))
        self.report(left)
        return cluster


def find_cloud_resources(drivers: tuple[str, ...], client: Client, _say: object = None, *, cluster: str = "") -> CloudResources:
    """Find the objects that have a load balancer, and the disks of these CSI drivers. Raises ApiError."""
    balanced = [each["metadata"] for each in client.each("services", "*") if _has_load_balancer(each)]
    # A controller that creates something outside the cluster adds a finalizer to the object, so any finalizer counts.
    held = [(kind, each) for kind in _ROUTERS for each in _list_metadata(client, kind) if each.get("finalizers")]
    volumes = list(_list_cloud_disks(client))
    retained = {disk.handle for disk in volumes if disk.stays}
    names = {_short_handle(handle) for handle in retained}  # several volumes may refer to one disk with different handles
    disks = tuple(replace(disk, stays=_short_handle(disk.handle) in names) for disk in volumes if disk.driver in drivers)
    return CloudResources(
        services=tuple((each["namespace"], each["name"]) for each in balanced),
        routers=tuple((kind, each["namespace"], each["name"]) for kind, each in held),
        disks=disks,
        retained_by_others=tuple(sorted(retained - {disk.handle for disk in disks})),
        balancers={(meta["namespace"], meta["name"]): _default_balancer_name(meta["uid"]) for meta in balanced},
        groups=tuple(name for meta in balanced for name in _security_group_names(cluster, meta)),
        ids=(*(_default_balancer_name(each["uid"]) for each in balanced), *(disk.handle for disk in disks)),
    )


def _short_handle(handle: str) -> str:
    return handle.rpartition("/")[2].lower()


def _has_load_balancer(service: Mapping[str, Any]) -> bool:
    """Return whether the Service has a load balancer that is deleted along with the Service."""
    annotations = service["metadata"].get("annotations", {})
    if any(key.endswith(_KEEPS_BALANCER) and value.lower() in ("1", "t", "true") for key, value in annotations.items()):
        return False
    finalizers = service["metadata"].get("finalizers", ())
    return bool(finalizers) and (
        service["spec"].get("type") == "LoadBalancer" or not set(_BALANCER_FINALIZERS).isdisjoint(finalizers)
    )


def _list_metadata(client: Client, kind: str) -> list[Mapping[str, Any]]:
    """List the metadata of all objects of a kind. There are no Gateways if the cluster lacks the Gateway API."""
    if kind == _GATEWAYS and client.look_up([(client.resource("customresourcedefinitions"), "", kind)]) == [None]:
        return []
    return [each["metadata"] for each in client.each(kind, "*")]


def _default_balancer_name(uid: str) -> str:
    """Return the default name of a Service's load balancer (kubernetes/cloud-provider, cloud.go, DefaultLoadBalancerName)."""
    return f"a{uid}".replace("-", "")[:32]


def _security_group_names(cluster: str, meta: Mapping[str, Any]) -> tuple[str, str]:
    """Return the AWS security group names for a Service's Classic and Network Load Balancers.

    The names derive from the Service's UID. See buildELBSecurityGroupList and GetSecurityGroupNameForNLB in cloud-provider-aws.
    """
    digest = hashlib.sha256(f"{cluster}{meta['name']}{meta['namespace']}{meta['uid']}".encode()).hexdigest()
    namespace, name = (meta[key].replace("-", "")[:8] for key in ("namespace", "name"))
    return f"k8s-elb-{_default_balancer_name(meta['uid'])}", f"k8s-{namespace}-{name}-{digest[:10]}"


def _list_cloud_disks(client: Client) -> Iterator[Disk]:
    for item in client.each("persistentvolumes"):
        spec = item["spec"]
        driver, handle = get_csi_driver_and_handle(spec)
        if handle:
            claim = spec.get("claimRef", {})
            yield Disk(
                name=item["metadata"]["name"],
                handle=handle,
                driver=driver,
                claim=(claim.get("namespace", ""), claim.get("name", "")),
                size=spec.get("capacity", {}).get("storage", ""),
                stays=not claim or not is_deleted_with_claim(spec),
            )


def delete_cloud_resources(
    made: CloudResources, client: Client, _say: object = None, *, seconds: float = _DELETION_TIMEOUT
) -> CloudResources:
    """Delete the objects that have load balancers, and the PVCs and their pods.

    Returns the cloud resources that remain. Raises ApiError.
    """
    claims = {disk.claim for disk in made.disks if not disk.stays}
    snapshots = [snapshot for snapshot in made.snapshots if not snapshot.stays]
    delete_snapshots(snapshots, client)
    for gateway in (
        _list_metadata(client, _GATEWAYS) if made.services else ()
    ):  # a Gateway's controller would recreate its Service
        _delete_if_exists(client, _GATEWAYS, gateway["name"], gateway["namespace"])
    groups: dict[tuple[str, str], list[str]] = {}
    for kind, namespace, name in (*made.routers, *(("services", *each) for each in made.services)):
        _delete_if_exists(client, kind, name, namespace)
        groups.setdefault((kind, namespace), []).append(name)
    if claims:
        # Cordon the nodes, so that replacement pods do not get new disks.
        for node in client.list("nodes"):
            client.cordon(node["metadata"]["name"])
        using = [pod for pod in client.each("pods", "*") if claims & {*_pod_claims(pod)}]
        for namespace, name in {owner for pod in using for owner in _owning_statefulsets(pod)}:
            _delete_if_exists(client, "statefulsets", name, namespace)  # otherwise the StatefulSet would create new PVCs
        for namespace, name in sorted(claims):
            _delete_if_exists(client, "persistentvolumeclaims", name, namespace)
        for pod in using:
            _delete_if_exists(client, "pods", pod["metadata"]["name"], pod["metadata"]["namespace"], grace=_GRACE)
    for (kind, namespace), names in groups.items():
        _wait_for_deletion(client, kind, names, namespace, seconds if kind == "services" else _ROUTER_TIMEOUT_FACTOR * seconds)
    _wait_for_deletion(client, "persistentvolumes", [disk.name for disk in made.disks if not disk.stays], None, seconds)
    if snapshots:
        _wait_for_deletion(client, CONTENTS, [snapshot.content for snapshot in snapshots], None, seconds)
    contents = {item["metadata"]["name"] for item in client.each(CONTENTS)} if made.snapshots else set()
    now = find_cloud_resources(tuple({disk.driver for disk in made.disks}), client)
    now = now.with_snapshots([snapshot for snapshot in made.snapshots if snapshot.content in contents])
    return replace(now, services=tuple(each for each in now.services if each in made.services))


def _wait_for_deletion(client: Client, kind: str, names: list[str], namespace: str | None, seconds: float) -> None:
    try:
        client.wait(kind, names, namespace, until="delete", seconds=stretched(seconds))
    except KubernetesError as error:
        if error.code != "kube/still-there":
            raise


def _delete_if_exists(client: Client, kind: str, name: str, namespace: str, *, grace: int | None = None) -> None:
    from sloth.kube import ApiError

    try:
        client.delete(kind, name, namespace, grace=grace)
    except ApiError as error:
        if error.status != 404:
            raise


def _pod_claims(pod: Mapping[str, Any]) -> Iterator[Named]:
    """Yield the PVCs that a pod uses.

    An ephemeral volume's PVC is named after the pod and the volume (kubernetes.io, "Ephemeral Volumes").
    """
    meta = pod["metadata"]
    for volume in pod["spec"].get("volumes", ()):
        if "persistentVolumeClaim" in volume:
            yield meta["namespace"], volume["persistentVolumeClaim"]["claimName"]
        elif "ephemeral" in volume:
            yield meta["namespace"], f"{meta['name']}-{volume['name']}"


def _owning_statefulsets(pod: Mapping[str, Any]) -> Iterator[Named]:
    meta = pod["metadata"]
    yield from ((meta["namespace"], each["name"]) for each in meta.get("ownerReferences", ()) if each["kind"] == "StatefulSet")
