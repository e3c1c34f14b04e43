"""Typed views of the common kinds.

    from sloth.kube.workloads.views import Pod

    for item in client.each("pods", "*"):
        pod = Pod(item)
        print(pod.name, pod.phase, pod.restarts)

Fields: API reference of Kubernetes 1.36 (kubernetes.io/docs/reference/kubernetes-api).
"""

from __future__ import annotations

import base64
from decimal import Decimal

from sloth.kube.workloads.quantity import parse_quantity
from sloth.kube.workloads.times import when
from sloth.kube.workloads.typed_view_base import Field, Map, View, images, number, part, parts, text
from sloth.model.secret import Secret as Hidden

_ROLE = "node-role.kubernetes.io/"


class Pod(View):
    """A pod."""

    __slots__ = ()
    KIND = "Pod"
    node = Field(lambda item: text(item.spec, "nodeName"), "Name of its node; empty until it is scheduled.")
    phase = Field(lambda item: text(item.status, "phase"), "Pending, Running, Succeeded, Failed, Unknown.")
    ip = Field(lambda item: text(item.status, "podIP"), "Its primary IP address.")
    ready = Field(lambda item: item.condition("Ready") is True, "Whether its condition Ready is true.")
    containers = Field(lambda item: [text(each, "name") for each in parts(item.spec, "containers")], "Names of its containers.")
    images = Field(lambda item: images(item.spec), "Images of its containers, those of init containers first.")
    restarts = Field(
        lambda item: sum(number(each, "restartCount") for each in parts(item.status, "containerStatuses")),
        "Restarts of all its containers.",
    )


class _Scaled(View):
    """A workload with replicas of a pod template."""

    __slots__ = ()
    API = "apps/v1"
    replicas = Field(lambda item: number(item.spec, "replicas", 1), "Desired replicas.")
    ready = Field(lambda item: number(item.status, "readyReplicas"), "Ready replicas.")
    selector = Field(lambda item: part(item.spec, "selector"), "The label selector of its pods.")
    images = Field(lambda item: images(part(part(item.spec, "template"), "spec")), "Images of the pod template.")


class Deployment(_Scaled):
    """A Deployment."""

    __slots__ = ()
    KIND = "Deployment"
    updated = Field(lambda item: number(item.status, "updatedReplicas"), "Replicas of the latest template.")
    available = Field(
        lambda item: number(item.status, "availableReplicas"), "Replicas that have been ready for `minReadySeconds`."
    )
    paused = Field(lambda item: item.spec.get("paused") is True, "Whether its rollout is paused.")


class StatefulSet(_Scaled):
    """A StatefulSet."""

    __slots__ = ()
    KIND = "StatefulSet"
    updated = Field(lambda item: number(item.status, "updatedReplicas"), "Replicas of the latest template.")
    service = Field(lambda item: text(item.spec, "serviceName"), "The headless Service that its pods' DNS names belong to.")


class ReplicaSet(_Scaled):
    """A ReplicaSet."""

    __slots__ = ()
    KIND = "ReplicaSet"
    available = Field(
        lambda item: number(item.status, "availableReplicas"), "Replicas that have been ready for `minReadySeconds`."
    )


class DaemonSet(View):
    """A DaemonSet."""

    __slots__ = ()
    KIND, API = "DaemonSet", "apps/v1"
    desired = Field(lambda item: number(item.status, "desiredNumberScheduled"), "Nodes that should run one of its pods.")
    ready = Field(lambda item: number(item.status, "numberReady"), "Nodes with a ready pod.")
    updated = Field(lambda item: number(item.status, "updatedNumberScheduled"), "Nodes with a pod of the latest template.")
    images = Field(lambda item: images(part(part(item.spec, "template"), "spec")), "Images of the pod template.")


class Job(View):
    """A Job."""

    __slots__ = ()
    KIND, API = "Job", "batch/v1"
    active = Field(lambda item: number(item.status, "active"), "Running pods.")
    succeeded = Field(lambda item: number(item.status, "succeeded"), "Pods that succeeded.")
    failed = Field(lambda item: number(item.status, "failed"), "Pods that failed.")
    done = Field(
        lambda item: True if item.condition("Complete") else False if item.condition("Failed") else None,
        "True: complete; False: failed; None: still running.",
    )


class CronJob(View):
    """A CronJob."""

    __slots__ = ()
    KIND, API = "CronJob", "batch/v1"
    schedule = Field(lambda item: text(item.spec, "schedule"), "Its schedule, in cron format.")
    suspended = Field(lambda item: item.spec.get("suspend") is True, "Whether it is suspended.")
    active = Field(lambda item: len(parts(item.status, "active")), "Running Jobs.")
    last = Field(lambda item: when(item.status.get("lastScheduleTime")), "When it last created a Job.")


class Service(View):
    """A Service."""

    __slots__ = ()
    KIND = "Service"
    type = Field(lambda item: text(item.spec, "type"), "ClusterIP, NodePort, LoadBalancer, ExternalName.")
    cluster_ip = Field(lambda item: text(item.spec, "clusterIP"), "Its cluster IP; the text `None` if it is headless.")
    ports = Field(
        lambda item: [
            (text(each, "name"), number(each, "port"), text(each, "protocol") or "TCP") for each in parts(item.spec, "ports")
        ],
        "Name, number and protocol of each.",
    )
    selector = Field(lambda item: part(item.spec, "selector"), "Labels of its pods.")
    addresses = Field(
        lambda item: [text(each, "ip") or text(each, "hostname") for each in parts(part(item.status, "loadBalancer"), "ingress")],
        "IP addresses or host names of its load balancer.",
    )


class ConfigMap(View):
    """A ConfigMap."""

    __slots__ = ()
    KIND = "ConfigMap"
    data = Field(lambda item: part(item.raw, "data"), "Its text values.")
    binary = Field(
        lambda item: {key: base64.b64decode(value) for key, value in part(item.raw, "binaryData").items()},
        "Its binary values, decoded.",
    )


class Secret(View):
    """A Secret. Logs and errors do not show its values; `reveal()` returns one."""

    __slots__ = ()
    KIND = "Secret"
    type = Field(lambda item: text(item.raw, "type"), "`Opaque`, `kubernetes.io/tls` ….")
    keys = Field(lambda item: sorted(part(item.raw, "data")), "Names of its values.")

    def value(self, key: str) -> Hidden | None:
        """Return the value of `key` as text, or None if the key is missing. Raises UnicodeDecodeError if the value is binary."""
        found = part(self.raw, "data").get(key)
        return None if found is None else Hidden(base64.b64decode(found).decode())

    def __repr__(self) -> str:
        return f"Secret({self.namespace}/{self.name}: {', '.join(self.keys)})"


class Namespace(View):
    """A Namespace."""

    __slots__ = ()
    KIND = "Namespace"
    active = Field(lambda item: text(item.status, "phase") == "Active", "Whether objects can be created in it.")


class Node(View):
    """A Node."""

    __slots__ = ()
    KIND = "Node"
    ready = Field(lambda item: item.condition("Ready") is True, "Whether its condition Ready is true.")
    cordoned = Field(lambda item: item.spec.get("unschedulable") is True, "Whether it is cordoned: it gets no new pods.")
    roles = Field(
        lambda item: sorted(key.removeprefix(_ROLE) for key in item.labels if key.startswith(_ROLE)),
        "`control-plane`, `worker` ….",
    )
    version = Field(lambda item: text(part(item.status, "nodeInfo"), "kubeletVersion"), "Version of its kubelet.")
    addresses = Field(
        lambda item: [(text(each, "type"), text(each, "address")) for each in parts(item.status, "addresses")],
        "Type and address of each.",
    )

    @property
    def taints(self) -> list[str]:
        """The node's taints, each as `key=value:Effect`."""
        words = [(text(each, "key"), text(each, "value"), text(each, "effect")) for each in parts(self.spec, "taints")]
        return [f"{key}={value}:{effect}" if value else f"{key}:{effect}" for key, value, effect in words]

    def allocatable(self, resource: str) -> Decimal:
        """Return the amount of a resource that the node's pods can use, in cores, bytes or items."""
        return parse_quantity(part(self.status, "allocatable").get(resource))


class PersistentVolume(View):
    """A PersistentVolume."""

    __slots__ = ()
    KIND = "PersistentVolume"
    phase = Field(lambda item: text(item.status, "phase"), "Available, Bound, Released, Failed.")
    size = Field(lambda item: parse_quantity(part(item.spec, "capacity").get("storage")), "Its capacity in bytes.")

    @property
    def claim(self) -> str:
        """`namespace/name` of the claim that it is bound to, if any."""
        found = part(self.spec, "claimRef")
        return f"{text(found, 'namespace')}/{text(found, 'name')}" if found else ""

    storage_class = Field(lambda item: text(item.spec, "storageClassName"), "Its storage class.")


class PersistentVolumeClaim(View):
    """A PersistentVolumeClaim."""

    __slots__ = ()
    KIND = "PersistentVolumeClaim"
    phase = Field(lambda item: text(item.status, "phase"), "Pending, Bound, Lost.")
    volume = Field(lambda item: text(item.spec, "volumeName"), "The volume that it is bound to, if any.")
    wanted = Field(lambda item: parse_quantity(part(part(item.spec, "resources"), "requests").get("storage")), "Requested bytes.")
    storage_class = Field(
        lambda item: text(item.spec, "storageClassName"), "Its storage class; empty for the default one, or none."
    )


VIEWS: dict[tuple[str, str], type[View]] = {
    (view.API, view.KIND): view
    for view in (
        Pod, Deployment, StatefulSet, ReplicaSet, DaemonSet, Job, CronJob, Service, ConfigMap, Secret, Namespace, Node,
        PersistentVolume, PersistentVolumeClaim,
    )
}  # fmt: skip


def view(item: Map) -> View:
    """Wrap an object in the view for its kind, or in the plain `View` if the kind has no view."""
    return VIEWS.get((text(item, "apiVersion"), text(item, "kind")), View)(item)
