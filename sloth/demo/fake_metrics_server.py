"""Simulates the metrics.k8s.io API of metrics-server (kubernetes/metrics, pkg/apis/metrics/v1beta1).

Usage is a sum of sine waves.
"""

from __future__ import annotations

import math
import zlib
from datetime import UTC, datetime
from typing import Any

from sloth.kube.resource import Resource

Object = dict[str, Any]
RESOURCES = [
    Resource("metrics.k8s.io", "v1beta1", "nodes", "NodeMetrics", False, verbs=("get", "list")),
    Resource("metrics.k8s.io", "v1beta1", "pods", "PodMetrics", True, verbs=("get", "list")),
]


def estimate_usage(name: str, now: float) -> tuple[float, float]:
    """Return the simulated millicores and MiB that the container or node `name` uses at the time `now`."""
    seed = zlib.crc32(name.encode())
    swing = sum(share * math.sin(now / period + seed % 97) for period, share in ((7, 0.12), (53, 0.2), (600, 0.25)))
    return (40 + seed % 160) * (1 + swing), (90 + seed % 330) * (1 + swing / 8)


def measure_pods(pods: list[Object], now: float) -> list[Object]:
    """Return the PodMetrics of the running pods."""
    return [
        {
            **_build_metrics_object("PodMetrics", pod, now),
            "containers": [{"name": name, "usage": _format_usage(*usage)} for name, usage in running.items()],
        }
        for pod in pods
        if (running := _measure_containers(pod, now))
    ]


def measure_nodes(nodes: list[Object], pods: list[Object], now: float) -> list[Object]:
    """Return the NodeMetrics of each node: the usage of the node's pods plus the usage of its system."""
    found = []
    for node in nodes:
        name = node["metadata"]["name"]
        used = [each for pod in pods if pod["spec"].get("nodeName") == name for each in _measure_containers(pod, now).values()]
        cpu, memory = map(sum, zip(estimate_usage(name, now), (60, 900), *used, strict=True))
        found.append({**_build_metrics_object("NodeMetrics", node, now), "usage": _format_usage(cpu, memory)})
    return found


def _measure_containers(pod: Object, now: float) -> dict[str, tuple[float, float]]:
    running = [each["name"] for each in pod["status"].get("containerStatuses", ()) if "running" in each["state"]]
    return {name: estimate_usage(pod["metadata"]["name"] + name, now) for name in running}


def _format_usage(cpu: float, memory: float) -> dict[str, str]:
    return {"cpu": f"{cpu * 1e6:.0f}n", "memory": f"{memory * 1024:.0f}Ki"}


def _build_metrics_object(kind: str, item: Object, now: float) -> Object:
    stamp = datetime.fromtimestamp(now, UTC).strftime("%Y-%m-%dT%H:%M:%SZ")
    meta = {key: value for key, value in item["metadata"].items() if key in ("name", "namespace", "labels")}
    meta["creationTimestamp"] = stamp
    return {"apiVersion": "metrics.k8s.io/v1beta1", "kind": kind, "metadata": meta, "timestamp": stamp, "window": "15s"}
