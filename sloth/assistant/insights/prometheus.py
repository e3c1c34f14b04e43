"""Reads the usage history from a Prometheus in the cluster, through the API server and with the user's own permissions."""

from __future__ import annotations

import asyncio
import math
from collections import defaultdict
from collections.abc import Awaitable, Callable, Mapping

from sloth.analytics.parse_usage_history import DAY, HOUR, SPAN, ContainerDay, History, NodeHistory, Point, Series
from sloth.analytics.rightsizing import LAST_DAYS
from sloth.assistant.diagnosis.cluster_reader import Reader
from sloth.errors import SlothError
from sloth.kube.wire import Object, Request
from sloth.kube.workloads.typed_view_base import part, parts

Query = Callable[[Mapping[str, str]], Awaitable[Object]]  # the parameters of /api/v1/query_range, and its answer
# Only where administrators put it: anybody may call a Service of their own `prometheus`.
_NAMESPACES = ("monitoring", "prometheus", "observability")
_SERVICES = ("prometheus", "prometheus-k8s", "prometheus-server", "prometheus-operated")
_TIMEOUT, _STEP = 20.0, 300
_DISKS = '{fstype=~"ext.|xfs|btrfs|zfs",mountpoint!~"/(boot|etc|run|snap|var/lib/kubelet/).*"}'
_IDLE = 'node_cpu_seconds_total{mode=~"idle|iowait"}'
# What is used, and the total. Names of node-exporter, the kubelet and etcd.
_NODES = {
    "cpu": (
        f'count without (cpu, mode) (node_cpu_seconds_total{{mode="idle"}}) - sum without (cpu, mode) (rate({_IDLE}[5m]))',
        'count without (cpu, mode) (node_cpu_seconds_total{mode="idle"})',
    ),
    "memory": ("node_memory_MemTotal_bytes - node_memory_MemAvailable_bytes", "node_memory_MemTotal_bytes"),
    "disk": (f"node_filesystem_size_bytes{_DISKS} - node_filesystem_avail_bytes", f"node_filesystem_size_bytes{_DISKS}"),
    "inodes": (f"node_filesystem_files{_DISKS} - node_filesystem_files_free", f"node_filesystem_files{_DISKS}"),
    "pods": ("kubelet_running_pods", ""),
    "etcd": ("etcd_mvcc_db_total_size_in_bytes", "etcd_server_quota_backend_bytes"),
    **{f"pressure:{x}": (f"100 * rate(node_pressure_{x}_waiting_seconds_total[5m])", "") for x in ("cpu", "memory", "io")},
}
_CLAIMS = ("kubelet_volume_stats_capacity_bytes - kubelet_volume_stats_available_bytes", "kubelet_volume_stats_capacity_bytes")
_OWN = '{container!="",container!="POD"}'
_RATES = f"rate(container_cpu_usage_seconds_total{_OWN}[5m])[1d:5m]"
# The values of a ContainerDay, from cAdvisor.
_CONTAINERS = (
    f"max_over_time(container_memory_max_usage_bytes{_OWN}[1d])",
    f"max_over_time(container_memory_working_set_bytes{_OWN}[1d])",
    f"quantile_over_time(0.95, {_RATES})",
    f"avg_over_time({_RATES})",
)


async def read_prometheus_history(reader: Reader, now: float) -> tuple[str, History, list[str]]:
    """Return the name of the cluster's Prometheus, its history, and any errors. All are empty if there is no Prometheus."""
    listed = await asyncio.gather(*(reader.list("services", each) for each in _NAMESPACES))
    service = next((x for some in listed for name in _SERVICES for x in some if x["metadata"]["name"] == name), None)
    if not service or not (ports := [each["port"] for each in parts(service["spec"], "ports")]):
        return "", History(), []
    namespace, name = service["metadata"]["namespace"], service["metadata"]["name"]
    path = f"/api/v1/namespaces/{namespace}/services/{name}:{9090 if 9090 in ports else ports[0]}/proxy/api/v1/query_range"
    title, semaphore = f"Prometheus ({namespace}/{name})", asyncio.Semaphore(4)

    async def query(values: Mapping[str, str]) -> Object:
        async with semaphore:
            return await reader.client.ask(Request("GET", path, tuple(values.items())))

    nodes = await reader.list("nodes")
    names = {x["address"]: node["metadata"]["name"] for node in nodes for x in parts(part(node, "status"), "addresses")}
    try:
        async with asyncio.timeout(_TIMEOUT):
            return title, await query_history(query, now, names), []
    except SlothError as error:
        why = error.summary
    except TimeoutError:
        why = f"timed out after {_TIMEOUT:.0f} s"
    except (LookupError, TypeError, ValueError):
        why = "unexpected response"
    return title, History(), [f"{title} could not be read: {why}"]


async def query_history(query: Query, now: float, names: Mapping[str, str]) -> History:
    """Query the usage history. `names` maps addresses to node names, for series without a `node` label."""

    async def fetch(text: str, start: float, end: float, step: int) -> list[tuple[Object, list[Point]]]:
        answer = await query({"query": text, "start": f"{start:.0f}", "end": f"{end:.0f}", "step": str(step)})
        found = [(x["metric"], [(float(at), float(value)) for at, value in x["values"]]) for x in answer["data"]["result"]]
        return [(labels, [each for each in points if math.isfinite(each[1])]) for labels, points in found]

    async def read_series(kind: str, used: str, total: str) -> None:
        edge = (now - DAY) // HOUR * HOUR
        group = "max by (namespace, persistentvolumeclaim)" if kind == "claim" else "max by (node, instance, mountpoint)"
        old = await fetch(f"{group} (max_over_time(({used})[1h:5m]))", edge - SPAN + DAY, edge, HOUR)
        points: dict[tuple[str, str], dict[float, float]] = defaultdict(dict)
        for labels, some in (*old, *await fetch(f"{group} ({used})", now - DAY + _STEP, now, _STEP)):
            points[_get_series_key(kind, labels, names)].update(some)
        sizes = await fetch(f"{group} ({total})", now - DAY, now, HOUR) if total and points else []
        totals = {_get_series_key(kind, labels, names): some[-1][1] for labels, some in sizes if some}
        for (node, key), values in points.items():
            series = Series(sorted(values.items()), totals.get((node, key), 0))
            kept = history.claims if kind == "claim" else history.nodes.setdefault(node, NodeHistory()).series
            kept[key] = series

    async def read_containers(column: int, text: str) -> None:
        end = (now // DAY + 1) * DAY
        for labels, points in await fetch(f"max by (namespace, pod, container) ({text})", end - LAST_DAYS * DAY, end, DAY):
            for at, value in points:
                days[int(at // DAY) - 1, labels.get("namespace", ""), labels.get("pod", ""), labels["container"]][column] = value

    history = History()
    days: dict[tuple[int, str, str, str], dict[int, float]] = defaultdict(dict)
    work = [*(read_series(kind, *each) for kind, each in _NODES.items()), *(read_containers(*x) for x in enumerate(_CONTAINERS))]
    for outcome in await asyncio.gather(*work, read_series("claim", *_CLAIMS), return_exceptions=True):
        if outcome:
            raise outcome
    history.containers = [ContainerDay(*key, x.get(0, 0), x[1], x.get(2), x.get(3)) for key, x in days.items() if 1 in x]
    history.nodes = {name: _assign_nodefs_and_imagefs(each) for name, each in history.nodes.items()}
    return history


def _get_series_key(kind: str, labels: Object, names: Mapping[str, str]) -> tuple[str, str]:
    if kind == "claim":
        return "", f"{labels.get('namespace')}/{labels.get('persistentvolumeclaim')}"
    host = labels.get("instance", "").rsplit(":", 1)[0].strip("[]")
    return labels.get("node") or names.get(host, host), f"{kind}:{labels['mountpoint']}" if "mountpoint" in labels else kind


def _assign_nodefs_and_imagefs(node: NodeHistory) -> NodeHistory:
    mounts = [key.removeprefix("disk:") for key in node.series if key.startswith("disk:")]
    holding = ([x for x in mounts if f"/var/lib/{each}/".startswith(f"{x}/")] for each in ("kubelet", "containerd"))
    return NodeHistory(node.series, *(max(each, key=len, default="/") for each in holding))
