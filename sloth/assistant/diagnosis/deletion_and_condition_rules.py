"""Diagnosis rules that apply to all kinds: deletions that do not finish, and status conditions."""

from __future__ import annotations

import re
from dataclasses import replace

from sloth.assistant.diagnosis.cause import Cause, create_evidence
from sloth.assistant.diagnosis.cluster_reader import Reader
from sloth.assistant.diagnosis.demote_unproven_fixes import SYMPTOM
from sloth.assistant.diagnosis.pod_context_and_fix_builders import SETTLING_SECONDS, build_cause, to_target
from sloth.assistant.object_lookup import Target
from sloth.kube.object_readiness import index_conditions
from sloth.kube.wire import Object
from sloth.kube.workloads.find_hung_and_outdated_runs import is_run_once_kind
from sloth.kube.workloads.health_result_type import RECONCILING
from sloth.kube.workloads.object_health import is_sick, read_state
from sloth.kube.workloads.typed_view_base import part, parts, text
from sloth.kube.workloads.unhealthy_state_to_finding import (
    SEVERITIES,
    find_problem,
    is_problem,
    measure_time_in_state,
    state_to_finding,
)
from sloth.model.finding import Finding
from sloth.model.severity import Severity


async def examine_deletion(reader: Reader, item: Object) -> list[Cause]:
    """Diagnose a deletion that does not finish.

    Removing a finalizer skips its clean-up, so the removal is never planned, and is suggested only if the finalizer's domain is
    unknown.
    """
    meta = item["metadata"]
    if item["kind"] == "Namespace" and (found := await _examine_namespace_deletion(reader, item)):
        return found
    above = part(await reader.get("namespaces", "", meta.get("namespace", "")) or {}, "metadata")
    age = max(reader.measure_age(each["deletionTimestamp"]) for each in (meta, above) if "deletionTimestamp" in each)
    weight = "fault" if age > SETTLING_SECONDS else "passing"
    finalizers = list(meta.get("finalizers") or ())
    if not finalizers:
        return []
    if "kubernetes.io/pvc-protection" in finalizers:
        pods = await reader.list("pods", meta["namespace"])
        claims = {x["metadata"]["name"]: [part(v, "persistentVolumeClaim") for v in parts(x["spec"], "volumes")] for x in pods}
        if users := [name for name, some in claims.items() if any(each.get("claimName") == meta["name"] for each in some)]:
            return [build_cause(item, "claim-in-use", f"its deletion waits for the pod {', '.join(users[:3])}", weight=weight)]
    known = {_get_domain(each.group) for each in await reader.client.resources(fresh=False)} | {"kubernetes.io", "k8s.io", ""}
    orphaned = all(_get_domain(each.rpartition("/")[0]) not in known for each in finalizers)
    guess = f"Remove the finalizers of {to_target(item)}" if orphaned else ""
    advice = "The controller that owns a finalizer removes it. Without it, what it would clean up stays."
    summary, evidence = (
        f"its deletion waits for the finalizer {', '.join(finalizers)}",
        create_evidence("status", f"deleted at {meta['deletionTimestamp']}"),
    )
    return [build_cause(item, "finalizer", summary, evidence, guess=guess, advice=advice, weight=weight)]


def _get_domain(name: str) -> str:
    return ".".join(name.split(".")[-2:])


async def _examine_namespace_deletion(reader: Reader, item: Object) -> list[Cause]:
    """Diagnose a terminating namespace from its conditions.

    Kubernetes defines the conditions in pkg/controller/namespace/deletion/status_condition_utils.go.
    """
    said = {name: text(each, "message") for name, each in index_conditions(item).items() if each.get("status") == "True"}
    if not said:
        return []
    namespace, leads = item["metadata"]["name"], []
    for kind in re.findall(r"(\S+?)\.? has \d+ resource", said.get("NamespaceContentRemaining", "")):
        leads += [Target(kind, namespace, name) for name in (await reader.list_names(kind, namespace) or [])[:5]]
    for group, version in re.findall(r"([a-z0-9.-]+)/(v\w+): ", said.get("NamespaceDeletionDiscoveryFailure", "")):
        leads.append(Target("apiservices.apiregistration.k8s.io", "", f"{version}.{group}"))
    evidence = create_evidence("status", *said.values())
    weight = "fault" if reader.measure_age(item["metadata"]["deletionTimestamp"]) > RECONCILING else "passing"
    return [build_cause(item, "namespace-terminating", "its deletion does not end", evidence, leads=tuple(leads), weight=weight)]


async def examine_conditions(reader: Reader, item: Object) -> list[Cause]:
    """Diagnose an object by its general health status, for a kind that has no rules of its own."""
    state = read_state(item)
    if not is_sick(state.tone):
        return []
    fresh = reader.surveyed and reader.measure_age(state.since) < SETTLING_SECONDS
    is_fault = is_problem(item, state, reader.now) and not fresh
    service = part(part(item, "spec"), "service") if item["kind"] == "APIService" else {}
    leads = (Target("services", service["namespace"], service["name"]),) if service else ()
    return [
        replace(_cause_from_finding(item, state_to_finding(item, state)), leads=leads, weight="fault" if is_fault else "passing")
    ]


def align_with_health_status(reader: Reader, item: Object, causes: list[Cause]) -> list[Cause]:
    """Give an object's causes the severity of its health status, and add a lasting problem that no rule has explained."""
    state = read_state(item)
    severity = max(SEVERITIES[state.tone], Severity.WARNING)
    causes = [replace(cause, severity=severity) for cause in causes]
    # Pods and runs may be history, which their own rules know.
    if item["kind"] == "Pod" or is_run_once_kind(item) or any(cause.weight in ("fault", "choice") for cause in causes):
        return causes
    problem = find_problem(item, reader.now)
    if problem is None or measure_time_in_state(item, state, reader.now) < RECONCILING:
        return causes
    leads = tuple(lead for cause in causes for lead in cause.leads)
    return [*causes, replace(_cause_from_finding(item, problem), leads=leads, doubt=SYMPTOM)]


def _cause_from_finding(item: Object, finding: Finding) -> Cause:
    return build_cause(item, finding.code, finding.summary, finding.evidence, severity=finding.severity)
