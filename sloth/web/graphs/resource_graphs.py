"""Builds the graphs of a cluster, object or application, as far as the caller may see them.

A graph shows the history, or else live samples and the reason why there is no history.
"""

from __future__ import annotations

import asyncio
from collections.abc import Sequence
from contextlib import suppress
from dataclasses import replace

from sloth.analytics.resample_usage_for_graphs import Restart, Samples
from sloth.analytics.rightsizing import is_named_after
from sloth.fleet.list_permitted_objects import list_if_permitted
from sloth.kube import EVERYWHERE, ApiError, AsyncClient
from sloth.kube.wire import Object
from sloth.kube.workloads.find_pod_workload import WORKLOADS, Key, build_object_key, find_workload
from sloth.kube.workloads.times import when
from sloth.kube.workloads.typed_view_base import part, text
from sloth.model.local_volume_types import parse_persistent_volume
from sloth.web.graphs import history_charts, site_request_charts
from sloth.web.graphs.chart_lines import RESOURCES, add_request_limit_lines, drop_gaps_before, sum_requests_and_limits
from sloth.web.graphs.live import draw_live_nodes, draw_live_pods
from sloth.web.graphs.mark_deploys_and_restarts import add_marks, mark_deploys, mark_restarts, mark_rollouts
from sloth.web.graphs.model import Graphs, Mark, NoHistory, Span
from sloth.web.graphs.sample_reader import RecordedSamples, read_samples
from sloth.web.objects.resolve_requested_object import Target
from sloth.web.overview.cpu_memory_usage import sample_usage
from sloth.web.overview.data_sources import Sources, is_outage


async def graph_cluster(sources: Sources, span: Span, namespace: str, busiest: int) -> Graphs:
    """Draw all nodes, or the pods of a namespace. Raises SlothError, ManyErrors."""
    answer = await sources.read_inventory(namespace, patience=None)
    # While the API server is down, the machines are shown to those who still see their health.
    is_down = answer.error and is_outage(answer.error) and namespace in ("", EVERYWHERE)
    found = None if is_down else answer.unwrap()
    listed = {node["metadata"]["name"] for node in found.objects["nodes"]} if found else set()
    restarts: list[Restart] = []
    try:
        if found and found.namespace != EVERYWHERE:
            graphs, restarts = await _graph_namespace(sources, span, found.namespace, set(found.requests))
        else:
            samples = await _read_machine_samples(sources, span, may_list=not found or "nodes" not in found.unread)
            graphs = await asyncio.to_thread(history_charts.draw_cluster, span, _mark_unmanaged_nodes(samples, listed), busiest)
            drop_gaps_before(graphs, min(map(_read_creation_time, found.objects["nodes"] if found else []), default=0))
            _add_local_nodes_note(graphs, samples)
            if not busiest:
                _add_node_removal_note(graphs, samples)
            restarts = list(samples.list_restarts()) if found and "pods" not in found.unread else []
    except NoHistory as reason:
        history = await sample_usage(sources, namespace)
        if history.source == "requests" and found and "pods" in found.unread:  # their sum would be drawn as zero
            return _add_no_history_note(
                Graphs(span="live", notes=["There are no live samples: you may not list the pods."]), span, reason
            )
        nodes = {name for sample in history.samples for name in sample.names}
        graphs = _add_no_history_note(draw_live_nodes(history, nodes if "" in nodes else nodes | listed, busiest), span, reason)
    if found and not busiest:
        add_request_limit_lines(graphs, {name: sum(node[name] for node in found.requests.values()) for name in RESOURCES}, {})
        add_marks(graphs, [*await mark_rollouts(sources, found.namespace), *mark_restarts(restarts)])
    return graphs


async def graph_object(sources: Sources, span: Span, target: Target) -> Graphs:
    """Draw a node, workload, pod or claim. Raises SlothError, ManyErrors."""
    item, kind = await target.read(), target.resource.full_name
    if kind == "nodes":
        return await _graph_node(sources, span, target.client, item)
    if kind == "pods" or kind in WORKLOADS.values():
        return await _graph_pods(sources, span, target.client, build_object_key(kind, item), item)
    if kind != "persistentvolumeclaims":
        return Graphs(span=span, notes=["This kind has no graphs."])
    try:
        return await _graph_claim(sources, "hour" if span == "live" else span, target.client, item)
    except NoHistory as reason:
        return Graphs(span=span, notes=[str(reason)])


async def graph_application(sources: Sources, span: Span, client: AsyncClient, site: Object) -> Graphs:
    """Draw the requests to an application, and the CPU and memory of its site. Raises SlothError, ManyErrors."""
    key = build_object_key("deployments.apps", site)
    no_traffic = await site_request_charts.explain_missing_traffic(client, key)
    graphs = await _graph_pods(
        sources, span, client, key, site, with_traffic=not no_traffic, deploys=await mark_deploys(client, key)
    )
    graphs.charts = [chart for chart in graphs.charts if chart.title != "Pods"]
    for line in (line for chart in graphs.charts for line in chart.lines if line.role == "request"):
        line.name = "Reserved now"  # on this page, requests are those of visitors
    if no_traffic or graphs.span == "live":
        graphs.notes.append(no_traffic or "Requests are drawn only from the history that nodes keep.")
    return graphs


async def _graph_namespace(sources: Sources, span: Span, namespace: str, nodes: set[str]) -> tuple[Graphs, list[Restart]]:
    since = 0.0
    async with sources.server.clusters.open(sources.cluster.name, sources.caller.actor) as client:
        await _require_list_permission(client, "pods", namespace)
        named = await client.may("list", "nodes")
        with suppress(ApiError):
            since = _read_creation_time(await client.get("namespaces", namespace))
    if not since:  # an earlier namespace of this name may have been somebody else's
        raise NoHistory(f"Namespace {namespace} is not found, or you may not get it.")
    samples = _mark_unmanaged_nodes(await read_samples(sources, span, "pods", namespace), nodes)
    graphs = await asyncio.to_thread(history_charts.draw_pods, span, samples, lambda _: True, since, named=named)
    _add_node_removal_note(graphs, samples, since)
    return graphs, [restart for restart in samples.list_restarts() if restart.at >= since + samples.selection.step]


async def _graph_node(sources: Sources, span: Span, client: AsyncClient, node: Object) -> Graphs:
    name = node["metadata"]["name"]
    unread: list[str] = []
    pods = [pod async for pod in list_if_permitted(client, "pods", EVERYWHERE, unread, f"spec.nodeName={name}")]
    restarts: list[Restart] = []
    try:
        samples = await _read_machine_samples(sources, span, may_list=await client.may("list", "nodes"))
        graphs = await asyncio.to_thread(history_charts.draw_node, span, samples, name)
        drop_gaps_before(graphs, _read_creation_time(node))
        _add_local_nodes_note(graphs, samples)
        restarts = [] if unread else [restart for restart in samples.list_restarts() if restart.node == name]
    except NoHistory as reason:
        graphs = _add_no_history_note(draw_live_nodes(await sample_usage(sources, ""), [name]), span, reason)
    add_request_limit_lines(graphs, sum_requests_and_limits(pods)[0], {})
    add_marks(graphs, mark_restarts(restarts, pods))
    return graphs


async def _graph_pods(
    sources: Sources,
    span: Span,
    client: AsyncClient,
    key: Key,
    item: Object,
    *,
    with_traffic: bool = False,
    deploys: Sequence[Mark] = (),
) -> Graphs:
    is_pod, since = key.kind == "pods", _read_creation_time(item)
    pods, others = ([item], set()) if is_pod else await _partition_pods(sources.follow(client), key)
    present = {pod["metadata"]["name"] for pod in pods}

    def owns(pod: str) -> bool:
        return pod in present or (not is_pod and pod not in others and is_named_after(pod, key))

    restarts: list[Restart] = []
    try:
        await _require_list_permission(client, "pods", key.namespace)
        samples = await read_samples(sources, span, "traffic" if with_traffic else "pods", key.namespace)
        samples = _mark_unmanaged_nodes(samples, {text(pod["spec"], "nodeName") for pod in pods})
        node = text(part(item, "spec"), "nodeName")
        named = bool(node) or await client.may("list", "nodes")
        graphs = await asyncio.to_thread(history_charts.draw_pods, span, samples, owns, since, node=node, named=named)
        if with_traffic:
            await asyncio.to_thread(site_request_charts.add_traffic_charts, graphs, samples, key, since, named=named)
        if not is_pod:
            _add_node_removal_note(graphs, samples, since)
        restarts = [restart for restart in samples.list_restarts() if restart.at >= since and owns(restart.pod)]
    except NoHistory as reason:
        graphs = _add_no_history_note(await draw_live_pods(sources, client, key, pods), span, reason)
    rollouts = [] if is_pod else await mark_rollouts(sources, key.namespace, key)
    add_request_limit_lines(graphs, *sum_requests_and_limits(pods))
    add_marks(graphs, [*deploys, *rollouts, *mark_restarts(restarts, pods)])
    return graphs


async def _partition_pods(client: AsyncClient, workload: Key) -> tuple[list[Object], set[str]]:
    """Return the workload's pods, and the names of the namespace's other pods."""
    own, others = [], set()
    async for pod in list_if_permitted(client, "pods", workload.namespace, []):
        if find_workload(pod) == workload:
            own.append(pod)
        else:
            others.add(pod["metadata"]["name"])
    return own, others


async def _graph_claim(sources: Sources, span: Span, client: AsyncClient, claim: Object) -> Graphs:
    await _require_list_permission(client, "persistentvolumeclaims", claim["metadata"]["namespace"])
    volume = text(part(claim, "spec"), "volumeName")
    if not volume or part(claim, "status").get("phase") != "Bound":  # anybody can write the name of a volume into a claim
        raise NoHistory("This PVC is not bound to a volume.")
    samples = await read_samples(sources, span, "volumes")
    try:
        return await asyncio.to_thread(history_charts.draw_volume, span, samples, volume, _read_creation_time(claim))
    except NoHistory:
        node, folder = await _find_volume_directory(client, volume)
        if not node or not folder:
            raise
    samples = await _read_machine_samples(sources, span, may_list=await client.may("list", "nodes"))
    graphs = await asyncio.to_thread(history_charts.draw_directory_volume, span, samples, node, folder)
    drop_gaps_before(graphs, _read_creation_time(claim))
    return graphs


async def _find_volume_directory(client: AsyncClient, volume: str) -> tuple[str, str]:
    """Return the node and the directory of a volume, or empty strings if there are none or the caller may not see the volume."""
    try:
        found = parse_persistent_volume(await client.get("persistentvolumes", volume))
    except ApiError:
        return "", ""
    return (found.nodes[0], found.path) if found and len(found.nodes) == 1 else ("", "")


async def _read_machine_samples(sources: Sources, span: Span, *, may_list: bool) -> Samples:
    if sources.has_machines and not (may_list and await sources.may_probe()):
        raise NoHistory("The history of nodes needs permission to list nodes and to get health.sloth.dev.")
    return await read_samples(sources, span, "nodes")


async def _require_list_permission(client: AsyncClient, kind: str, namespace: str) -> None:
    if not await client.may("list", kind, namespace):
        raise NoHistory(f"The history needs permission to list {kind} in {namespace}.")


def _mark_unmanaged_nodes(samples: Samples, nodes: set[str]) -> Samples:
    """Mark as missing the nodes that Kubernetes knows but sloth's state does not."""
    foreign = dict.fromkeys(nodes - {"", *samples.nodes}, "not set up by sloth")
    return replace(samples, unread={**samples.unread, **foreign})


def _read_creation_time(item: Object) -> float:
    created = when(item["metadata"].get("creationTimestamp"))
    return created.timestamp() if created else 0


def _add_local_nodes_note(graphs: Graphs, samples: Samples) -> None:
    if isinstance(samples, RecordedSamples) and samples.is_local:
        graphs.notes.append("Each local node reports the load of the whole computer, with its other programs.")


def _add_node_removal_note(graphs: Graphs, samples: Samples, since: float = 0) -> None:
    """Add a note that sums may be too low, if a node was removed in the period shown and after the graphed object's creation."""
    if isinstance(samples, RecordedSamples) and samples.removed_at > max(samples.times[0], since):
        graphs.covers = "on the present nodes only"
        graphs.notes.append("A node was removed in this time. Its history went with it, so earlier sums may be too low.")


def _add_no_history_note(graphs: Graphs, wanted: Span, reason: NoHistory) -> Graphs:
    if wanted != "live":
        graphs.notes.insert(0, str(reason))
    return graphs
