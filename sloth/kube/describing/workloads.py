"""Describes workloads: Deployments, StatefulSets, DaemonSets, ReplicaSets, Jobs and CronJobs."""

from __future__ import annotations

from collections import Counter
from datetime import datetime

from sloth.kube.describing.description_blocks import Text, omit_keys
from sloth.kube.describing.pods import add_pod_template
from sloth.kube.describing.related_objects import RelatedObjects
from sloth.kube.selectors_patches_and_pages import format_label_selector
from sloth.kube.wire import Object
from sloth.kube.workloads import revisions
from sloth.kube.workloads.object_health import is_sick, read_state
from sloth.kube.workloads.typed_view_base import part

_COUNTS = (
    ("updatedReplicas", "new"), ("readyReplicas", "ready"), ("availableReplicas", "available"),
    ("updatedNumberScheduled", "new"), ("numberReady", "ready"), ("numberAvailable", "available"),
    ("active", "at work"), ("succeeded", "succeeded"), ("failed", "failed"),
)  # fmt: skip
_WANTED = {"DaemonSet": ("status", "desiredNumberScheduled"), "Job": ("spec", "completions")}


def describe_workload(item: Object, around: RelatedObjects, out: Text, now: datetime) -> None:
    """Add the pod counts, the strategy, the pod template, the stored revisions, and the unhealthy pods with their reasons."""
    spec = item["spec"]
    strategy = spec.get("strategy") or spec.get("updateStrategy") or {}
    rolling = [f"{key}={value}" for key, value in (strategy.get("rollingUpdate") or {}).items()]
    selector = {"matchLabels": spec.get("selector")} if item["kind"] == "ReplicationController" else spec.get("selector")
    phases = Counter(part(pod, "status").get("phase", "Pending") for pod in around.of("pods"))
    out.fields(
        [
            ("Pods", _format_replica_counts(item)),
            ("Phases", [f"{count} {phase}" for phase, count in sorted(phases.items())]),
            ("Paused", spec.get("paused") or spec.get("suspend")),
            ("Strategy", " ".join([str(strategy.get("type", "")), *rolling])),
            ("Service", spec.get("serviceName")),
            ("Selector", format_label_selector(selector or {})),
        ]
    )
    states = {pod["metadata"]["name"]: read_state(pod, now) for pod in around.of("pods")}
    sick = [
        [name, ": ".join(filter(None, (state.words, *state.messages)))] for name, state in states.items() if is_sick(state.tone)
    ]
    out.table("Pods not ready", [["POD", "WHY"], *sick])
    add_pod_template(out, part(spec, "template"), now)
    if item["kind"] in revisions.ROLLING and selector:
        _add_revisions(out, item, around)
    out.rest("Other settings", spec, "template", "replicas", "strategy", "updateStrategy", "serviceName", "selector", "paused")
    out.rest("Other status", part(item, "status"), "conditions", *(key for key, _ in _COUNTS))


def describe_cron_job(item: Object, around: RelatedObjects, out: Text, now: datetime) -> None:
    """Add the schedule, the last runs, and the templates of its Jobs and their pods."""
    spec = item["spec"]
    job = part(spec, "jobTemplate")
    out.fields([("Schedule", spec.get("schedule")), ("Time zone", spec.get("timeZone")), ("Suspended", spec.get("suspend"))])
    out.tree("Status", item.get("status"))
    add_pod_template(out, part(part(job, "spec"), "template"), now)
    out.rest("Job template", {**part(job, "metadata"), **omit_keys(part(job, "spec"), "template")})
    out.rest("Other settings", spec, "schedule", "timeZone", "suspend", "jobTemplate")


def _add_revisions(out: Text, item: Object, around: RelatedObjects) -> None:
    rows: list[list[object]] = [["REVISION", "KEPT IN", "PODS", "CHANGE-CAUSE"]]
    for each in revisions.list_revisions(item, around.of(revisions.locate_revisions(item)[0])):
        kept = each.kept_in
        number = f"{each.number}{' (current)' if each.current else ''}"
        pods = f"{part(kept, 'status').get('replicas', 0)} of {kept['spec'].get('replicas')}" if "spec" in kept else ""
        rows.append([number, f"{kept['kind']} {kept['metadata']['name']}", pods, each.cause])
    out.table("Revisions", rows)


def _format_replica_counts(item: Object) -> str:
    """Format the replica counters that the workload's kind has: `3 wanted: 3 new, 2 ready, 2 available`."""
    where, name = _WANTED.get(item["kind"], ("spec", "replicas"))
    wanted = (item.get(where) or {}).get(name)
    status = item.get("status") or {}
    counts = [f"{status[key]} {word}" for key, word in _COUNTS if status.get(key) is not None]
    return f"{1 if wanted is None else wanted} wanted: {', '.join(counts) or 'none made'}"
