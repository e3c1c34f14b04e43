"""Defines the columns of the common kinds, as in `kubectl get`. Times stay timestamps, so that the page can update the ages."""

from __future__ import annotations

from collections.abc import Callable
from typing import Literal, NamedTuple

from sloth.kube.workloads.events import last_seen
from sloth.kube.workloads.times import when
from sloth.kube.workloads.verdict import list_sidecars
from sloth.kube.workloads.view import Map, number, part, parts, text
from sloth.kube.workloads.views import CronJob, Node, PersistentVolume, Service

Cell = str | int | float | None
Form = Literal["text", "number", "time", "state"]
_MODES = {"ReadWriteOnce": "RWO", "ReadOnlyMany": "ROX", "ReadWriteMany": "RWX", "ReadWriteOncePod": "RWOP"}


class Field(NamedTuple):
    """A column, and how its cell is read from an object."""

    title: str
    read: Callable[[Map], Cell]
    form: Form = "text"


def read_time(value: object) -> int | None:
    """Convert a timestamp to Unix seconds, or return None if the value is not a timestamp."""
    found = when(value)
    return int(found.timestamp()) if found else None


def _text(title: str, section: str, name: str) -> Field:
    return Field(title, lambda item: text(part(item, section), name))


def _count(title: str, name: str, section: str = "status") -> Field:
    return Field(title, lambda item: number(part(item, section), name), "number")


def _list_lasting(pod: Map) -> list[Map]:
    """The statuses of containers and sidecars."""
    status, sidecars = part(pod, "status"), list_sidecars(pod)
    return [
        *parts(status, "containerStatuses"),
        *(each for each in parts(status, "initContainerStatuses") if each["name"] in sidecars),
    ]


def _count_ready(pod: Map) -> str:
    wanted = len(parts(part(pod, "spec"), "containers")) + len(list_sidecars(pod))
    return f"{sum(bool(each.get('ready')) for each in _list_lasting(pod))}/{wanted}"


def count_restarts(pod: Map) -> int:
    status = part(pod, "status")
    initializing = parts(status, "initContainerStatuses") if status.get("phase") == "Pending" else []
    return sum(number(each, "restartCount") for each in initializing or _list_lasting(pod))


def _list_images(item: Map) -> str:
    return ", ".join(text(each, "image") for each in parts(part(part(part(item, "spec"), "template"), "spec"), "containers"))


def _list_addresses(service: Map) -> str:
    spec = part(service, "spec")
    return ", ".join([*Service(service).addresses, *(spec.get("externalIPs") or ())]) or text(spec, "externalName")


def _list_ports(service: Map) -> str:
    return ", ".join(
        f"{each.get('port')}{f':{node}' if (node := each.get('nodePort')) else ''}/{each.get('protocol', 'TCP')}"
        for each in parts(part(service, "spec"), "ports")
    )


def _name_subject(event: Map) -> str:
    """Return the event's object as `kind/name`, which the page turns into a link.

    Custom kinds include their group, because several are called Node, Service or Cluster.
    """
    about = part(event, "involvedObject")
    group = text(about, "apiVersion").rpartition("/")[0]
    return f"{text(about, 'kind').lower()}{f'.{group}' if '.' in group else ''}/{text(about, 'name')}"


def _list_modes(item: Map) -> str:
    return ", ".join(_MODES.get(each, each) for each in part(item, "spec").get("accessModes") or ())


def _list_hosts(ingress: Map) -> str:
    return ", ".join(dict.fromkeys(text(rule, "host") or "*" for rule in parts(part(ingress, "spec"), "rules"))) or "*"


def _list_balancers(ingress: Map) -> str:
    balancers = parts(part(part(ingress, "status"), "loadBalancer"), "ingress")
    return ", ".join(text(each, "ip") or text(each, "hostname") for each in balancers)


def _list_endpoints(item: Map) -> str:
    return ", ".join(text(address, "ip") for subset in parts(item, "subsets") for address in parts(subset, "addresses"))


def _list_slice(item: Map) -> str:
    return ", ".join(address for endpoint in parts(item, "endpoints") for address in endpoint.get("addresses") or ())


def _list_port_numbers(*holders: Map) -> str:
    return ", ".join(dict.fromkeys(str(port.get("port") or "*") for holder in holders for port in parts(holder, "ports")))


def _ratio(title: str, done: str, wanted: str) -> Field:
    return Field(title, lambda item: f"{number(part(item, 'status'), done)}/{number(part(item, 'spec'), wanted, 1)}")


_READY, _IMAGES = _ratio("Ready", "readyReplicas", "replicas"), Field("Images", _list_images)
_STORAGE = (Field("Access modes", _list_modes), _text("Storage class", "spec", "storageClassName"))

# fmt: off
FIELDS: dict[str, tuple[Field, ...]] = {
    "pods": (
        Field("Ready", _count_ready), Field("Restarts", count_restarts, "number"),
        _text("Node", "spec", "nodeName"), _text("IP", "status", "podIP"),
    ),
    "deployments.apps": (_READY, _count("Up to date", "updatedReplicas"), _count("Available", "availableReplicas"), _IMAGES),
    "statefulsets.apps": (_READY, _count("Up to date", "updatedReplicas"), _IMAGES),
    "replicasets.apps": (
        _count("Desired", "replicas", "spec"), _count("Current", "replicas"), _count("Ready", "readyReplicas"), _IMAGES,
    ),
    "daemonsets.apps": (
        _count("Desired", "desiredNumberScheduled"), _count("Current", "currentNumberScheduled"), _count("Ready", "numberReady"),
        _count("Up to date", "updatedNumberScheduled"), _count("Available", "numberAvailable"), _IMAGES,
    ),
    "jobs.batch": (
        _ratio("Completions", "succeeded", "completions"), _count("Failed", "failed"),
        Field("Completed", lambda item: read_time(part(item, "status").get("completionTime")), "time"), _IMAGES,
    ),
    "cronjobs.batch": (
        _text("Schedule", "spec", "schedule"), _text("Time zone", "spec", "timeZone"),
        Field("Suspend", lambda item: str(CronJob(item).suspended)), Field("Active", lambda item: CronJob(item).active, "number"),
        Field("Last schedule", lambda item: read_time(part(item, "status").get("lastScheduleTime")), "time"),
    ),
    "services": (
        _text("Type", "spec", "type"), _text("Cluster IP", "spec", "clusterIP"), Field("External IP", _list_addresses),
        Field("Ports", _list_ports),
    ),
    # The server's own cells of these three end in "+ 1 more...", which no filter can search.
    "ingresses.networking.k8s.io": (
        _text("Class", "spec", "ingressClassName"), Field("Hosts", _list_hosts), Field("Address", _list_balancers),
        Field("Ports", lambda item: "80, 443" if part(item, "spec").get("tls") else "80"),
    ),
    "endpoints": (Field("Endpoints", _list_endpoints), Field("Ports", lambda item: _list_port_numbers(*parts(item, "subsets")))),
    "endpointslices.discovery.k8s.io": (
        Field("Address type", lambda item: text(item, "addressType")), Field("Ports", _list_port_numbers),
        Field("Endpoints", _list_slice),
    ),
    "events": (
        Field("Object", _name_subject), Field("Last seen", lambda item: read_time(last_seen(dict(item))), "time"),
        Field("Reason", lambda item: text(item, "reason")),
        Field("Count", lambda item: number(part(item, "series"), "count") or number(item, "count") or 1, "number"),
        Field("Message", lambda item: text(item, "message")),
    ),
    "nodes": (
        Field("Roles", lambda item: ", ".join(Node(item).roles)), Field("Version", lambda item: Node(item).version),
        Field("Internal IP", lambda item: dict(Node(item).addresses[::-1]).get("InternalIP", "")),
    ),
    "namespaces": (),
    "persistentvolumeclaims": (
        _text("Volume", "spec", "volumeName"),
        Field("Capacity", lambda item: text(part(part(item, "status"), "capacity"), "storage")), *_STORAGE,
    ),
    "persistentvolumes": (
        Field("Capacity", lambda item: text(part(part(item, "spec"), "capacity"), "storage")), *_STORAGE,
        _text("Reclaim policy", "spec", "persistentVolumeReclaimPolicy"),
        Field("Claim", lambda item: PersistentVolume(item).claim),
    ),
}
# fmt: on
