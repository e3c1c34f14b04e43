"""Defines the columns of the common kinds, as in `kubectl get`. Times stay timestamps, so that the page can update the ages."""

from __future__ import annotations

from collections.abc import Callable
from typing import Literal, NamedTuple

from sloth.kube.workloads.filter_and_format_events import get_last_seen_time
from sloth.kube.workloads.object_health import list_sidecars
from sloth.kube.workloads.times import when
from sloth.kube.workloads.typed_view_base import Map, number, part, parts, text
from sloth.kube.workloads.views import CronJob, Node, PersistentVolume, Service

Cell = str | int | float | None
Form = Literal["text", "number", "time", "state"]
_MODES = {"ReadWriteOnce": "RWO", "ReadOnlyMany": "ROX", "ReadWriteMany": "RWX", "ReadWriteOncePod": "RWOP"}


class Field(NamedTuple):
    """A column, and how its cell is read from an object."""

    title: str
    read: Callable[[Map], Cell]
    form: Form = "text"


def parse_unix_time(value: object) -> int | None:
    """Convert a timestamp to Unix seconds, or return None if the value is not a timestamp."""
    found = when(value)
    return int(found.timestamp()) if found else None


def _build_text_field(title: str, section: str, name: str) -> Field:
    return Field(title, lambda item: text(part(item, section), name))


def _build_count_field(title: str, name: str, section: str = "status") -> Field:
    return Field(title, lambda item: number(part(item, section), name), "number")


def _list_long_running_statuses(pod: Map) -> list[Map]:
    """The statuses of containers and sidecars."""
    status, sidecars = part(pod, "status"), list_sidecars(pod)
    return [
        *parts(status, "containerStatuses"),
        *(each for each in parts(status, "initContainerStatuses") if each["name"] in sidecars),
    ]


def _format_ready_count(pod: Map) -> str:
    wanted = len(parts(part(pod, "spec"), "containers")) + len(list_sidecars(pod))
    return f"{sum(bool(each.get('ready')) for each in _list_long_running_statuses(pod))}/{wanted}"


def count_restarts(pod: Map) -> int:
    status = part(pod, "status")
    initializing = parts(status, "initContainerStatuses") if status.get("phase") == "Pending" else []
    return sum(number(each, "restartCount") for each in initializing or _list_long_running_statuses(pod))


def _format_images(item: Map) -> str:
    return ", ".join(text(each, "image") for each in parts(part(part(part(item, "spec"), "template"), "spec"), "containers"))


def _format_external_ips(service: Map) -> str:
    spec = part(service, "spec")
    return ", ".join([*Service(service).addresses, *(spec.get("externalIPs") or ())]) or text(spec, "externalName")


def _format_service_ports(service: Map) -> str:
    return ", ".join(
        f"{each.get('port')}{f':{node}' if (node := each.get('nodePort')) else ''}/{each.get('protocol', 'TCP')}"
        for each in parts(part(service, "spec"), "ports")
    )


def _format_event_object(event: Map) -> str:
    """Return the event's object as `kind/name`, which the page turns into a link.

    Custom kinds include their group, because several are called Node, Service or Cluster.
    """
    about = part(event, "involvedObject")
    group = text(about, "apiVersion").rpartition("/")[0]
    return f"{text(about, 'kind').lower()}{f'.{group}' if '.' in group else ''}/{text(about, 'name')}"


def _format_access_modes(item: Map) -> str:
    return ", ".join(_MODES.get(each, each) for each in part(item, "spec").get("accessModes") or ())


def _format_ingress_hosts(ingress: Map) -> str:
    return ", ".join(dict.fromkeys(text(rule, "host") or "*" for rule in parts(part(ingress, "spec"), "rules"))) or "*"


def _format_ingress_addresses(ingress: Map) -> str:
    balancers = parts(part(part(ingress, "status"), "loadBalancer"), "ingress")
    return ", ".join(text(each, "ip") or text(each, "hostname") for each in balancers)


def _format_endpoints(item: Map) -> str:
    return ", ".join(text(address, "ip") for subset in parts(item, "subsets") for address in parts(subset, "addresses"))


def _format_slice_addresses(item: Map) -> str:
    return ", ".join(address for endpoint in parts(item, "endpoints") for address in endpoint.get("addresses") or ())


def _format_port_numbers(*holders: Map) -> str:
    return ", ".join(dict.fromkeys(str(port.get("port") or "*") for holder in holders for port in parts(holder, "ports")))


def _build_ratio_field(title: str, done: str, wanted: str) -> Field:
    return Field(title, lambda item: f"{number(part(item, 'status'), done)}/{number(part(item, 'spec'), wanted, 1)}")


_READY, _IMAGES = _build_ratio_field("Ready", "readyReplicas", "replicas"), Field("Images", _format_images)
_STORAGE = (Field("Access modes", _format_access_modes), _build_text_field("Storage class", "spec", "storageClassName"))

# fmt: off
FIELDS: dict[str, tuple[Field, ...]] = {
    "pods": (
        Field("Ready", _format_ready_count), Field("Restarts", count_restarts, "number"),
        _build_text_field("Node", "spec", "nodeName"), _build_text_field("IP", "status", "podIP"),
    ),
    "deployments.apps": (
        _READY, _build_count_field("Up to date", "updatedReplicas"), _build_count_field("Available", "availableReplicas"),
        _IMAGES,
    ),
    "statefulsets.apps": (_READY, _build_count_field("Up to date", "updatedReplicas"), _IMAGES),
    "replicasets.apps": (
        _build_count_field("Desired", "replicas", "spec"), _build_count_field("Current", "replicas"),
        _build_count_field("Ready", "readyReplicas"), _IMAGES,
    ),
    "daemonsets.apps": (
        _build_count_field("Desired", "desiredNumberScheduled"), _build_count_field("Current", "currentNumberScheduled"),
        _build_count_field("Ready", "numberReady"), _build_count_field("Up to date", "updatedNumberScheduled"),
        _build_count_field("Available", "numberAvailable"), _IMAGES,
    ),
    "jobs.batch": (
        _build_ratio_field("Completions", "succeeded", "completions"), _build_count_field("Failed", "failed"),
        Field("Completed", lambda item: parse_unix_time(part(item, "status").get("completionTime")), "time"), _IMAGES,
    ),
    "cronjobs.batch": (
        _build_text_field("Schedule", "spec", "schedule"), _build_text_field("Time zone", "spec", "timeZone"),
        Field("Suspend", lambda item: str(CronJob(item).suspended)), Field("Active", lambda item: CronJob(item).active, "number"),
        Field("Last schedule", lambda item: parse_unix_time(part(item, "status").get("lastScheduleTime")), "time"),
    ),
    "services": (
        _build_text_field("Type", "spec", "type"), _build_text_field("Cluster IP", "spec", "clusterIP"),
        Field("External IP", _format_external_ips), Field("Ports", _format_service_ports),
    ),
    # The server's own cells of these three end in "+ 1 more...", which no filter can search.
    "ingresses.networking.k8s.io": (
        _build_text_field("Class", "spec", "ingressClassName"), Field("Hosts", _format_ingress_hosts),
        Field("Address", _format_ingress_addresses),
        Field("Ports", lambda item: "80, 443" if part(item, "spec").get("tls") else "80"),
    ),
    "endpoints": (
        Field("Endpoints", _format_endpoints), Field("Ports", lambda item: _format_port_numbers(*parts(item, "subsets"))),
    ),
    "endpointslices.discovery.k8s.io": (
        Field("Address type", lambda item: text(item, "addressType")), Field("Ports", _format_port_numbers),
        Field("Endpoints", _format_slice_addresses),
    ),
    "events": (
        Field("Object", _format_event_object),
        Field("Last seen", lambda item: parse_unix_time(get_last_seen_time(dict(item))), "time"),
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
        _build_text_field("Volume", "spec", "volumeName"),
        Field("Capacity", lambda item: text(part(part(item, "status"), "capacity"), "storage")), *_STORAGE,
    ),
    "persistentvolumes": (
        Field("Capacity", lambda item: text(part(part(item, "spec"), "capacity"), "storage")), *_STORAGE,
        _build_text_field("Reclaim policy", "spec", "persistentVolumeReclaimPolicy"),
        Field("Claim", lambda item: PersistentVolume(item).claim),
    ),
}
# fmt: on
