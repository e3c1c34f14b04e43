"""Reports unusual measurements on the nodes in the last day, and the changes in the hour before each anomaly."""

from __future__ import annotations

import asyncio
from collections.abc import Iterator, Sequence
from datetime import UTC, datetime
from typing import NamedTuple

from sloth.analytics.anomalies import MIN_DAYS, Anomaly, count_sampled_days, find_anomalies
from sloth.analytics.parse_usage_history import DAY, HOUR, History, Series
from sloth.assistant.insights.cluster_data import Evidence
from sloth.assistant.insights.common_fixes import build_add_nodes_fix, build_rollout_fix
from sloth.assistant.insights.findings import Chart, Report, Unit
from sloth.assistant.insights.report_format import format_amount
from sloth.fleet.change_timeline import Change, read_changes
from sloth.kube.workloads.find_pod_workload import Key
from sloth.model.text_formatting import pluralize
from sloth.terminal.format_time import age

# The name and unit of a series, and the smallest excess that matters if it has no total.
_SERIES: dict[str, tuple[str, Unit, float]] = {
    "cpu": ("CPU", "cores", 0.5),
    "memory": ("memory", "bytes", 1 << 30),
    "disk": ("disk", "bytes", 5 << 30),
    "pods": ("number of pods", "count", 10),
    "etcd": ("size of etcd", "bytes", 200 << 20),
    "pressure": ("pressure on", "percent", 20),
}
_MOST_CHANGES = 5
_RECENT = 660  # seconds: two samples
_SAMPLE, _LASTING = 300, 14 * 60  # seconds; a shorter peak gets no plan


class _NodeAnomaly(NamedTuple):
    node: str
    key: str
    series: Series
    anomaly: Anomaly


async def report_anomalies(evidence: Evidence) -> Report:
    """Report the anomalies of the last 24 hours. Raises SlothError."""
    past = await evidence.read_usage_history()
    found = await asyncio.to_thread(
        lambda: sorted(_find_latest_anomalies(past.history, evidence.now), key=lambda each: -each.anomaly.end)
    )
    report = Report(notes=list(past.notes), sources=list(past.sources))
    changes = await read_changes(evidence.scope) if found else []
    for each in found:
        await _add_finding(report, evidence, each, changes)
    every = [series for node in past.history.nodes.values() for series in node.series.values()]
    days = max((count_sampled_days(each.points, evidence.now) for each in every), default=0)
    if days < MIN_DAYS:
        report.summary = f"Too little history to know what is usual: {days} of {MIN_DAYS} days."
    else:
        report.summary = f"{pluralize(len(found), 'unusual period') if found else 'Nothing unusual'} in the last 24 hours."
    return report


def _find_latest_anomalies(history: History, now: float) -> Iterator[_NodeAnomaly]:
    """Yield the latest anomaly of each series."""
    for name, node in history.nodes.items():
        for key, series in node.series.items():
            if known := _SERIES.get(key.partition(":")[0]):
                least = series.total * (0.2 if key == "cpu" else 0.1) or known[2]
                yield from (
                    _NodeAnomaly(name, key, series, each) for each in list(find_anomalies(series.points, now, least))[-1:]
                )


async def _add_finding(report: Report, evidence: Evidence, found: _NodeAnomaly, changes: Sequence[Change]) -> None:
    (node, key, series, anomaly), now, snapshot = found, evidence.now, await evidence.read_snapshot()
    kind, _, detail = key.partition(":")
    title, unit, _ = _SERIES[kind]
    here, goes_on = {each.workload for each in snapshot.by_node[node]}, anomaly.end > now - _RECENT
    # The first sample comes up to five minutes after its cause, never before it.
    before = [each for each in changes if anomaly.start - HOUR <= each.at.timestamp() <= anomaly.start]
    before.sort(key=lambda each: not (each.about and (Key(**vars(each.about)) in here or each.about.name == node)))
    lines = [f"{age(int(anomaly.start - x.at.timestamp()))} before: {x.subject}: {x.summary}" for x in before[:_MOST_CHANGES]]
    rollouts = [Key(**vars(x.about)) for x in before if x.about and x.source == "rollout" and x.revision != 1]
    # Only the latest revision can be taken back.
    later = {Key(**vars(x.about)) for x in changes if x.about and x.source == "rollout" and x.at.timestamp() > anomaly.start}
    suspect = next((each for each in rollouts if each in here and each not in later), None)
    fix, price = (build_rollout_fix("undo", "Roll back", suspect) if suspect else None), ""
    if not suspect and kind in ("cpu", "memory", "pressure", "pods"):
        fix, price = build_add_nodes_fix(await evidence.read_record(), node)
    lasted = age(max(_SAMPLE, int(anomaly.end - anomaly.start)))
    needs_plan = goes_on and anomaly.end - anomaly.start >= _LASTING
    why_not = "it has just begun, so there is no plan yet" if goes_on else "it is over, so no plan is needed"
    when = f"for {lasted} now" if goes_on else f"for {lasted} from {datetime.fromtimestamp(anomaly.start, UTC):%H:%M} UTC"
    amounts = f"up to {format_amount(anomaly.peak, unit)}, usually at most {format_amount(anomaly.usual, unit)}"
    last = [each for each in series.points if each[0] > now - DAY]
    report.add(
        f"anomaly-{kind}",
        f"{node} {detail}".rstrip(),
        f"{node}: {f'{title} {detail}'.rstrip()} {'is' if goes_on else 'was'} unusually high {when}: {amounts}",
        fix if needs_plan else None,
        evidence=[
            *(lines or ["no change is known in the hour before"]),
            *([] if needs_plan else [why_not]),
        ],
        price=price if needs_plan else "",
        command=f"sloth kube describe node {node}",
        chart=Chart(unit=unit, times=[round(at) for at, _ in last], values=[value for _, value in last], limit=anomaly.usual),
    )
