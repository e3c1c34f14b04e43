"""Draws live graphs from the samples that the server takes while somebody views the page."""

from __future__ import annotations

import time
from collections.abc import Collection, Sequence

from sloth.kube import AsyncClient
from sloth.kube.wire import Object
from sloth.kube.workloads.find_pod_workload import Key
from sloth.kube.workloads.typed_view_base import part
from sloth.model.text_formatting import format_short_list
from sloth.web.graphs import chart_lines
from sloth.web.graphs.model import Graphs
from sloth.web.overview.data_sources import Sources
from sloth.web.overview.usage_history import STEP, History, Reading, Sample
from sloth.web.tables.pod_usage import PodUsage, read_pod_usage

_GAP_SECONDS = 450  # seconds without a sample: nobody looked, and the nodes took none
_SOURCES = {
    "machines": ["Read from the machines over SSH, because metrics-server is missing or does not respond."],
    "requests": ["What pods request, not what they use: metrics-server is missing, or you may not ask it."],
}


def draw_live_nodes(history: History, nodes: Collection[str], busiest: int = 0) -> Graphs:
    """Draw the live samples of `nodes`. The empty node name stands for a sum of pods."""
    rows: dict[float, Sample | None] = {}
    for sample in history.samples:
        if rows and sample.at - next(reversed(rows)) > _GAP_SECONDS:
            rows[sample.at - 1] = None
        rows[sample.at] = sample
    readings = {node: [sample.read(node) if sample else None for sample in rows.values()] for node in sorted(nodes)}
    if not any(map(any, readings.values())):
        return Graphs(span="live", notes=["There are no live samples."])
    cpu, memory, cores, size = (
        {node: [each[column] if each else None for each in row] for node, row in readings.items()} for column in range(4)
    )
    charts = chart_lines.draw_node_charts({"cpu": (cpu, cores), "memory": (memory, size)}, 0 if "" in nodes else busiest)
    if history.source == "requests":
        for chart in charts:
            chart.title += " requested"
            if chart.unit != "percent":
                chart.lines[0].name = "Requested"
    gaps = [] if "" in nodes else chart_lines.find_gaps(list(rows), cpu, {})
    notes = [*_SOURCES.get(history.source, []), "The lines grow while this page is open."]
    return Graphs(span="live", times=list(rows), charts=charts, gaps=gaps, notes=notes)


async def draw_live_pods(sources: Sources, client: AsyncClient, key: Key, pods: Sequence[Object]) -> Graphs:
    """Sample the pods' usage from metrics-server as the caller, and draw all samples so far. Raises SlothError."""
    cached = sources.caches.answers[*sources.key, "pod usage", key.namespace]
    usage: PodUsage = (await cached.get(lambda: read_pod_usage(client, [key.namespace]), age=STEP, patience=None)).unwrap()
    if usage.missing:
        return Graphs(span="live", notes=[f"There are no live samples: {usage.missing}."])
    running = [pod["metadata"]["name"] for pod in pods if part(pod, "status").get("phase") == "Running"]
    measured = {name: used for name in running if (used := usage.pods.get(f"{key.namespace}/{name}"))}
    history = sources.caches.histories[*sources.key, key]
    if not history.samples or time.time() - history.samples[-1].at >= STEP:
        cpu, memory = (sum(used[column] for used in measured.values()) for column in (0, 1))
        history.add("metrics", time.time(), {"": Reading(cpu, memory, 0, 0)} if measured else {})
    graphs = draw_live_nodes(history, [""])
    if unmeasured := [name for name in running if name not in measured]:
        graphs.notes.append(f"metrics-server has no figures for {format_short_list(unmeasured, 'pods')}.")
    return graphs
