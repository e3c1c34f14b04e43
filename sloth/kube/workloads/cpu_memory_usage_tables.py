"""Computes the CPU and memory usage of nodes and pods, and formats the usage as tables.

The data comes from the metrics API (metrics.k8s.io/v1beta1; kubernetes.io, "Resource metrics pipeline").
"""

from __future__ import annotations

from collections.abc import Callable, Sequence
from dataclasses import dataclass
from decimal import Decimal
from typing import Literal

from sloth.kube.wire import Object
from sloth.kube.workloads.quantity import format_mebibytes, format_millicores, format_percent, parse_quantity

Sort = Literal["name", "cpu", "memory"]


@dataclass(frozen=True, slots=True)
class Usage:
    """The CPU and memory usage of a node, pod or container. A node's `cores` and `bytes` are its capacity for pods."""

    name: str
    cpu: Decimal
    memory: Decimal
    namespace: str = ""
    container: str = ""
    cores: Decimal = Decimal(0)
    bytes: Decimal = Decimal(0)
    measured: bool = True


def node_usage(measured: Sequence[Object], nodes: Sequence[Object], *, capacity: bool = False) -> list[Usage]:
    """Return the usage of each node from NodeMetrics (`measured`), with its capacity from the Node objects."""
    field = "capacity" if capacity else "allocatable"
    has = {item["metadata"]["name"]: (item.get("status") or {}).get(field) or {} for item in nodes}
    found = []
    for item in measured:
        name = item["metadata"]["name"]
        room = has.pop(name, {})
        cpu, memory = _parse_cpu_and_memory(item.get("usage"))
        found.append(Usage(name, cpu, memory, cores=parse_quantity(room.get("cpu")), bytes=parse_quantity(room.get("memory"))))
    return [*found, *(Usage(name, Decimal(0), Decimal(0), measured=False) for name in has)]


def pod_usage(measured: Sequence[Object], *, containers: bool) -> list[Usage]:
    """Return the usage of each pod, or of each container, from PodMetrics (`measured`)."""
    found = []
    for item in measured:
        meta = item["metadata"]
        parts = [(str(each.get("name", "")), *_parse_cpu_and_memory(each.get("usage"))) for each in item.get("containers") or ()]
        if containers:
            found += [Usage(meta["name"], cpu, memory, meta["namespace"], name) for name, cpu, memory in parts]
        else:
            cpu, memory = sum((cpu for _, cpu, _ in parts), Decimal(0)), sum((memory for *_, memory in parts), Decimal(0))
            found.append(Usage(meta["name"], cpu, memory, meta["namespace"]))
    return found


def _parse_cpu_and_memory(usage: Object | None) -> tuple[Decimal, Decimal]:
    return parse_quantity((usage or {}).get("cpu")), parse_quantity((usage or {}).get("memory"))


def sort_usage(found: Sequence[Usage], by: Sort) -> list[Usage]:
    """Sort by name, or by CPU or memory with the highest usage first."""
    keys: dict[str, Callable[[Usage], tuple[Decimal | str, ...]]] = {
        "cpu": lambda each: (-each.cpu, each.namespace, each.name),
        "memory": lambda each: (-each.memory, each.namespace, each.name),
        "name": lambda each: (each.namespace, each.name, each.container),
    }
    return sorted(found, key=keys[by])


def node_rows(found: Sequence[Usage]) -> list[list[str]]:
    """Return the table of node usage: NAME, CPU, CPU%, MEMORY, MEMORY%."""
    rows = [["NAME", "CPU", "CPU%", "MEMORY", "MEMORY%"]]
    rows += [
        [
            each.name,
            format_millicores(each.cpu),
            format_percent(each.cpu, each.cores),
            format_mebibytes(each.memory),
            format_percent(each.memory, each.bytes),
        ]
        if each.measured
        else [each.name, *["<unknown>"] * 4]
        for each in found
    ]
    return rows


def pod_rows(found: Sequence[Usage], *, namespaces: bool, containers: bool, total: bool) -> list[list[str]]:
    """Return the table of pod usage: POD, CPU, MEMORY, and optionally namespace and container. `total` adds a sum row."""
    head = [*(["NAMESPACE"] if namespaces else []), "POD", *(["CONTAINER"] if containers else []), "CPU", "MEMORY"]
    rows = [head]
    for each in found:
        words = [*([each.namespace] if namespaces else []), each.name, *([each.container] if containers else [])]
        rows.append([*words, format_millicores(each.cpu), format_mebibytes(each.memory)])
    if total:
        cpu, memory = sum((each.cpu for each in found), Decimal(0)), sum((each.memory for each in found), Decimal(0))
        rows.append(["total", *[""] * (len(head) - 3), format_millicores(cpu), format_mebibytes(memory)])
    return rows
