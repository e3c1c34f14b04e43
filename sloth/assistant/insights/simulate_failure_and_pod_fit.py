"""Simulates the failure of a node or a zone, and counts how many more pods fit into the cluster."""

from __future__ import annotations

import asyncio
import math
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import replace

from sloth.analytics.apply_limit_ranges_to_pods import LimitRanges
from sloth.analytics.capacity import (
    Failure,
    Outage,
    count_fitting_pods,
    simulate_added_nodes,
    simulate_each_node_failure,
    simulate_node_failure,
)
from sloth.analytics.node_and_pod_model import Pod, Snapshot, read_pod, sum_pod_resources
from sloth.assistant.insights.cluster_data import Evidence, RecordedCluster
from sloth.assistant.insights.common_fixes import build_add_nodes_fix, can_edit_workload
from sloth.assistant.insights.findings import Report
from sloth.assistant.object_lookup import Target
from sloth.errors import UsageError
from sloth.kube.wire import Object
from sloth.kube.workloads.find_pod_workload import WORKLOADS, Key, format_key
from sloth.kube.workloads.quantity import is_quantity, parse_quantity
from sloth.kube.workloads.typed_view_base import part, parts
from sloth.model.change import Mend, PatchObject
from sloth.model.text_formatting import format_short_list, pluralize

_MOST_NEW, _MOST_NAMED = 10, 8
_QUICK_SECONDS = 30  # of a toleration
_SPREAD_BY = ("kubernetes.io/hostname", "topology.kubernetes.io/zone", "topology.kubernetes.io/region")


async def report_node_failure(evidence: Evidence, nodes: Sequence[str] = (), zone: str = "") -> Report:
    """Simulate the failure of `nodes` or `zone`, or by default of each single node. Raises SlothError."""
    snapshot, recorded = await evidence.require_complete_snapshot(), await evidence.read_record()
    names = _resolve_nodes_and_zones(snapshot, nodes, zone)
    failures = await asyncio.to_thread(
        lambda: [simulate_node_failure(snapshot, names)] if names else list(simulate_each_node_failure(snapshot))
    )
    deployments = {
        Key(WORKLOADS["Deployment"], x["metadata"]["namespace"], x["metadata"]["name"]): x
        for x in await evidence.list("deployments")
    }
    report = Report(failures=failures)
    for failure in sorted(failures, key=lambda each: (each.quorum, not each.lacks_room)):
        await asyncio.to_thread(_add_failure_findings, report, failure, snapshot, recorded)
    for failure in failures:
        for outage in failure.outages:
            _add_outage_finding(report, failure, outage, snapshot, deployments)
    report.notes += [
        f"You may not list {x}, so they were left out."
        for x in ("persistentvolumes", "poddisruptionbudgets")
        if x in evidence.reader.unread
    ]
    if not names:
        hurt = sum(bool(x.stranded or x.outages or x.budgets or not x.quorum) for x in failures)
        report.summary = (
            f"The loss of {hurt} of {len(failures)} nodes does harm."
            if hurt
            else "The cluster survives the loss of any one node."
        )
        report.notes += ["Of large pools, only the fullest nodes were tried."] if len(failures) < len(snapshot.nodes) else []
    else:
        failure = failures[0]
        etcd = f"; etcd keeps its quorum with {failure.members_left} of {failure.members} members"
        outcome = f"{pluralize(failure.moved, 'pod')} can move to other nodes, {len(failure.stranded)} cannot"
        outcome = outcome + (etcd if failure.members else "") if failure.quorum else "the API is down, so no pod moves"
        report.summary = f"Without {format_short_list(names, 'nodes')}, {outcome}."
    return report


def _resolve_nodes_and_zones(snapshot: Snapshot, nodes: Sequence[str], zone: str) -> list[str]:
    """Return the names of the selected nodes. A name that matches no node may be a zone or region."""
    found = set()
    for name in (*nodes, *([zone] if zone else [])):
        is_node = name in snapshot.nodes and name in nodes
        if not (meant := [name] if is_node else [each.name for each in snapshot.nodes.values() if name in each.places]):
            zones = sorted({location for each in snapshot.nodes.values() for location in each.places})
            detail = f"nodes: {format_short_list(list(snapshot.nodes), 'nodes')}\nzones and regions: {', '.join(zones) or 'none'}"
            raise UsageError(
                "analytics/unknown-node", f"node or zone {name[:80]} not found", detail=detail, hint="sloth kube get nodes"
            )
        found.update(meant)
    return sorted(found)


def _add_failure_findings(report: Report, failure: Failure, snapshot: Snapshot, recorded: RecordedCluster | None) -> None:
    lost = format_short_list(failure.nodes, "nodes")
    if not failure.quorum:
        member = next(name for name, each in snapshot.nodes.items() if each.is_control_plane)
        fix, price = build_add_nodes_fix(recorded, member, 2) if failure.members == 1 and len(failure.nodes) == 1 else (None, "")
        summary = f"without {lost}, etcd has no quorum: {failure.members_left} of {failure.members} members are left"
        report.add(
            "failure-quorum", lost, summary, fix, price=price, urgent=True, command="sloth backup list" if recorded else ""
        )
    if homeless := [each for each in failure.stranded if each.needs_room]:
        like, count = _find_needed_nodes(snapshot, failure)
        fix, price = build_add_nodes_fix(recorded, like, count) if count else (None, "")
        lines = _truncate_lines([f"{each.pod}: {each.why}" for each in homeless])
        lines.append(f"{pluralize(count, 'more node')} like {like} would take them" if count else "more nodes would not help")
        summary = f"without {lost}, no node takes {pluralize(len(homeless), 'pod')}"
        report.add("failure-room", lost, summary, fix, price=price, evidence=lines, urgent=True)
    if gone := [f"{each.pod}: {each.why}" for each in failure.stranded if not each.needs_room]:
        summary = f"without {lost}, {pluralize(len(gone), 'pod')} cannot start elsewhere"
        report.add(
            "failure-stranded",
            lost,
            summary,
            None,
            evidence=_truncate_lines(gone),
            command="sloth kube get pv" if failure.volumes else "",
        )
    if failure.budgets:
        summary = f"without {lost}, {pluralize(len(failure.budgets), 'disruption budget')} cannot be met"
        report.add(
            "failure-budgets",
            lost,
            summary,
            None,
            evidence=_truncate_lines(failure.budgets),
            command="sloth kube get pdb --all-namespaces",
        )


def _truncate_lines(lines: list[str]) -> list[str]:
    return [*lines[:_MOST_NAMED], *([f"and {len(lines) - _MOST_NAMED} more"] if len(lines) > _MOST_NAMED else [])]


def _find_needed_nodes(snapshot: Snapshot, failure: Failure) -> tuple[str, int]:
    """Return an existing node, and how many more such nodes all pods need. New nodes in a failed zone would fail too."""
    hit = {snapshot.nodes[name].pool for name in failure.nodes}
    usable = [x for x in snapshot.nodes.values() if x.name not in failure.nodes or len(failure.nodes) == 1]
    models = sorted({each.pool: each for each in usable}.values(), key=lambda x: (x.is_control_plane, x.pool not in hit))
    for model in models[:4]:
        for count in range(1, _MOST_NEW + 1):
            if not simulate_node_failure(simulate_added_nodes(snapshot, model.name, count), failure.nodes).lacks_room:
                return model.name, count
    return "", 0


def _add_outage_finding(
    report: Report, failure: Failure, outage: Outage, snapshot: Snapshot, deployments: Mapping[Key, Object]
) -> None:
    key = Key(outage.kind, outage.namespace, outage.name)
    pods, item, fix = snapshot.by_workload[key], deployments.get(key), None
    if key.kind not in WORKLOADS.values():
        return
    # A claim may be for one writer, and so may be what is recreated instead of rolled.
    shares = not any("persistentVolumeClaim" in each for each in parts(pods[0].spec, "volumes"))
    if (
        item
        and can_edit_workload(key, item)
        and outage.returns
        and shares
        and part(item["spec"], "strategy").get("type") != "Recreate"
    ):
        fix = _build_spread_fix(key, item, snapshot, failure.nodes)
    until = _describe_recovery_time(pods[0]) if outage.returns else "and stays down"
    summary = f"without {format_short_list(failure.nodes, 'nodes')}, {format_key(key)} is down {until}"
    command = "" if fix else f"sloth kube describe {key.kind}/{key.name} -n {key.namespace}"
    report.add("failure-outage", f"{key.kind}/{format_key(key)}", summary, fix, command=command)


def _describe_recovery_time(pod: Pod) -> str:
    if pod.owner == "StatefulSet":  # its controller waits until the old pod is known to have ended
        return "until the node returns or is removed"
    rules = [each for each in parts(pod.spec, "tolerations") if each.get("key") == "node.kubernetes.io/unreachable"]
    is_quick = any(each.get("tolerationSeconds", math.inf) <= _QUICK_SECONDS for each in rules)
    return f"until its pods start elsewhere, after {'about a minute or less' if is_quick else 'about five minutes'}"


def _build_spread_fix(key: Key, item: Object, snapshot: Snapshot, failed: Sequence[str]) -> Mend | None:
    """Build a fix that spreads a Deployment's pods.

    The spread is only a preference, because a strict spread would keep pods from moving after the failure.
    """
    if parts(item["spec"]["template"]["spec"], "topologySpreadConstraints") or "affinity" in item["spec"]["template"]["spec"]:
        spread = {}
    else:
        shared = (x for x in _SPREAD_BY if len({snapshot.nodes[name].labels.get(x) for name in failed}) == 1)
        by = next((each for each in shared if each in snapshot.nodes[failed[0]].labels), _SPREAD_BY[0])
        constraint = {
            "maxSkew": 1,
            "topologyKey": by,
            "whenUnsatisfiable": "ScheduleAnyway",
            "labelSelector": item["spec"]["selector"],
        }
        spread = {"template": {"spec": {"topologySpreadConstraints": [constraint]}}}
    more = {"replicas": 2} if item["spec"].get("replicas", 1) < 2 else {}
    title = f"Run a second pod of {format_key(key)} elsewhere" if more else f"Spread the pods of {format_key(key)}"
    return (
        Mend(title=title, changes=(PatchObject(**key._asdict(), patch={"spec": {**more, **spread}}),)) if more or spread else None
    )


async def report_pod_fit(evidence: Evidence, what: Target | Mapping[str, str]) -> Report:
    """Report how many more pods fit. `what` is a workload, a pod, or resource requests. Raises SlothError."""
    snapshot = await evidence.require_complete_snapshot()
    if isinstance(what, Target):
        pod, title = await _build_pod_from_workload(evidence, what, snapshot), f"of {what}"
    else:
        pod, title = (
            _build_pod_from_requests(evidence, what),
            "with " + ", ".join(f"{name} {each}" for name, each in what.items()),
        )
    quotas = await evidence.reader.list("resourcequotas", pod.namespace)
    ranges = LimitRanges.of(await evidence.reader.list("limitranges", pod.namespace), pod.namespace)
    spec = ranges.add_defaults(pod.spec)
    pod, refused = (
        replace(pod, spec=spec, requests={**sum_pod_resources(spec, "requests"), "pods": 1}),
        ranges.find_violation(spec),
    )
    fit = await asyncio.to_thread(count_fitting_pods, snapshot, pod, quotas)
    fit = replace(fit, count=0) if refused else fit
    report = Report(fit=fit, notes=[what.note] if isinstance(what, Target) and what.note else [])
    report.summary = f"{pluralize(fit.count, 'more pod')} {title} {'fits' if fit.count == 1 else 'fit'}."
    if refused:
        report.summary += f" A LimitRange of the namespace {pod.namespace} refuses {refused}."
    elif fit.quota:
        report.summary += f" The nodes take {sum(each.count for each in fit.nodes)}, but not the quota {fit.quota}."
    elif not fit.count:
        recorded = await evidence.read_record()
        for like in _list_node_types_that_fit(snapshot, pod):
            fix, price = build_add_nodes_fix(recorded, like)
            report.add("no-room", title, f"another node like {like} would take one", fix, price=price)
            break
    return report


def _list_node_types_that_fit(snapshot: Snapshot, pod: Pod) -> Iterator[str]:
    models = sorted({each.pool: each for each in snapshot.nodes.values()}.values(), key=lambda each: each.is_control_plane)
    return (each.name for each in models if count_fitting_pods(simulate_added_nodes(snapshot, each.name, 1), pod).count)


async def _build_pod_from_workload(evidence: Evidence, target: Target, snapshot: Snapshot) -> Pod:
    key = Key(target.kind, target.namespace, target.name)
    item = await evidence.scope.client.get(target.kind, target.name, target.namespace or None)
    holder = part(part(item, "spec"), "jobTemplate") or item
    template = item if target.kind == "pods" else part(part(holder, "spec"), "template")
    if not parts(part(template, "spec"), "containers") or target.kind == WORKLOADS["DaemonSet"]:
        raise _build_no_pod_error(f"{target} has no pods that could be added")
    meta = {"name": target.name, "namespace": target.namespace, "labels": part(part(template, "metadata"), "labels")}
    pod = read_pod({"metadata": meta, "spec": template["spec"]}, {})
    running = snapshot.by_workload.get(key) or [x for x in snapshot.pods if (x.namespace, x.name) == (key.namespace, key.name)]
    if not running:
        return pod
    # A real pod has what admission adds, such as default requests and sidecars. Each of a StatefulSet gets new claims.
    newest = max(running, key=lambda each: str(each.status.get("startTime", "~")))
    return replace(newest, volumes={}) if target.kind == WORKLOADS["StatefulSet"] else newest


def _build_pod_from_requests(evidence: Evidence, requests: Mapping[str, str]) -> Pod:
    for name, amount in requests.items():
        if name not in ("cpu", "memory", "ephemeral-storage") and "/" not in name and not name.startswith("hugepages-"):
            raise _build_no_pod_error(f"{name[:60]} is not a resource")
        if not is_quantity(str(amount)) or parse_quantity(amount) < 0:
            raise _build_no_pod_error(f"{str(amount)[:60]} is not an amount of {name}")
    meta = {"name": "new", "namespace": evidence.scope.namespace or evidence.scope.client.namespace}
    return read_pod({"metadata": meta, "spec": {"containers": [{"resources": {"requests": requests, "limits": requests}}]}}, {})


def _build_no_pod_error(summary: str) -> UsageError:
    return UsageError("analytics/no-pod", summary, hint="sloth forecast --fit cpu=500m,memory=1Gi")
