"""Suggests resource requests, autoscalers and machines that fit the usage history."""

from __future__ import annotations

import asyncio
import json
from collections.abc import Collection, Iterator, Mapping, Sequence

from sloth.analytics.apply_limit_ranges_to_pods import LimitRanges
from sloth.analytics.node_and_pod_model import Pod
from sloth.analytics.parse_usage_history import DAY, ContainerDay
from sloth.analytics.rightsizing import (
    MIB,
    MIN_DAYS,
    TARGET,
    Autoscaler,
    Resize,
    count_full_days,
    group_usage_by_workload,
    recommend_autoscaler,
    recommend_requests,
)
from sloth.assistant.insights.cluster_data import Evidence
from sloth.assistant.insights.common_fixes import can_edit_workload
from sloth.assistant.insights.findings import Report
from sloth.assistant.insights.pool_sizing import suggest_pool_savings
from sloth.kube.wire import Object
from sloth.kube.workloads.find_pod_workload import WORKLOADS, Key, build_object_key, format_key
from sloth.kube.workloads.pod_resources import list_long_running_containers
from sloth.kube.workloads.typed_view_base import Map, part, parts
from sloth.model.change import ApplyManifests, Mend, PatchObject
from sloth.model.text_formatting import pluralize


async def report_suggestions(evidence: Evidence) -> Report:
    """Report the resource requests, autoscalers and machines that would fit the usage history. Raises SlothError."""
    past, snapshot, namespace = await evidence.read_usage_history(), await evidence.read_snapshot(), evidence.scope.namespace
    listed = await asyncio.gather(*map(evidence.list, (*WORKLOADS.values(), "horizontalpodautoscalers")))
    workloads = {
        build_object_key(kind, item): item for kind, some in zip(WORKLOADS.values(), listed, strict=False) for item in some
    }
    workloads = {key: x for key, x in workloads.items() if can_edit_workload(key, x) and namespace in ("", key.namespace)}
    scaled, ranges = dict(map(_read_autoscaler, listed[-1])), await evidence.list("limitranges")
    days = await asyncio.to_thread(
        group_usage_by_workload, past.history.containers, workloads, snapshot.pods, int(evidence.now // DAY)
    )
    report = Report(notes=list(past.notes), sources=list(past.sources))
    if not namespace:
        await suggest_pool_savings(evidence, report)
    for key in sorted(days):
        item, pods, aimed_at = workloads[key], snapshot.by_workload.get(key, []), scaled.get(key, set())
        if not aimed_at and _suggest_autoscaler(report, key, item, days[key], pods):
            aimed_at = {"cpu"}
        _suggest_resource_requests(
            report, key, item, days[key], pods, ranges=LimitRanges.of(ranges, key.namespace), kept=aimed_at
        )
    report.findings.sort(key=lambda each: not each.urgent)
    young = sum(count_full_days(days.get(key, ())) < MIN_DAYS for key in workloads)
    if young:
        report.notes.append(
            f"Too little history for {young} of {pluralize(len(workloads), 'workload')}: {MIN_DAYS} days are needed."
        )
    nothing = "No suggestion can be made yet." if young == len(workloads) else "No suggestions."
    report.summary = f"{pluralize(len(report.findings), 'suggestion')}." if report.findings else nothing
    return report


def _read_autoscaler(item: Object) -> tuple[Key, set[str]]:
    """Return an autoscaler's workload, and the resources whose requests must not change.

    The autoscaler targets a percentage of these requests, so other requests would change the number of pods.
    """
    target = item["spec"]["scaleTargetRef"]
    metrics = [part(each, field) for each in parts(item["spec"], "metrics") for field in ("resource", "containerResource")]
    shares = {each["name"] for each in metrics if part(each, "target").get("type") == "Utilization"}
    return Key(WORKLOADS.get(target["kind"], ""), item["metadata"]["namespace"], target["name"]), {"cpu", *shares}


def _suggest_autoscaler(report: Report, key: Key, item: Object, days: Sequence[ContainerDay], pods: Sequence[Pod]) -> bool:
    spec, name = pods[0].spec if pods else item["spec"]["template"]["spec"], format_key(key)
    scaler = recommend_autoscaler(spec, item["spec"].get("replicas", 1), days) if key.kind == WORKLOADS["Deployment"] else None
    if scaler:
        summary = f"{name} has busy hours that an autoscaler could follow, with {scaler.least} to {scaler.most} pods"
        line = f"a pod uses {scaler.quiet * 1000:.0f}m CPU on average, and {scaler.busy * 1000:.0f}m in the busiest 5 % of a day"
        report.add("autoscaler", f"{key.kind}/{name}", summary, _build_autoscaler_fix(key, scaler), evidence=[line])
    return scaler is not None


def _suggest_resource_requests(
    report: Report,
    key: Key,
    item: Object,
    days: Sequence[ContainerDay],
    pods: Sequence[Pod],
    *,
    ranges: LimitRanges,
    kept: Collection[str],
) -> None:
    spec, name = ranges.add_defaults(item["spec"]["template"]["spec"]), format_key(key)
    # What the pod states as a whole counts in place of its containers' requests.
    kept = {*kept, *part(part(spec, "resources"), "requests"), *part(part(spec, "resources"), "limits")}
    sizes = [
        x
        for each in list_long_running_containers(spec)
        for x in recommend_requests(each, days, pods, ranges)
        if x.resource not in kept
    ]
    if not sizes:
        return
    rises = {each.after > each.before for each in sizes}
    verdict = "other amounts" if len(rises) > 1 else "less" if True in rises else "more"
    fields = {
        x: some for x in ("containers", "initContainers") if (some := list(_build_container_patches(parts(spec, x), sizes)))
    }
    change = PatchObject(**key._asdict(), patch={"spec": {"template": {"spec": fields}}})
    lines = [
        f"{x.container}: {x.resource} from {_format_quantity(x.before, x.resource)} "
        f"to {_format_quantity(x.after, x.resource)}; {x.why}"
        for x in sizes
    ]
    if any(each.status.get("qosClass") == "Guaranteed" for each in pods) and not all(each.limit for each in sizes):
        lines.append("with requests below their limits, its pods lose the class Guaranteed, and may be evicted earlier")
    summary = f"{name} requests {verdict} than it needed in {count_full_days(days)} days"
    fix = Mend(title=f"Fit the requests of {name} to its use", changes=(change,))
    report.add("requests", f"{key.kind}/{name}", summary, fix, evidence=lines, urgent=any(each.limit for each in sizes))


def _build_container_patches(containers: Sequence[Map], sizes: Sequence[Resize]) -> Iterator[Mapping[str, object]]:
    for name in (each["name"] for each in containers):
        if own := [each for each in sizes if each.container == name]:
            limits = {each.resource: _format_quantity(each.limit, each.resource) for each in own if each.limit}
            requests = {each.resource: _format_quantity(each.after, each.resource) for each in own}
            yield {"name": name, "resources": {"requests": requests, **({"limits": limits} if limits else {})}}


def _format_quantity(amount: int, resource: str) -> str:
    return "none" if not amount else f"{amount}m" if resource == "cpu" else f"{amount / MIB:.0f}Mi"


def _build_autoscaler_fix(key: Key, scaler: Autoscaler) -> Mend:
    target = {"type": "Utilization", "averageUtilization": round(100 * TARGET)}
    item = {
        "apiVersion": "autoscaling/v2",
        "kind": "HorizontalPodAutoscaler",
        "metadata": {"name": key.name, "namespace": key.namespace},
        "spec": {
            "scaleTargetRef": {"apiVersion": "apps/v1", "kind": "Deployment", "name": key.name},
            "minReplicas": scaler.least,
            "maxReplicas": scaler.most,
            "metrics": [{"type": "Resource", "resource": {"name": "cpu", "target": target}}],
        },
    }
    title = f"Autoscale {format_key(key)} between {scaler.least} and {scaler.most} pods"
    return Mend(title=title, changes=(ApplyManifests(text=json.dumps(item), namespace=key.namespace),))
