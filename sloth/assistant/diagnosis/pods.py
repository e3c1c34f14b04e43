"""Finds the causes of unhealthy pods. One pod of each group is examined, with the rules that match its symptom."""

from __future__ import annotations

import re
from collections import defaultdict
from collections.abc import Sequence
from dataclasses import replace

from sloth.assistant.diagnosis import scheduling
from sloth.assistant.diagnosis.cause import Cause, create_evidence
from sloth.assistant.diagnosis.check_if_rollout_caused_fault import relate_causes_to_rollout
from sloth.assistant.diagnosis.cluster_reader import Reader, gather_lists
from sloth.assistant.diagnosis.deletion_and_condition_rules import examine_deletion
from sloth.assistant.diagnosis.demote_unproven_fixes import REPLACED
from sloth.assistant.diagnosis.explain_container_crashes import explain_crash, explain_start_failure, explain_tiny_memory_limit
from sloth.assistant.diagnosis.explain_image_pull_failure import explain_pull_failure
from sloth.assistant.diagnosis.find_causes_in_logs import explain_log, quote_log
from sloth.assistant.diagnosis.missing_references import explain_broken_reference
from sloth.assistant.diagnosis.pod_context_and_fix_builders import SETTLING_SECONDS, Case, find_owner
from sloth.assistant.diagnosis.probes import explain_unready
from sloth.assistant.diagnosis.symptoms import Symptom, find_pod_symptoms
from sloth.assistant.object_lookup import Target
from sloth.kube.object_readiness import has_ready_condition, index_conditions
from sloth.kube.wire import Object
from sloth.kube.workloads.object_health import (
    find_blocking_init_container,
    is_leftover_pod,
    is_sick,
    list_container_statuses,
    list_crash_looping,
    summarize_state,
)
from sloth.kube.workloads.object_relations import controller
from sloth.kube.workloads.typed_view_base import Map, part, parts, text

_MOST_GROUPS = 60  # each costs requests for events and logs
_RECENT, _SLOW = 600, 300  # seconds: an eviction is news for ten minutes; a start that takes longer is stuck


async def examine_pods(reader: Reader, pods: Sequence[Object]) -> list[Cause]:
    suspects = [(pod, state) for pod in pods if (state := _describe_unhealthy_state(reader, pod))]
    nodes = await reader.list("nodes") if suspects else []
    down = {x["metadata"]["name"] for x in nodes if not has_ready_condition(x)}
    groups = defaultdict(list)
    for pod, state in sorted(suspects, key=lambda each: text(each[0]["metadata"], "creationTimestamp")):
        node = text(pod["spec"], "nodeName")
        groups[(controller(pod) or pod["metadata"]).get("uid"), state, node if node in down else ""].append(pod)
    if len(groups) > _MOST_GROUPS:
        reader.gaps.append(f"{len(groups) - _MOST_GROUPS} of {len(groups)} groups of sick pods: ask about a namespace")
    # Of pods that have ended the newest says most; of the others the oldest, which has had the most time.
    chosen = [(some[-1 if _has_failed(some[0]) else 0], bool(key[2])) for key, some in list(groups.items())[:_MOST_GROUPS]]
    return await gather_lists(_examine_pod(reader, pod, node_is_down=is_down) for pod, is_down in chosen)


def _has_failed(pod: Map) -> bool:
    return part(pod, "status").get("phase") == "Failed"


def _describe_unhealthy_state(reader: Reader, pod: Object) -> str:
    tone, words = summarize_state(pod, reader.now)
    if pod["metadata"].get("deletionTimestamp"):
        return "Terminating" if reader.measure_age(pod["metadata"]["deletionTimestamp"]) > SETTLING_SECONDS else ""
    if part(pod, "status").get("phase") == "Succeeded":
        return ""
    return words if is_sick(tone) else ""


async def _examine_pod(reader: Reader, pod: Object, *, node_is_down: bool) -> list[Cause]:
    case = Case(reader, await find_owner(reader, pod), pod)
    node = Target("nodes", "", text(pod["spec"], "nodeName"))
    if node_is_down and not _has_failed(pod):
        return [case.conclude("node-not-ready", f"its pod is on node {node.name}, which is not ready", leads=(node,))]
    if pod["metadata"].get("deletionTimestamp"):
        stuck = case.conclude("pod-not-ending", f"the kubelet has not ended its pod {pod['metadata']['name']}", leads=(node,))
        return await examine_deletion(reader, pod) or [stuck]
    case = replace(case, events=await reader.list_events(pod))
    looping = [each["name"] for each in list_crash_looping(pod, reader.now)]
    symptoms = [each for each in find_pod_symptoms(pod, case.events) if each.container not in looping]
    if any(
        "running" in part(each, "state") for each in list_container_statuses(pod)
    ):  # then its mounts and its network work by now
        symptoms = [each for each in symptoms if each.branch not in ("mount", "sandbox")]
    symptoms += [Symptom("crash", "", container=name) for name in looping]
    causes = [await _explain_symptom(replace(case, name=each.container), each) for each in symptoms]
    causes = causes or [await _explain_without_symptom(case, node)]
    manager = text(controller(pod) or {}, "kind")
    if manager not in ("", "Job") and is_leftover_pod(text(pod["status"], "phase"), manager):
        # It was replaced, and stays only as a record.
        ended = min(
            map(reader.measure_age, (x.get("lastTransitionTime") for x in index_conditions(pod).values())), default=_RECENT
        )
        causes = [
            x if x.code == "storage-limit" and ended < _RECENT else replace(x, weight="suspicion", doubt=REPLACED, leads=())
            for x in causes
        ]
    return await relate_causes_to_rollout(case, causes)


async def _explain_symptom(case: Case, symptom: Symptom) -> Cause:
    if symptom.branch not in ("gate", "scheduling") and (
        found := explain_tiny_memory_limit(case, create_evidence("status", symptom.detail))
    ):
        return found
    match symptom.branch:
        case "gate":
            return scheduling.explain_scheduling_gate(case)
        case "scheduling":
            return await scheduling.explain_unschedulable(case, symptom.detail)
        case "image":
            return await explain_pull_failure(case, symptom)
        case "crash":
            return await explain_crash(case)
        case "start":
            return await explain_start_failure(case, symptom)
        case "probe":
            return await explain_unready(case)
    return await _explain_pod_level_symptom(case, symptom)


async def _explain_pod_level_symptom(case: Case, symptom: Symptom) -> Cause:
    """Explain a symptom that the kubelet reports for the whole pod, such as an eviction or a failed mount."""
    message, node = symptom.detail, Target("nodes", "", text(case.spec, "nodeName"))
    young = case.reader.measure_age(case.pod["metadata"].get("creationTimestamp")) < SETTLING_SECONDS
    evidence, weight = create_evidence("event", message), "passing" if young else "fault"
    if symptom.branch == "eviction" and re.search(r"exceed(s|ed) (the|its)", message):
        advice = "Raise its limit of ephemeral-storage or the sizeLimit of its emptyDir, or let it write less."
        return case.conclude("storage-limit", "its pod was evicted: it wrote more than its limit", evidence, advice=advice)
    if symptom.branch == "eviction":
        return case.conclude("evicted", f"node {node.name} ran short and evicted its pod", evidence, leads=(node,))
    if symptom.branch == "sandbox":
        summary = f"node {node.name} cannot set up the network or sandbox of its pod"
        return case.conclude("sandbox-failed", summary, evidence, leads=(node,), weight=weight)
    if symptom.branch != "mount":
        return case.conclude("pod-failed", "its pod has failed", create_evidence("status", message))
    if found := await explain_broken_reference(case, message, "event"):
        return found
    if "Multi-Attach" in message:
        advice = "A ReadWriteOnce volume serves one node: run one replica, with the strategy Recreate."
        return case.conclude("volume-in-use", "its volume is attached to another node", evidence, advice=advice, weight=weight)
    if "hostPath type check failed" in message:
        return case.conclude("host-path", f"its hostPath is not found on node {node.name}, or is of another type", evidence)
    return case.conclude("mount-failed", "a volume of its pod cannot be mounted", evidence, weight=weight)


async def _explain_without_symptom(case: Case, node: Target) -> Cause:
    """Return the cause for an unhealthy pod when no status and no event says what is wrong."""
    pod, age = case.pod, case.reader.measure_age(case.pod["metadata"].get("creationTimestamp"))
    if not node.name:
        return scheduling.explain_not_scheduled(case)
    nodes = await case.reader.list_names("nodes")
    if nodes and node.name not in nodes and not list_container_statuses(pod):
        return case.conclude("node-not-found", f"its pod has the nodeName {node.name}, and that node is not found")
    if init := find_blocking_init_container(pod):
        case, log = replace(case, name=init), await case.reader.read_log(pod, init)
        slow = age > (_SLOW if case.reader.surveyed else SETTLING_SECONDS)
        found = await explain_log(case, log, (), ended=False) if age > SETTLING_SECONDS else None
        weight = "fault" if slow else "passing"
        return found or case.conclude("init-running", f"{case.who} has not finished", quote_log(log), weight=weight)
    for status in parts(part(pod, "status"), "containerStatuses"):
        if "running" in part(status, "state") and not status.get("ready"):
            return await explain_unready(replace(case, name=status["name"]))
    for gate in (text(each, "conditionType") for each in parts(case.spec, "readinessGates")):
        if index_conditions(pod).get(gate, {}).get("status") != "True" and age > SETTLING_SECONDS:
            return case.conclude("readiness-gate", f"no controller has passed its readiness gate {gate}")
    evidence = create_evidence("event", *(text(each, "message") for each in case.events[:1]))
    if age < _SLOW:
        return case.conclude(
            "starting", "its pod is starting", evidence, weight="passing", leads=(node,) * (age > SETTLING_SECONDS)
        )
    return case.conclude("pod-stuck", f"its pod stays {summarize_state(pod)[1]} on node {node.name}", evidence, leads=(node,))
