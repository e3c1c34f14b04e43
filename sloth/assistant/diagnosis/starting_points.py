"""Chooses where a diagnosis starts: at an object and its related objects, the whole cluster, a connection, or a drain."""

from __future__ import annotations

import asyncio
from collections.abc import Sequence
from dataclasses import dataclass, replace

from sloth.assistant.diagnosis.cause import Cause
from sloth.assistant.diagnosis.check_gateway_references import list_routes
from sloth.assistant.diagnosis.cluster_reader import Reader, gather_lists, get_labels
from sloth.assistant.diagnosis.demote_unproven_fixes import UNPROBED
from sloth.assistant.diagnosis.explain_rejected_pods import WEBHOOKS
from sloth.assistant.diagnosis.find_faults_in_running_pods import inspect_running_pods
from sloth.assistant.diagnosis.ingresses import list_backends
from sloth.assistant.diagnosis.list_other_unhealthy_objects import list_unhealthy_objects
from sloth.assistant.diagnosis.merge_application_verdicts import examine_applications
from sloth.assistant.diagnosis.missing_references import list_referenced_names
from sloth.assistant.diagnosis.network_policies import check_dns_policy, check_policies
from sloth.assistant.diagnosis.pod_context_and_fix_builders import (
    CONTROL_PLANE,
    DNS,
    KUBELET,
    MACHINES,
    NETWORK,
    WORKLOADS,
    Case,
    build_cause,
    find_owner,
    get_pod_template,
    to_target,
)
from sloth.assistant.diagnosis.pods import examine_pods
from sloth.assistant.diagnosis.service_calls import check_path_to_service, check_resolver
from sloth.assistant.diagnosis.services import check_target_ports
from sloth.assistant.diagnosis.workloads import list_pods_of
from sloth.assistant.object_lookup import Target
from sloth.assistant.probing.in_container_network_probes import probe_service_connection, probe_service_dns
from sloth.kube import EVERYWHERE
from sloth.kube.wire import Object
from sloth.kube.workloads.disruption_budgets import allowed
from sloth.kube.workloads.object_health import summarize_state
from sloth.kube.workloads.object_relations import controller, selects
from sloth.kube.workloads.triage import Allow, triage
from sloth.kube.workloads.typed_view_base import part

_IN_NAMESPACES = (
    *WORKLOADS, "cronjobs.batch", "jobs.batch", "services", "ingresses", "persistentvolumeclaims", "horizontalpodautoscalers",
    "poddisruptionbudgets",
)  # fmt: skip
_MOST_KUBELETS = 20
_OF_CLUSTER = ("nodes", "namespaces", "apiservices", *WEBHOOKS)


@dataclass(frozen=True)
class Start:
    """The starting point of a diagnosis: objects and leads to examine, and causes whose leads must be followed."""

    objects: Sequence[Object] = ()
    leads: Sequence[Target] = ()
    causes: Sequence[Cause] = ()


async def start_survey(reader: Reader, namespace: str = EVERYWHERE) -> Start:
    whole, reader.surveyed = namespace == EVERYWHERE, namespace
    pods, found, below = await asyncio.gather(
        reader.try_list("pods", namespace),
        gather_lists(reader.list(kind, namespace) for kind in (*_IN_NAMESPACES, *_OF_CLUSTER * whole)),
        gather_lists([reader.read_machines()] if whole else []),
    )
    if pods is None and whole:
        own = reader.scope.namespace or reader.client.namespace
        reader.unread.clear()
        reader.gaps.append(f"other namespaces, which you may not read: only {own} was examined")
        return await start_survey(reader, own)
    found += await list_unhealthy_objects(reader, namespace)
    # A Job's pods are judged by their Job, and a Job by its CronJob.
    loose = [each for each in pods or () if (controller(each) or {}).get("kind") != "Job"]
    found = [each for each in found if (controller(each) or {}).get("kind") != "CronJob"]
    found += [
        each for each in loose if (controller(each) or {}).get("apiVersion") != "apps/v1" and summarize_state(each)[0] == "good"
    ]
    reader.limits.append(UNPROBED)
    if whole:
        reader.limits.append("logs and warnings of ready pods in kube-system")
        reader.limits.append("the API server's path to each kubelet: ask about a node")
        if not reader.is_thorough:
            reader.limits.append("settings, calls and permissions of ready workloads: ask about one, or about a namespace")
    else:
        found += await gather_lists(reader.list(kind, namespace) for kind in ("networkpolicies", "rolebindings"))
        found += await list_routes(reader, namespace)
        await examine_applications(reader, found)
    return Start(found, (CONTROL_PLANE, DNS) * whole, [*below, *await examine_pods(reader, loose)])


async def start_at_target(reader: Reader, target: Target) -> Start:
    """Start a diagnosis at one object. A workload includes its Services, their Ingresses, and its autoscaler."""
    reader.asked = target
    if target == DNS:
        return Start(leads=(DNS,))
    if target == MACHINES:
        nodes = await reader.list("nodes")
        if len(nodes) > _MOST_KUBELETS:
            reader.gaps.append(f"the API server's path to more than {_MOST_KUBELETS} kubelets: ask about a node")
        return Start(nodes, (MACHINES, *(replace(KUBELET, name=each["metadata"]["name"]) for each in nodes[:_MOST_KUBELETS])))
    if target == CONTROL_PLANE:
        return Start(leads=(target, Target(MACHINES.kind, "", "control-plane")))
    item = await reader.client.get(target.kind, target.name, target.namespace or None)
    kind, reader.subject = to_target(item).kind, item
    if kind == "namespaces" and not item["metadata"].get("deletionTimestamp"):
        return await start_survey(reader, target.name)
    if kind == "nodes":
        return Start([item], [Target(MACHINES.kind, "", target.name), replace(KUBELET, name=target.name)])
    if kind in ("serviceaccounts", "configmaps", "secrets", "persistentvolumeclaims"):
        return Start([item, *await _list_consuming_workloads(reader, item)])
    ill_parts = await examine_applications(reader, [item])
    if kind not in (*WORKLOADS, "pods", "services"):
        return Start([item], ill_parts)
    services, ingresses, autoscalers = await asyncio.gather(
        _list_services(reader, item),
        reader.list("ingresses", target.namespace),
        reader.list("horizontalpodautoscalers", target.namespace),
    )
    names = {target.name, *(each["metadata"]["name"] for each in services)}
    relatives = [
        x for x in ingresses if x["metadata"]["name"] in names or any(b["name"] in names for b in list_backends(x["spec"]))
    ]
    relatives += [
        each for each in autoscalers if target.name in (each["spec"]["scaleTargetRef"]["name"], each["metadata"]["name"])
    ]
    if reader.complaint.is_about_drains:
        budgets = await reader.list("poddisruptionbudgets", target.namespace)
        relatives += [each for each in budgets if selects(each["spec"].get("selector"), get_labels(get_pod_template(item)))]
    relatives += await list_routes(reader, target.namespace, names)
    return Start([item, *services, *relatives], ill_parts, await _check_callers(reader, services))


async def start_at_pod(reader: Reader, pod: Object) -> Start:
    """Start a diagnosis at a pod and at the ports that Services send to, without the pod's sibling pods."""
    services = [service for service in await _list_services(reader, pod) if _selects_labels(service, get_labels(pod))]
    is_served = summarize_state(pod)[0] == "good"
    causes = await gather_lists(check_target_ports(reader, service, [pod]) for service in services if is_served)
    return Start([pod], causes=[cause for cause in causes if cause.code == "listens-on-loopback"])


def _selects_labels(service: Object, labels: dict[str, str]) -> bool:
    selector = part(service["spec"], "selector")
    return bool(selector) and selector.items() <= labels.items()


async def _list_consuming_workloads(reader: Reader, item: Object) -> list[Object]:
    """Return the workloads whose pods refer to this object."""
    pods = await reader.list("pods", item["metadata"]["namespace"])
    using = [pod for pod in pods if item["metadata"]["name"] in list_referenced_names(pod["spec"], item["kind"])]
    return [await find_owner(reader, pod) for pod in using[:20]]


async def _check_callers(reader: Reader, services: Sequence[Object]) -> list[Cause]:
    """Examine the other workloads that a complaint about calls mentions, because the caller may be at fault."""
    if not services or not reader.complaint.is_about_calls:
        return []
    found = await gather_lists(reader.list(kind, services[0]["metadata"]["namespace"]) for kind in WORKLOADS)
    named = [each for each in found if each["metadata"]["name"] in reader.complaint.words and to_target(each) != reader.asked]
    return await gather_lists(inspect_running_pods(reader, each) for each in named)


async def start_at_connection(reader: Reader, source: Target, destination: Target, port: int | None) -> Start:
    reader.has_caller = True
    caller, callee = await asyncio.gather(
        *(reader.client.get(x.kind, x.name, x.namespace or None) for x in (source, destination))
    )
    if "Node" in (caller["kind"], callee["kind"]):
        return Start([caller, callee])
    sources, destinations, services = await asyncio.gather(
        list_pods_of(reader, caller), list_pods_of(reader, callee), _list_services(reader, callee)
    )
    if not sources:
        return Start([caller, callee, *services])
    pod = max(sources, key=lambda each: summarize_state(each)[0] == "good")
    case = Case(reader, await find_owner(reader, pod), pod)
    causes = [found for found in (await check_dns_policy(case), check_resolver(case)) if found]
    if by_service := [await check_path_to_service(case, each, port) for each in services]:
        causes += by_service[0] if all(by_service) else []
    elif destinations:
        causes += await check_policies(case, destinations[0], port)
        causes.append(build_cause(callee, "no-service", "no Service selects its pods, so it has no name in DNS", weight="choice"))
    reader.examined[to_target(caller)] = caller
    causes += await inspect_running_pods(reader, caller)
    hosts = sorted({each["spec"].get("nodeName") or "" for each in (*sources, *destinations)} - {""})
    if not any(each.weight == "fault" for each in causes):  # only then it is worth a look over SSH
        leads = (source, DNS, *(replace(NETWORK, name=each) for each in hosts))
        causes.append(case.conclude("way", "no NetworkPolicy blocks this call", leads=leads, weight="passing"))
        causes += await _try_call(case, services[0], port) if services else []
    return Start([callee, *services], causes=causes)


async def _try_call(case: Case, service: Object, port: int | None) -> list[Cause]:
    reader, way = case.reader, f"{to_target(service)} from pod {case.pod['metadata']['name']}"
    outcomes = await asyncio.gather(
        reader.attempt(f"the name of {way}", lambda: probe_service_dns(reader.client, case.pod, service)),
        reader.attempt(f"a connection to {way}", lambda: probe_service_connection(reader.client, case.pod, service, port or 0)),
    )
    return [
        case.conclude(code, f"in its pod, {outcome.summary}", weight="passing" if outcome.works else "suspicion")
        for code, outcome in zip(("name-not-resolved", "call-failed"), outcomes, strict=True)
        if outcome
    ]


async def start_at_drain(reader: Reader, node: Target) -> Start:
    pods = await reader.client.list("pods", EVERYWHERE, fields=f"spec.nodeName={node.name}")
    verdict, budgets = triage(pods, Allow(empty_dirs=True)), await reader.list("poddisruptionbudgets")
    causes = [
        build_cause(pod, "pod-not-evictable", f"a drain refuses it unless it is told to: {why}") for pod, why in verdict.refused
    ]
    if scratch := [pod["metadata"]["name"] for pod, _ in triage(pods, Allow(unmanaged=True)).refused]:
        reader.notes.append(f"A drain loses the emptyDir of {', '.join(scratch[:5])}; kubectl refuses that unless it is told to.")
    holding = []
    for pod in (*verdict.evict, *(pod for pod, _ in verdict.refused)):
        namespace = pod["metadata"]["namespace"]
        own = [
            x for x in budgets if x["metadata"]["namespace"] == namespace and selects(x["spec"].get("selector"), get_labels(pod))
        ]
        holding += [each for each in own if not allowed(each)]
        if len(own) > 1:
            names = ", ".join(each["metadata"]["name"] for each in own)
            causes.append(build_cause(own[0], "budgets-overlap", f"a pod with several budgets is never evicted: {names}"))
    return Start([*holding, *(each for each in pods if each["metadata"].get("deletionTimestamp"))], causes=causes)


async def _list_services(reader: Reader, item: Object) -> list[Object]:
    """Return the Services that select the object's pods, or are named after the object."""
    if item["kind"] == "Service":
        return [item]
    labels, name = get_labels(get_pod_template(item)), item["metadata"]["name"]
    return [
        each
        for each in await reader.list("services", item["metadata"].get("namespace", ""))
        if each["metadata"]["name"] in (name, f"{name}-svc", f"{name}-service") or _selects_labels(each, labels)
    ]
