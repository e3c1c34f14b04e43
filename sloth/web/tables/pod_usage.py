"""Reads CPU and memory usage for the table of pods.

The metrics API cannot be watched, so the page requests the usage separately.
"""

from __future__ import annotations

import asyncio
from collections.abc import Sequence

from pydantic import BaseModel, Field

from sloth.kube import ApiError, AsyncClient, Resource
from sloth.kube.wire import Object
from sloth.kube.workloads.cpu_memory_usage_tables import pod_usage

NAMESPACES = r"^([-a-z0-9]{1,63}(,[-a-z0-9]{1,63}){0,7})?$"
"""The pattern of up to eight namespaces with commas between them."""
POD_METRICS = Resource("metrics.k8s.io", "v1beta1", "pods", "PodMetrics", True)
_REASONS = {403: "you may not list pods.metrics.k8s.io", 404: "metrics-server is not installed"}


class PodUsage(BaseModel):
    """The current resource usage of pods."""

    pods: dict[str, tuple[float, int]] = Field(description="Cores and bytes by `namespace/name`.")
    missing: str = Field(description="Why some or all pods are missing. Otherwise empty.")


async def read_pod_usage(client: AsyncClient, namespaces: Sequence[str]) -> PodUsage:
    """Read the current usage of the pods in these namespaces from metrics-server. Raises ConnectError."""
    measured: list[Object] = []
    missing = ""
    for namespace in namespaces:
        try:
            measured += await client.list(POD_METRICS, namespace)
        except ApiError as error:
            missing = _REASONS.get(error.status, "metrics-server does not respond")
    found = await asyncio.to_thread(pod_usage, measured, containers=False)
    return PodUsage(
        pods={f"{each.namespace}/{each.name}": (float(each.cpu), int(each.memory)) for each in found}, missing=missing
    )
