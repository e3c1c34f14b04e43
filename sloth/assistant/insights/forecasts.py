"""Forecasts when disks, PVCs, memory, pod capacity and etcd will be full, and proposes fixes."""

from __future__ import annotations

import asyncio
from collections import defaultdict
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import replace

from sloth.analytics.eviction_and_etcd_thresholds import (
    ETCD_QUOTA,
    ETCD_QUOTA_FLAG,
    MAX_ETCD_QUOTA,
    find_etcd_quota,
    find_eviction_limit,
    list_eviction_thresholds,
)
from sloth.analytics.forecast_time_to_limit import HORIZON, find_daily_peaks, forecast_time_to_limit
from sloth.analytics.node_and_pod_model import Snapshot, read_amounts
from sloth.analytics.parse_usage_history import DAY, Series
from sloth.assistant.insights.cluster_data import Evidence, RecordedCluster, UsageHistory
from sloth.assistant.insights.common_fixes import build_add_nodes_fix, build_rollout_fix
from sloth.assistant.insights.findings import Chart, Outlook, Report, Unit
from sloth.assistant.insights.pvc_usage_and_expansion import build_expansion_fix, find_claim_usage
from sloth.assistant.insights.report_format import format_amount, format_series_name, format_time_until_full
from sloth.kube import EVERYWHERE
from sloth.kube.resource import format_object_key
from sloth.kube.wire import Object
from sloth.kube.workloads.find_pod_workload import WORKLOADS, Key, format_key
from sloth.kube.workloads.typed_view_base import part, text
from sloth.model.change import EditSpec, Mend
from sloth.model.text_formatting import format_short_list, pluralize

_UNITS: dict[str, Unit] = {"disk": "bytes", "inodes": "count", "memory": "bytes", "pods": "count", "etcd": "bytes"}
_URGENT_DAYS = 7  # days


async def report_forecasts(evidence: Evidence) -> Report:
    """Report when disks, PVCs, memory, pod capacity and etcd will be full. Raises SlothError."""
    past, recorded, snapshot = await asyncio.gather(
        evidence.read_usage_history(), evidence.read_record(), evidence.read_snapshot()
    )
    nodes = {each["metadata"]["name"]: each for each in await evidence.reader.list("nodes")}
    outlooks = await asyncio.to_thread(lambda: list(_forecast_nodes(past, nodes, recorded, evidence.now)))
    claims = {
        format_object_key(claim): claim
        for claim in await evidence.list("persistentvolumeclaims")
        if part(claim, "spec").get("volumeName") and evidence.scope.namespace in ("", EVERYWHERE, claim["metadata"]["namespace"])
    }
    outlooks += await asyncio.to_thread(lambda: list(_forecast_claims(past, claims, evidence.now)))
    outlooks.sort(key=_rank_by_urgency)
    report = Report(outlooks=outlooks, notes=list(past.notes), sources=list(past.sources))
    for outlook in outlooks:
        # All members hold the same data.
        is_reported = outlook.what == "etcd" and any(each.rule == "forecast-etcd" for each in report.findings)
        if outlook.forecast.state not in ("full", "filling") or is_reported:
            continue
        if outlook.claim:
            _add_claim_finding(report, outlook, claims[outlook.claim], await evidence.reader.list("storageclasses"))
        else:
            _add_node_finding(report, outlook, past, recorded, snapshot)
    unmeasured = sorted(claims.keys() - {outlook.claim for outlook in outlooks})
    if unmeasured and outlooks:
        names = format_short_list(unmeasured, "claims")
        report.notes.append(f"PVCs without history: {names}. A directory on a node is full with its disk.")
    unknown = sum(each.forecast.state == "unknown" for each in outlooks)
    if report.findings:
        report.summary = f"{pluralize(len(report.findings), 'limit')} will be reached within {HORIZON} days."
    elif unknown == len(outlooks):
        report.summary = "No forecast can be made yet."
    else:
        report.summary = f"Nothing {'that can be forecast ' if unknown or unmeasured else ''}is full within {HORIZON} days."
    return report


def _forecast_nodes(
    past: UsageHistory, nodes: Mapping[str, Object], recorded: RecordedCluster | None, now: float
) -> Iterator[Outlook]:
    quota = find_etcd_quota(recorded.spec) if recorded else ETCD_QUOTA
    for name, history in past.history.nodes.items():
        if nodes and name not in nodes:  # Prometheus remembers nodes that are gone
            continue
        status = part(nodes.get(name, {}), "status")
        thresholds = list_eviction_thresholds(past.kubelets.get(name, {}), text(part(status, "nodeInfo"), "kubeletVersion"))
        for key, series in history.series.items():
            what, _, mount = key.partition(":")
            if what not in _UNITS or not series.points:
                continue
            if what == "etcd":
                limit = series.total or quota
            else:
                limit = (
                    read_amounts(part(status, "allocatable")).get("pods", 0)
                    if what == "pods"
                    else find_eviction_limit(key, history, thresholds)
                )
            if limit > 0 and series.points[-1][0] > now - 7 * DAY:
                yield replace(_build_series_forecast(what, series, limit, now), node=name, mount=mount)


def _forecast_claims(past: UsageHistory, claims: Mapping[str, Object], now: float) -> Iterator[Outlook]:
    for name, claim in claims.items():
        series = find_claim_usage(claim, past.history)
        if series.total and series.points and series.points[-1][0] > now - 7 * DAY:
            yield replace(_build_series_forecast("claim", series, series.total, now), claim=name)


def _build_series_forecast(what: str, series: Series, limit: float, now: float) -> Outlook:
    """Forecast one series, and chart the forecast's input: the daily peaks, or the last two days if growth is rapid."""
    forecast = forecast_time_to_limit(series.points, limit, now)
    if forecast.hours is None:
        shown = {round(now + day * DAY): peak for day, peak in find_daily_peaks(series.points, now).items()}
    else:
        shown = {round(at): value for at, value in series.points if at > now - 2 * DAY}
    chart = Chart(unit=_UNITS.get(what, "bytes"), times=[*shown], values=[*shown.values()], limit=limit)
    urgent = forecast.state in ("full", "filling") and (forecast.early or 0) <= _URGENT_DAYS
    return Outlook(node="", what=what, mount="", used=series.points[-1][1], forecast=forecast, chart=chart, urgent=urgent)


def _rank_by_urgency(outlook: Outlook) -> tuple[bool, float, float, str]:
    forecast = outlook.forecast
    days = (forecast.likely or HORIZON + 1) if forecast.hours is None else forecast.hours / 24
    return forecast.state != "full", days, -outlook.used / outlook.chart.limit, outlook.node


def _describe_usage(outlook: Outlook, meaning: str, *, is_disk: bool) -> str:
    forecast, unit, growth = outlook.forecast, outlook.chart.unit, ""
    if forecast.per_day and forecast.hours is not None:
        growth = f", and lately it grows by {format_amount(forecast.per_day / 24, unit)} an hour"
    elif forecast.per_day:
        growth = f", and it grows by {format_amount(forecast.per_day, unit)} a day"
    use = "used or reserved" if is_disk else "in use"  # the kubelet counts all that is not available
    return f"{format_amount(outlook.used, unit)} {use}{growth}; at {format_amount(outlook.chart.limit, unit)} {meaning}"


def _add_claim_finding(report: Report, outlook: Outlook, claim: Object, classes: Sequence[Object]) -> None:
    fix, remark = build_expansion_fix(claim, classes)
    report.add(
        "forecast-claim",
        outlook.claim,
        f"{format_series_name(outlook)} {format_time_until_full(outlook.forecast)}",
        fix,
        evidence=[_describe_usage(outlook, "writes fail", is_disk=True), remark],
        urgent=outlook.urgent,
        command=f"sloth kube describe pvc {claim['metadata']['name']} --namespace {claim['metadata']['namespace']}",
        chart=outlook.chart,
        forecast=outlook.forecast,
    )


def _add_node_finding(
    report: Report, outlook: Outlook, past: UsageHistory, recorded: RecordedCluster | None, snapshot: Snapshot
) -> None:
    node, what, forecast, unit = outlook.node, outlook.what, outlook.forecast, outlook.chart.unit
    meaning = {"etcd": "etcd refuses writes", "pods": "it takes no more pods"}.get(what, "the kubelet evicts pods")
    history = past.history.nodes[node]
    if outlook.mount and outlook.chart.limit >= history.series[f"{what}:{outlook.mount}"].total:
        meaning = "writes fail"
    lines = [_describe_usage(outlook, meaning, is_disk=what == "disk")]
    fix, price = build_add_nodes_fix(recorded, node) if what != "etcd" else (None, "")
    command = f"sloth kube get pods --all-namespaces --field-selector spec.nodeName={node}"
    if what == "etcd":
        command = "sloth kube get --raw /metrics | grep ^apiserver_storage_objects"
        fix = _build_etcd_quota_fix(outlook.chart.limit) if recorded else None
    elif what == "memory" and (leak := _find_memory_leak(outlook, past, snapshot)):
        lines.append(f"{format_key(leak[0])} grows by {format_amount(leak[1], unit)} a day there")
        fix, price = build_rollout_fix("restart", "Free the memory by restarting", leak[0]), ""
    elif outlook.mount:
        command = (
            f"sloth ssh {node} -- du {'--inodes ' if what == 'inodes' else ''}-xhd2 {outlook.mount}" if recorded else command
        )
        if outlook.mount not in ("/", history.nodefs, history.imagefs):
            fix, price = None, ""  # somebody's data: no other machine helps
        elif forecast.hours is not None:
            fix, price = None, ""
            lines.append("find what writes so much: it would fill another machine, too")
        elif fix:
            lines.append("another node frees nothing on this disk, but takes the pods that are evicted from it")
    report.add(
        f"forecast-{what}",
        "etcd" if what == "etcd" else f"{node} {outlook.mount}".rstrip(),
        f"{format_series_name(outlook)} {format_time_until_full(forecast)}",
        fix,
        evidence=lines,
        urgent=outlook.urgent,
        price=price,
        command=command,
        chart=outlook.chart,
        forecast=forecast,
    )


def _build_etcd_quota_fix(quota: float) -> Mend | None:
    wanted = min(MAX_ETCD_QUOTA, int(2 * quota))
    change = EditSpec(values={f"kubernetes.etcd.args.{ETCD_QUOTA_FLAG}": str(wanted)})
    return Mend(title=f"Raise etcd's quota to {format_amount(wanted, 'bytes')}", changes=(change,)) if wanted > quota else None


def _find_memory_leak(outlook: Outlook, past: UsageHistory, snapshot: Snapshot) -> tuple[Key, float] | None:
    """Return the workload whose pod explains at least half of the node's memory growth, and that pod's growth per day."""
    pods = {(x.namespace, x.name): x.workload for x in snapshot.by_node[outlook.node] if x.workload.kind in WORKLOADS.values()}
    days: dict[tuple[str, str, str], dict[int, float]] = defaultdict(dict)
    for each in past.history.containers:
        if (each.namespace, each.pod) in pods:
            days[each.namespace, each.pod, each.container][each.day] = each.working_set
    rates = [((x[max(x)] - x[min(x)]) / (max(x) - min(x)), pods[key[:2]]) for key, x in days.items() if len(x) > 3]
    rate, workload = max(rates, default=(0, None))
    return (workload, rate) if workload and outlook.forecast.per_day and rate >= outlook.forecast.per_day / 2 else None
