"""Diagnoses autoscalers that do not scale, and disruption budgets that allow no eviction."""

from __future__ import annotations

from dataclasses import replace

from sloth.assistant.diagnosis.cause import Cause, create_evidence
from sloth.assistant.diagnosis.cluster_reader import Reader
from sloth.assistant.diagnosis.demote_unproven_fixes import MAY_BE_MEANT
from sloth.assistant.diagnosis.find_traffic_dropping_settings import check_selects_pods
from sloth.assistant.diagnosis.pod_context_and_fix_builders import (
    Case,
    build_cause,
    build_patch_fix,
    build_suspicion,
    find_owner,
    get_pod_template,
    to_target,
)
from sloth.assistant.object_lookup import Target, find_similar_name
from sloth.kube.object_readiness import index_conditions
from sloth.kube.wire import Object
from sloth.kube.workloads.disruption_budgets import OWN_WORKLOADS, allowed, is_operator_managed
from sloth.kube.workloads.typed_view_base import number, part, parts, text
from sloth.model.change import Mend, RunOperation

_METRICS = Target("apiservices.apiregistration.k8s.io", "", "v1beta1.metrics.k8s.io")
_FIRST_METRICS_SECONDS = 180  # seconds until new pods have some
_USUAL_REQUESTS = {"cpu": "100m", "memory": "128Mi"}


async def examine_autoscaler(reader: Reader, item: Object) -> list[Cause]:
    """Diagnose a HorizontalPodAutoscaler from its conditions. See kubernetes, pkg/controller/podautoscaler/horizontal.go."""
    found, scaled, namespace = index_conditions(item), item["spec"]["scaleTargetRef"], item["metadata"]["namespace"]
    scalable, active = found.get("AbleToScale", {}), found.get("ScalingActive", {})
    kind = to_target({"apiVersion": "apps/v1", **scaled, "metadata": scaled}).kind
    if scalable.get("reason") == "FailedGetScale":
        names = await reader.list_names(kind, namespace) or []
        near = "" if scaled["name"] in names else find_similar_name(scaled["name"], names)
        guess = f"Let {to_target(item)} scale {near}" if near else ""
        summary = f"it cannot find the {scaled['kind']} {scaled['name']} that it should scale"
        return [
            build_cause(item, "autoscaler-target", summary, create_evidence("status", text(scalable, "message")), guess=guess)
        ]
    if found.get("ScalingLimited", {}).get("reason") == "TooManyReplicas" and active.get("status") == "True":
        summary = f"it wants more than its maxReplicas of {item['spec']['maxReplicas']}"
        advice = "Raise maxReplicas." if item["spec"]["maxReplicas"] > 1 else "Raise it only if the program may run twice."
        return [build_cause(item, "autoscaler-at-maximum", summary, advice=advice, weight="choice")]
    if active.get("status") != "False" or active.get("reason") == "ScalingDisabled":
        return (
            await _check_autoscaler_settings(reader, item, Target(kind, namespace, scaled["name"])) if reader.is_thorough else []
        )
    evidence, workload = create_evidence("status", text(active, "message")), await reader.get(kind, namespace, scaled["name"])
    causes = _check_resource_requests(item, Case(reader, workload, get_pod_template(workload))) if workload else []
    apis = await reader.list_names(_METRICS.kind)
    if "Resource" in text(active, "reason") and apis is not None and _METRICS.name not in apis:
        install = RunOperation(verb="addons-install", values={"name": "metrics-server"})
        fix = Mend(title="Install the addon metrics-server", changes=(install,)) if reader.scope.reaches_nodes else None
        summary = "it gets no metrics, because the cluster has no metrics-server"
        causes.append(build_cause(item, "no-metrics-server", summary, evidence, fix=fix))
    weight = "fault" if reader.measure_age(active.get("lastTransitionTime")) > _FIRST_METRICS_SECONDS else "passing"
    leads = (_METRICS, *([to_target(workload)] if workload else []))
    return causes or [build_cause(item, "no-metrics", "it gets no metrics", evidence, leads=leads, weight=weight)]


async def _check_autoscaler_settings(reader: Reader, item: Object, scaled: Target) -> list[Cause]:
    spec, odd = item["spec"], []
    if number(spec, "minReplicas", 1) == spec["maxReplicas"]:
        odd.append(f"its minReplicas and maxReplicas are both {spec['maxReplicas']}")
    for way in ("scaleUp", "scaleDown"):
        if part(part(spec, "behavior"), way).get("selectPolicy") == "Disabled":
            odd.append(f"its {way} is disabled")
    for other in await reader.list("horizontalpodautoscalers", scaled.namespace):
        if other["spec"]["scaleTargetRef"] == spec["scaleTargetRef"] and to_target(other) != to_target(item):
            odd.append(f"{to_target(other)} scales the same workload")
    causes = [build_suspicion(item, "autoscaler-setting", summary, MAY_BE_MEANT) for summary in odd]
    if reader.asked == to_target(item):
        causes.append(build_cause(item, "scales", f"it scales {scaled}", leads=(scaled,), weight="passing"))
    return causes


def _check_resource_requests(item: Object, case: Case) -> list[Cause]:
    metrics = [part(each, "resource") for each in parts(item["spec"], "metrics")]
    for name in (each["name"] for each in metrics if part(each, "target").get("type") == "Utilization"):
        for container in parts(case.spec, "containers"):
            if not any(name in part(part(container, "resources"), side) for side in ("requests", "limits")):
                own, usual = replace(case, name=container["name"]), _USUAL_REQUESTS.get(name)
                fix = own.build_container_fix(
                    f"Let {own.label} request {usual} of {name}", {"resources": {"requests": {name: usual}}}
                )
                summary = f"{own.who} requests no {name}, so its autoscaler cannot reckon a percentage"
                return [own.conclude("no-requests", summary, (), fix if usual else None, affects=(str(to_target(item)),))]
    return []


async def examine_disruption_budget(reader: Reader, budget: Object) -> list[Cause]:
    """Diagnose a disruption budget that allows no eviction. This is a fault once the budget keeps a pod on a cordoned node."""
    status = part(budget, "status")
    expected, healthy, needed = (number(status, each) for each in ("expectedPods", "currentHealthy", "desiredHealthy"))
    if not expected and reader.is_thorough:
        return await check_selects_pods(reader, budget, part(budget["spec"], "selector"))
    if allowed(budget) or not expected:
        return []
    pods = await reader.list("pods", budget["metadata"]["namespace"], budget["spec"].get("selector"))
    cordoned = {each["metadata"]["name"] for each in await reader.list("nodes") if part(each, "spec").get("unschedulable")}
    held = sorted(cordoned & {text(each["spec"], "nodeName") for each in pods})
    evidence = create_evidence("status", f"{healthy} of {expected} pods are healthy, {needed} must be")
    summary = f"it allows no eviction, which blocks {f'the drain of {held[0]}' if held else 'drains'}"
    if needed < expected:
        leads = tuple({to_target(await find_owner(reader, each)) for each in pods[:20]})
        return [build_cause(budget, "budget-blocks", summary, evidence, leads=leads, weight="choice" if held else "passing")]
    workloads = [each for kind in OWN_WORKLOADS for each in await reader.list(kind, budget["metadata"]["namespace"])]
    if is_operator_managed(budget, workloads, pods):
        if not held:
            return []
        advice = "An operator seems to keep it, and lifts it when its data is safe elsewhere. Its log says what it waits for."
        return [replace(build_cause(budget, "budget-blocks", summary, evidence, weight="fault"), advice=advice)]
    fix = build_patch_fix(
        budget, f"Let {to_target(budget)} allow one pod to go", {"spec": {"minAvailable": None, "maxUnavailable": 1}}
    )
    cause = build_cause(budget, "budget-blocks", summary, evidence, fix=fix, weight="fault" if held else "choice")
    if expected == 1:
        advice = "With one replica, that interrupts its service."
        return [replace(cause, fix=None, guess=fix.title, advice=advice)]
    return [cause]
