"""Diagnoses Deployments, StatefulSets, DaemonSets, Jobs and CronJobs from their status and their pods."""

from __future__ import annotations

import calendar
import re
from dataclasses import replace

from sloth.assistant.diagnosis import scheduling
from sloth.assistant.diagnosis.cause import Cause, create_evidence
from sloth.assistant.diagnosis.check_if_rollout_caused_fault import relate_causes_to_rollout
from sloth.assistant.diagnosis.cluster_reader import Reader
from sloth.assistant.diagnosis.demote_unproven_fixes import MAY_BE_MEANT
from sloth.assistant.diagnosis.explain_rejected_pods import explain_refusal
from sloth.assistant.diagnosis.find_traffic_dropping_settings import check_governing_service
from sloth.assistant.diagnosis.network_policies import list_service_pods
from sloth.assistant.diagnosis.pod_context_and_fix_builders import (
    CONTROL_PLANE,
    SETTLING_SECONDS,
    WORKLOADS,
    Case,
    build_cause,
    build_patch_fix,
    build_suspicion,
    find_owner,
    get_pod_template,
    to_target,
)
from sloth.assistant.diagnosis.pods import examine_pods
from sloth.assistant.diagnosis.symptoms import find_workload_symptoms
from sloth.health.addons import HOLD_LABEL, name_owning_entry
from sloth.kube.object_readiness import health, index_conditions
from sloth.kube.wire import Object
from sloth.kube.workloads.find_hung_and_outdated_runs import measure_hung_run_age
from sloth.kube.workloads.find_pod_workload import is_controlled_by
from sloth.kube.workloads.object_health import read_state, summarize_state
from sloth.kube.workloads.object_relations import controller
from sloth.kube.workloads.times import format_duration
from sloth.kube.workloads.typed_view_base import number, part, parts, text
from sloth.kube.workloads.unhealthy_state_to_finding import find_problem
from sloth.model.severity import Severity

KINDS_WITH_PODS = (*WORKLOADS, "jobs.batch", "cronjobs.batch", "pods")
_RECENT_FAILURE_SECONDS = 86400  # seconds for which a failed Job is news


async def list_own_pods(reader: Reader, item: Object) -> list[Object]:
    """Return the pods that `item` controls. Selectors of workloads may overlap, so the owner's name decides."""
    selector = part(part(item, "spec"), "selector")
    selector = {"matchLabels": selector} if item["kind"] == "ReplicationController" else selector
    pods = await reader.list("pods", item["metadata"]["namespace"], selector) if selector or item["kind"] == "Job" else []
    return [each for each in pods if is_controlled_by(each, item)]


async def list_pods_of(reader: Reader, item: Object) -> list[Object]:
    """Return the pods of a workload or Service, or of a CronJob's latest Job that has pods. For a pod, return that pod."""
    kind = to_target(item).kind
    if kind == "services":
        return await list_service_pods(reader, item)
    if kind == "pods":
        return [item]
    if kind == "cronjobs.batch":
        for job in reversed((await _list_jobs(reader, item))[-2:]):
            if pods := await list_own_pods(reader, job):
                return pods
        return []
    return await list_own_pods(reader, item) if kind in KINDS_WITH_PODS else []


async def _list_jobs(reader: Reader, cron_job: Object) -> list[Object]:
    """Return the Jobs of a CronJob, oldest first."""
    jobs = await reader.list("jobs.batch", cron_job["metadata"]["namespace"])
    own = [each for each in jobs if (controller(each) or {}).get("uid") == cron_job["metadata"]["uid"]]
    return sorted(own, key=lambda each: text(each["metadata"], "creationTimestamp"))


async def examine_workload(reader: Reader, item: Object) -> list[Cause]:
    spec, status, pods = item["spec"], part(item, "status"), await list_own_pods(reader, item)
    causes, state = await examine_pods(reader, pods), health(item)
    case, label = Case(reader, item, get_pod_template(item)), f"{item['metadata']['namespace']}/{item['metadata']['name']}"
    is_daemon = item["kind"] == "DaemonSet"
    wanted = number(status, "desiredNumberScheduled") if is_daemon else number(spec, "replicas", 1)
    updated = number(status, "updatedNumberScheduled" if is_daemon else "updatedReplicas")
    causes += await check_governing_service(reader, item) if reader.is_thorough and not name_owning_entry(item) else []
    if is_daemon:
        causes += await _check_daemonset_coverage(case, wanted)
    elif not wanted and HOLD_LABEL in part(item["metadata"], "labels"):
        advice = "A start would spoil the copy of its volumes. `sloth health` says when it is overdue, and how to start it."
        return [*causes, build_cause(item, "scaled-to-zero", "a backup has stopped it", advice=advice, weight="choice")]
    elif not wanted:
        fix = build_patch_fix(item, f"Scale {label} to 1", {"spec": {"replicas": 1}})
        return [*causes, build_cause(item, "scaled-to-zero", "it is scaled to 0 replicas", fix=fix, weight="choice")]
    if spec.get("paused") and updated < wanted:
        fix = build_patch_fix(item, f"Resume the rollout of {label}", {"spec": {"paused": False}})
        return [
            *causes,
            build_cause(item, "rollout-paused", f"its rollout is paused, with {updated} of {wanted} pods updated", fix=fix),
        ]
    strategy = part(spec, "updateStrategy")
    if updated < wanted and (strategy.get("type") == "OnDelete" or part(strategy, "rollingUpdate").get("partition")):
        summary = f"only {updated} of {wanted} pods are updated, as its updateStrategy says (OnDelete or a partition)"
        causes.append(build_cause(item, "rollout-held", summary, weight="choice"))
    if state.word == "Current":
        return causes
    if len(pods) < wanted or updated < wanted:
        causes += await _check_rejected_pods(case, item, max(wanted - len(pods), 1))
    if any(each.weight == "fault" for each in causes):
        return causes
    if state.word == "Failed" and all(each.weight == "suspicion" for each in causes):
        return await relate_causes_to_rollout(
            case, [build_cause(item, "rollout-stalled", "its rollout has stalled", create_evidence("status", state.why))]
        )
    return causes or [build_cause(item, "under-way", f"it is on its way: {state.why}", leads=(CONTROL_PLANE,), weight="passing")]


async def _check_rejected_pods(case: Case, item: Object, missing: int) -> list[Cause]:
    events = await case.reader.list_events(item) if item["kind"] != "Deployment" else []
    refusals = [each.detail for each in find_workload_symptoms(item, events) if each.branch == "refusal"]
    return await relate_causes_to_rollout(case, [await explain_refusal(case, refusals[0], missing)]) if refusals else []


async def _check_daemonset_coverage(case: Case, wanted: int) -> list[Cause]:
    """Report nodes that a DaemonSet skips without any message. Many DaemonSets target nodes that a cluster may not have."""
    if not case.reader.is_thorough and wanted:
        return []
    nodes = await case.reader.list("nodes")
    matching = [each for each in nodes if scheduling.matches_node(case.spec, each)]
    if nodes and not matching:
        cause = scheduling.explain_node_selector(case, nodes, ())
        return [cause if cause.guess else replace(cause, weight="choice")]
    tainted = [each for each in matching if scheduling.list_deliberate_taints(case.spec, each)]
    if not tainted:
        left_out = [each["metadata"]["name"] for each in nodes if each not in matching]
        summary = f"it has no pod on {', '.join(left_out[:5])}: its node selector or affinity does not match there"
        evidence = create_evidence(
            "spec", *(f"nodeSelector {key}={value}" for key, value in part(case.spec, "nodeSelector").items())
        )
        return [build_suspicion(case.owner, "node-selector", summary, MAY_BE_MEANT, evidence)] if left_out else []
    if not wanted:
        return [replace(scheduling.explain_taint(case, tainted, ()), weight="choice")]
    taints = sorted({taint["key"] for each in tainted for taint in scheduling.list_deliberate_taints(case.spec, each)})
    summary = (
        f"it has no pod on {', '.join(x['metadata']['name'] for x in tainted[:5])}: it does not tolerate {', '.join(taints)}"
    )
    return [build_suspicion(case.owner, "taint", summary, MAY_BE_MEANT)]


async def examine_job(reader: Reader, job: Object) -> list[Cause]:
    found, status = index_conditions(job), part(job, "status")
    if read_state(job).code == "job-complete":
        return []
    if job["spec"].get("suspend"):
        return [_explain_suspension(job)]
    failed = next((found[x] for x in ("Failed", "FailureTarget") if found.get(x, {}).get("status") == "True"), None)
    if failed and reader.surveyed and reader.measure_age(failed.get("lastTransitionTime")) > _RECENT_FAILURE_SECONDS:
        return []
    pods = await list_own_pods(reader, job)
    # While another attempt runs, earlier ones are no fault.
    active = [each for each in pods if part(each, "status").get("phase") in ("Pending", "Running")]
    causes = await examine_pods(reader, pods if failed or not active else active)
    case = Case(reader, await find_owner(reader, job), get_pod_template(job))
    if not failed:
        if job["spec"].get("parallelism") == 0:
            return [case.conclude("scaled-to-zero", "its parallelism is 0, so it starts no pod", weight="choice")]
        if held := _find_blocking_sidecar(case, active):
            return [held, *(each for each in causes if each.code not in ("starting", "pod-stuck"))]
        return causes or ([] if status.get("active") else await _check_rejected_pods(case, job, 1))
    evidence = create_evidence("status", f"Job {job['metadata']['name']}: {text(failed, 'message')}")
    if failed.get("reason") == "DeadlineExceeded":
        summary = f"it was ended at its activeDeadlineSeconds of {job['spec'].get('activeDeadlineSeconds')}"
        return [case.conclude("job-deadline", summary, evidence, advice="Raise the deadline, or find what slows it down.")]
    causes = [replace(each, evidence=(*each.evidence, *evidence)) for each in causes if each.weight == "fault"]
    advice = "Its pods are gone. With `restartPolicy: Never` they stay, with their logs."
    return causes or [case.conclude("job-failed", "it has failed", evidence, advice=advice)]


async def examine_cron_job(reader: Reader, item: Object) -> list[Cause]:
    """Diagnose a CronJob from its latest runs only: the active Job and the last finished Job."""
    if item["spec"].get("suspend"):
        return [_explain_suspension(item)]
    if _is_impossible_schedule(text(item["spec"], "schedule")):
        summary = f"its schedule {item['spec']['schedule']} names a day that does not exist, so it never runs"
        return [build_cause(item, "schedule-impossible", summary, weight="choice")]
    jobs = await _list_jobs(reader, item)
    active = [each for each in jobs if summarize_state(each)[0] == "good"]
    ended = [each for each in jobs if each not in active]
    causes = [cause for job in (*active[-1:], *ended[-1:]) for cause in await examine_job(reader, job)]
    is_explained = any(each.weight == "fault" or each.code == "job-sidecar" for each in causes)
    if not is_explained and (seconds := measure_hung_run_age(item, jobs, reader.now)):
        hung_job = active[-1]["metadata"]["name"]
        summary = f"its Job {hung_job} has not ended for {format_duration(seconds)}, so the later runs were skipped"
        advice = f"To end that run: `sloth kube delete job {hung_job} --namespace {to_target(item).namespace}`"
        return [build_cause(item, "job-still-running", summary, advice=advice, severity=Severity.WARNING)]
    if any(each.weight == "fault" for each in causes) or not reader.is_thorough:
        return causes
    events = [x for x in await reader.list_events(item) if reader.measure_age(x.get("lastTimestamp")) < 30 * SETTLING_SECONDS]
    reason, evidence = (text(events[0], "reason"), create_evidence("event", text(events[0], "message"))) if events else ("", ())
    if reason == "JobAlreadyActive" and active:
        summary = f"its Job {active[-1]['metadata']['name']} still runs, and concurrencyPolicy Forbid allows no second"
        held = [replace(each, evidence=create_evidence("effect", summary)) for each in causes if each.code == "job-sidecar"]
        return held or [build_cause(item, "job-still-running", summary, evidence, weight="choice")]
    if events and events[0].get("type") == "Warning":
        return [build_cause(item, "schedule-missed", "it does not start its Jobs", evidence)]
    last = part(item, "status").get("lastScheduleTime") or "never"
    zone = item["spec"].get("timeZone") or "the controller's time zone"
    summary = f"its schedule is {item['spec'].get('schedule')} in {zone}; last run: {last}"
    if 0 < number(item["spec"], "startingDeadlineSeconds") < 10:  # kubernetes.io, "CronJob", Job creation
        words = f"its startingDeadlineSeconds is only {item['spec']['startingDeadlineSeconds']}, so runs may be skipped"
        causes.append(build_suspicion(item, "schedule-missed", words, "no event says that one was"))
    if active and item["spec"].get("concurrencyPolicy") == "Forbid":
        words = f"its Job {active[-1]['metadata']['name']} still runs, and concurrencyPolicy Forbid allows no second"
        causes.append(build_suspicion(item, "job-still-running", words, "no event says that a run was skipped"))
    return [*causes, build_cause(item, "schedule", summary, leads=(CONTROL_PLANE,), weight="passing")]


def _is_impossible_schedule(schedule: str) -> bool:
    found = re.fullmatch(r"\S+ \S+ (\d\d) (0?[1-9]|1[0-2]) [*?]", schedule)
    return bool(found and int(found[1]) > calendar.monthrange(2000, int(found[2]))[1])  # a leap year


def _find_blocking_sidecar(case: Case, pods: list[Object]) -> Cause | None:
    """Find a container that keeps a Job running after another has finished."""
    for pod in pods:
        states = {each["name"]: part(each, "state") for each in parts(part(pod, "status"), "containerStatuses")}
        done = [name for name, state in states.items() if part(state, "terminated").get("exitCode") == 0]
        running = [name for name, state in states.items() if "running" in state]
        if done and running:
            summary = f"container {done[0]} has finished, but {running[0]} still runs, so the Job does not complete"
            advice = "A sidecar belongs in initContainers, with `restartPolicy: Always`."
            cause = build_suspicion(case.owner, "job-sidecar", summary, "that container may still have work", advice=advice)
            return replace(cause, weight="fault") if find_problem(pod, case.reader.now) else cause
    return None


def _explain_suspension(item: Object) -> Cause:
    fix = build_patch_fix(item, f"Resume {to_target(item)}", {"spec": {"suspend": False}})
    return build_cause(item, "suspended", "it is suspended", fix=fix, weight="choice")
