"""CPU and memory over time, from the best source that the cluster has and the caller may read."""

from __future__ import annotations

import time
from collections.abc import Mapping, Sequence
from dataclasses import replace
from typing import Any
from urllib.parse import quote

from pydantic import BaseModel, Field

from sloth.assistant.insights.cluster_data import UsageHistory, read_history_over_ssh
from sloth.errors import ConnectError
from sloth.fleet.list_permitted_objects import API_TIMEOUT
from sloth.kube import EVERYWHERE, ApiError
from sloth.kube.wire import Object, Request
from sloth.kube.workloads.quantity import parse_quantity
from sloth.kube.workloads.typed_view_base import part, parts
from sloth.web.overview.cache import CachedResult
from sloth.web.overview.data_sources import PAGE_WAIT_SECONDS, Sources
from sloth.web.overview.find_problems_in_kube_data import read_allocatable
from sloth.web.overview.list_visible_objects import Inventory
from sloth.web.overview.usage_history import SPAN, STEP, History, Reading, Source

_METRICS = "/apis/metrics.k8s.io/v1beta1"


class Series(BaseModel):
    """The cores and bytes in use at each time. The totals are the current capacity, or 0 if unknown."""

    name: str
    cpu: list[float | None]
    memory: list[float | None]
    cpu_total: float
    memory_total: float


class Usage(BaseModel):
    """The usage in the last half hour, from the samples of your requests and the history on the nodes."""

    source: Source = Field(description="`metrics`: metrics.k8s.io. `machines`: over SSH. `requests`: what pods request.")
    times: list[float] = Field(description="Unix seconds.")
    total: Series
    nodes: list[Series] = Field(description="The busiest first.")
    age: float | None = Field(default=None, description="Seconds since the last sample.")
    sampled_nodes: int = Field(default=0, description="How many nodes the last total includes; 0 for a sum of pods.")


async def sample_usage(sources: Sources, namespace: str) -> History:
    """Return the usage history, after adding a sample if a sample is due. Raises SlothError or ManyErrors."""
    history = sources.caches.histories[*sources.key, namespace]

    async def load() -> History:
        answer = await sources.read_inventory(namespace, patience=None)
        found = answer.value
        if sources.server.demo and not history.samples and found and found.namespace == EVERYWHERE:
            await _add_demo_history(sources, found, history)
        if found and (readings := await _read_metrics(sources, found)):
            history.add("metrics", time.time(), readings)
        elif (not found or found.namespace == EVERYWHERE) and (probed := await _read_probed_usage(sources)):
            history.add("machines", *probed)
        else:
            history.add("requests", time.time(), _read_pod_requests(answer.unwrap()))
        if history.source != "requests" and "" not in history.samples[-1].names:
            await _add_node_history(sources, history)
        return history

    answer = await sources.caches.answers[*sources.key, "usage", namespace].get(load, age=STEP, patience=PAGE_WAIT_SECONDS)
    return answer.unwrap() if answer.error else history


def describe_usage(history: History, most_nodes: int) -> Usage:
    """Return the total usage, and the usage of the `most_nodes` busiest nodes."""
    samples = list(history.samples)
    latest = {name: each for name in samples[-1].names if name and (each := samples[-1].read(name))} if samples else {}
    busiest = sorted(latest, key=lambda name: -_compute_load_ratio(latest[name]))[:most_nodes]
    return Usage(
        source=history.source,
        times=[round(each.at, 1) for each in samples],
        total=_build_series("", [each.sum_readings() for each in samples]),
        nodes=[_build_series(name, [each.read(name) for each in samples]) for name in busiest],
        age=round(time.time() - samples[-1].at, 1) if samples else None,
        sampled_nodes=len(latest),
    )


def _compute_load_ratio(reading: Reading) -> float:
    return max(reading.cpu / (reading.cpu_total or 1), reading.memory / (reading.memory_total or 1 << 30))


def _build_series(name: str, readings: list[Reading | None]) -> Series:
    last = readings[-1] if readings else None
    return Series(
        name=name,
        cpu=[round(each.cpu, 3) if each else None for each in readings],
        memory=[round(each.memory) if each else None for each in readings],
        cpu_total=last.cpu_total if last else 0,
        memory_total=last.memory_total if last else 0,
    )


async def _read_metrics(sources: Sources, found: Inventory) -> dict[str, Reading]:
    """Read the usage from metrics-server.

    The result is empty if metrics-server does not respond or has not measured yet, or if the caller lacks permission.
    """
    whole = found.namespace == EVERYWHERE
    path = f"{_METRICS}/nodes" if whole else f"{_METRICS}/namespaces/{quote(found.namespace, safe='')}/pods"
    async with sources.server.clusters.open(sources.cluster.name, sources.caller.actor) as client:
        try:
            items = parts(await client.with_timeout(API_TIMEOUT).ask(Request("GET", path)), "items")
        except (ApiError, ConnectError):
            return {}
    if whole:
        return _read_node_usage(items, found)
    containers = [dict(each) for pod in items for each in parts(pod, "containers")]
    return {"": Reading(*_sum_usage(containers), 0, 0)} if items else {}


async def _add_demo_history(sources: Sources, found: Inventory, history: History) -> None:
    async with sources.server.clusters.open(sources.cluster.name, sources.caller.actor) as client:
        for sample in parts(await client.ask(Request("GET", "/demo/past-metrics")), "items"):
            history.add("metrics", sample["at"], _read_node_usage(parts(sample, "items"), found))


async def _add_node_history(sources: Sources, history: History) -> None:
    if sources.cluster.source == "record" and await sources.may_probe():
        options = replace(sources.server.clusters.options, cluster=sources.cluster.name_in_source)
        cached: CachedResult[UsageHistory] = sources.caches.answers[sources.cluster.name, "recent history"]
        answer = await cached.get(lambda: read_history_over_ssh(options, int(SPAN)), age=SPAN / 2, patience=PAGE_WAIT_SECONDS / 2)
        if answer.value:
            history.fill(answer.value.history.nodes)


def _read_node_usage(metrics: Sequence[Mapping[str, Any]], found: Inventory) -> dict[str, Reading]:
    room = _read_node_capacity(found)
    used = {each["metadata"]["name"]: _sum_usage([dict(each)]) for each in metrics}
    return {name: Reading(*each, *room.get(name, (0, 0))) for name, each in used.items()}


def _sum_usage(items: list[Object]) -> tuple[float, float]:
    cpu, memory = (float(sum(parse_quantity(part(each, "usage").get(name)) for each in items)) for name in ("cpu", "memory"))
    return cpu, memory


def _read_node_capacity(found: Inventory) -> dict[str, tuple[float, float]]:
    nodes = found.objects["nodes"]
    return {each["metadata"]["name"]: (read_allocatable(each, "cpu"), read_allocatable(each, "memory")) for each in nodes}


async def _read_probed_usage(sources: Sources) -> tuple[float, dict[str, Reading]] | None:
    answer = await sources.peek_probe()
    if not answer or not answer.value:
        return None
    readings = {
        each.name: Reading(each.cpu_used, each.memory_used, each.cpu or 0, each.memory or 0)
        for each in answer.value.nodes
        if each.cpu_used is not None and each.memory_used is not None
    }
    return (answer.value.at, readings) if readings else None


def _read_pod_requests(found: Inventory) -> dict[str, Reading]:
    room = _read_node_capacity(found) if found.namespace == EVERYWHERE else {}
    if room:
        return {name: Reading(found.requests[name]["cpu"], found.requests[name]["memory"], *each) for name, each in room.items()}
    cpu, memory = (sum(each[name] for each in found.requests.values()) for name in ("cpu", "memory"))
    return {"": Reading(cpu, memory, 0, 0)}
