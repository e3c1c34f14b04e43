"""Explains a diagnosis that found no cause: why the health is unknown, or which evidence supports `healthy`."""

from __future__ import annotations

from sloth.assistant.diagnosis.cluster_reader import Reader
from sloth.assistant.diagnosis.common_evidence import Facts
from sloth.assistant.diagnosis.merge_application_verdicts import list_healthy_parts
from sloth.assistant.diagnosis.pod_context_and_fix_builders import WORKLOADS, to_target
from sloth.assistant.diagnosis.status_summary_line import filter_live_pods
from sloth.assistant.diagnosis.workloads import list_pods_of
from sloth.health.logs.error_lines import has_warning_level
from sloth.kube import EVERYWHERE
from sloth.kube.wire import Object
from sloth.kube.workloads.find_hung_and_outdated_runs import is_run_once_kind
from sloth.kube.workloads.object_health import count_pods, is_sick, summarize_state
from sloth.kube.workloads.typed_view_base import part, parts, text
from sloth.model.text_formatting import format_short_list, pluralize

UNREADY_PODS = "not all pods are ready"


async def find_health_doubt(reader: Reader, facts: Facts, *, only_warns: bool = False) -> str:
    """Describe an observation that is not a cause but rules out the result `healthy`. Return "" if there is none."""
    if reader.surveyed:
        pods = filter_live_pods(await reader.list("pods", reader.surveyed))
        if any(summarize_state(pod)[0] != "good" for pod in pods):
            return UNREADY_PODS
        if not pods and reader.surveyed != EVERYWHERE and _list_idle_workloads(reader):  # a cluster has its nodes to be judged by
            return "no pod is running"
    elif reader.subject and (unproved := _explain_unproven_job(reader.subject)):
        return unproved
    for target, item in reader.examined.items():
        # Without a cause, a failed run is history, and a pending claim waits for its first pod.
        is_usual = reader.surveyed and (is_run_once_kind(item) or item["kind"] == "PersistentVolumeClaim")
        if not is_usual and is_sick(summarize_state(item, reader.now)[0]):
            return f"{target} is in the state {summarize_state(item, reader.now)[1]}"
    if doubt := _find_log_doubt(reader, facts, only_warns=only_warns):
        return doubt
    # Some object of a cluster always has a warning, so a routine look at all of it leaves them to the judge.
    if reader.is_thorough and any(warning.standing == "current" for warning in facts.warnings):
        return "a warning keeps coming"
    return ""


def _find_log_doubt(reader: Reader, facts: Facts, *, only_warns: bool) -> str:
    """Return why the logs leave the health uncertain.

    Healthy programs log errors too, so an application's verdict outweighs the logs.
    """
    errors = [error for error in facts.errors if error.standing == "current"]
    if not reader.complaint.reports_trouble:
        errors = [error for error in errors if not has_warning_level(error.text)]
        well = list_healthy_parts(reader.verdicts)
        errors = [error for error in errors if error.subject.partition(",")[0] not in well]
    if errors:
        return "a log has recent errors"
    return "a log has recent warnings" if only_warns else ""


async def describe_healthy_evidence(reader: Reader, facts: Facts) -> str:
    """Describe in one sentence the evidence for the result `healthy`."""
    if reader.surveyed:
        idle = _list_idle_workloads(reader)
        unjudged = f"Not evaluated, because idle: {format_short_list(idle, 'workloads')}." if idle else ""
        return f"{unjudged} {reader.coverage}".strip()
    if reader.verdicts:
        return "Evaluated with all parts of the application."
    pods = await list_pods_of(reader, reader.subject) if reader.subject else []
    if not pods:
        return "Evaluated without a pod or log." if reader.subject and reader.subject["kind"] in ("CronJob", "Job") else ""
    uids = {pod["metadata"].get("uid") for pod in pods}
    counts = [count for (uid, _, _), count in reader.counts.items() if uid in uids]
    if requests := sum(count.requests for count in counts):
        served = requests - sum(count.failed for count in counts)
        return f"It served {served} of {pluralize(requests, 'recent request')}."
    sources = "status and log" if facts.last_lines or facts.frequent_line else "status"
    containers = [container for pod in filter_live_pods(pods) for container in parts(pod["spec"], "containers")]
    is_unprobed = containers and not any(container.get("readinessProbe") for container in containers)
    return f"Evaluated from {sources}{'; no readiness probe' if is_unprobed else ''}."


def _explain_unproven_job(item: Object) -> str:
    """Return the reason why a Job or CronJob is not yet known to work."""
    if item["kind"] == "Job" and summarize_state(item)[0] == "good":  # it may hang
        return "it has not finished"
    if item["kind"] != "CronJob":
        return ""
    status = part(item, "status")
    active = parts(status, "active")
    started = text(status, "lastScheduleTime")
    succeeded = text(status, "lastSuccessfulTime")
    if not succeeded:
        return "no run has succeeded yet" if started or active else "it has not run yet"
    if len(active) > 1:
        return "its runs overlap"
    # A failed Job may have been deleted.
    return "its last run has reported no success" if started > succeeded and not active else ""


def _list_idle_workloads(reader: Reader) -> list[str]:
    return sorted(str(target) for target, item in reader.examined.items() if _is_idle(item))


def _is_idle(item: Object) -> bool:
    """Return whether a workload has neither pods nor a successful run, so that its health cannot be judged."""
    kind = to_target(item).kind
    if kind in WORKLOADS:
        return not count_pods(item)[1]
    if kind not in ("cronjobs.batch", "jobs.batch") or part(item, "status").get("active"):
        return False
    return bool(item["spec"].get("suspend") or _explain_unproven_job(item))
