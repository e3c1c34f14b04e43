"""Describes nodes."""

from __future__ import annotations

from datetime import datetime
from decimal import Decimal

from sloth.kube.describing.description_blocks import Text
from sloth.kube.describing.related_objects import RelatedObjects
from sloth.kube.wire import Object
from sloth.kube.workloads.pod_resources import sum_resource
from sloth.kube.workloads.quantity import format_mebibytes, format_millicores, format_percent, parse_quantity
from sloth.kube.workloads.times import format_age
from sloth.kube.workloads.typed_view_base import Map

ROLE = "node-role.kubernetes.io/"


def describe_node(item: Object, around: RelatedObjects, out: Text, now: datetime) -> None:
    """Add the node's properties, its capacity, and the resources that its pods request."""
    spec, status = item.get("spec") or {}, item.get("status") or {}
    info = status.get("nodeInfo") or {}
    labels = item["metadata"].get("labels") or {}
    out.fields(
        [
            ("Roles", [key.removeprefix(ROLE) for key in labels if key.startswith(ROLE)]),
            ("Cordoned", bool(spec.get("unschedulable"))),
            (
                "Taints",
                [
                    f"{each.get('key')}{'=' + each['value'] if each.get('value') else ''}:{each.get('effect')}"
                    for each in spec.get("taints") or ()
                ],
            ),
            ("Addresses", [f"{each.get('type')} {each.get('address')}" for each in status.get("addresses") or ()]),
            ("Pod network", spec.get("podCIDRs") or spec.get("podCIDR")),
            ("System", [info[key] for key in ("osImage", "kernelVersion", "architecture") if info.get(key)]),
            ("Runtime", info.get("containerRuntimeVersion")),
            ("Kubelet", info.get("kubeletVersion")),
        ]
    )
    has, room = status.get("capacity") or {}, status.get("allocatable") or {}
    pods, known = around.of("pods"), "pods" not in around.unread
    rows = [
        [key, has[key], room.get(key), *(_sum_requests_and_limits(pods, key, room) if known else ("", ""))] for key in sorted(has)
    ]
    out.table("Capacity", [["RESOURCE", "HAS", "FOR PODS", "REQUESTS", "LIMITS"], *rows])
    _add_pod_resource_table(out, pods, room, now)
    out.rest("Machine", info, "osImage", "kernelVersion", "architecture", "containerRuntimeVersion", "kubeletVersion")
    for lease in around.of("leases"):
        out.tree("Lease", lease.get("spec"))
    out.rest("Other settings", spec, "unschedulable", "taints", "podCIDR", "podCIDRs")
    # As in kubectl, the long list of cached images is left out.
    out.rest("Other status", status, "nodeInfo", "addresses", "capacity", "allocatable", "conditions", "images")


def _sum_requests_and_limits(pods: list[Object], resource: str, room: Map) -> list[str]:
    """Return what the pods request of a resource, and their limits."""
    if resource == "pods":
        return [str(len(pods)), ""]
    cells = []
    for side in ("requests", "limits"):
        total = sum((sum_resource(pod["spec"], side, resource) for pod in pods), Decimal(0))
        amount = format_millicores(total) if resource == "cpu" else f"{total:f}"
        if resource.startswith(("memory", "ephemeral-storage", "hugepages-")):
            amount = format_mebibytes(total)
        available = parse_quantity(room.get(resource))
        cells.append(f"{amount} ({format_percent(total, available)})" if available else amount)
    return cells


def _add_pod_resource_table(out: Text, pods: list[Object], room: Map, now: datetime) -> None:
    rows: list[list[object]] = [["NAMESPACE", "POD", "CPU REQUEST", "CPU LIMIT", "MEMORY REQUEST", "MEMORY LIMIT", "AGE"]]
    cores, size = parse_quantity(room.get("cpu")), parse_quantity(room.get("memory"))
    sums = [Decimal(0)] * 4
    for each in pods:
        found = [sum_resource(each["spec"], part, name) for name in ("cpu", "memory") for part in ("requests", "limits")]
        sums = [one + two for one, two in zip(sums, found, strict=True)]
        meta = each["metadata"]
        rows.append(
            [
                meta["namespace"],
                meta["name"],
                *_format_resource_cells(found, cores, size),
                format_age(meta.get("creationTimestamp"), now),
            ]
        )
    if pods:
        rows.append(["", f"{len(pods)} pods", *_format_resource_cells(sums, cores, size), ""])
    out.table("Pods", rows)


def _format_resource_cells(found: list[Decimal], cores: Decimal, size: Decimal) -> list[str]:
    cpu = [f"{format_millicores(each)} ({format_percent(each, cores)})" for each in found[:2]]
    return cpu + [f"{format_mebibytes(each)} ({format_percent(each, size)})" for each in found[2:]]
