"""Checks whether a Service routes to a ready pod."""

from __future__ import annotations

import json
import re
from collections.abc import Sequence
from copy import deepcopy
from dataclasses import replace

from sloth.assistant.diagnosis.cause import Cause, create_evidence
from sloth.assistant.diagnosis.cluster_reader import Reader, gather_lists, get_labels
from sloth.assistant.diagnosis.demote_unproven_fixes import UNDECLARED
from sloth.assistant.diagnosis.find_listening_ports import get_probe_port, list_declared_ports
from sloth.assistant.diagnosis.find_traffic_dropping_settings import check_external_name, check_routing
from sloth.assistant.diagnosis.network_policies import (
    list_isolating_policies,
    list_service_pods,
    resolve_target_port,
    rule_allows_port,
)
from sloth.assistant.diagnosis.pod_context_and_fix_builders import (
    WORKLOADS,
    build_cause,
    build_patch_fix,
    build_suspicion,
    find_owner,
    get_pod_template,
    to_target,
)
from sloth.assistant.diagnosis.probe_pod_listening_sockets import ListeningPorts, find_listening_ports
from sloth.assistant.diagnosis.symptoms import list_containers
from sloth.assistant.diagnosis.workloads import list_pods_of
from sloth.assistant.object_lookup import find_similar_name
from sloth.health.logs.error_rates import PROBES
from sloth.kube.wire import Object
from sloth.kube.workloads.explain_pending_load_balancer import explain_missing_address
from sloth.kube.workloads.object_health import read_state, summarize_state
from sloth.kube.workloads.typed_view_base import Map, part, parts, text


async def examine_service(reader: Reader, service: Object) -> list[Cause]:
    spec, namespace = service["spec"], service["metadata"]["namespace"]
    causes = await _check_external_address(reader, service) if read_state(service).code == "no-address" else []
    if spec.get("type") == "ExternalName":
        return await check_external_name(reader, service) if reader.is_thorough else []
    if not spec.get("selector"):
        return causes + await _check_endpoints(reader, service)
    pods = await list_service_pods(reader, service)
    if not pods:
        readable = await reader.try_list("pods", namespace) is not None
        return causes + (await _check_selector(reader, service) if readable else [])
    ready = [each for each in pods if summarize_state(each)[0] == "good"]
    if len(ready) < len(pods) or not reader.surveyed:
        sick = [each for each in pods if summarize_state(each, reader.now)[0] != "good"] or pods
        owners = dict.fromkeys([to_target(await find_owner(reader, each)) for each in sick[:20]])
        summary = f"{len(ready)} of its {len(pods)} pods are ready"
        causes.append(build_cause(service, "endpoints", summary, leads=tuple(owners), weight="passing"))
    causes += await check_target_ports(reader, service, ready or pods)
    causes += await check_routing(reader, service, pods) if reader.is_thorough else []
    return causes + await _check_ingress_policies(reader, service, pods[0])


async def _check_external_address(reader: Reader, service: Object) -> list[Cause]:
    missing = explain_missing_address(service, await reader.list_events(service), reader.now)
    if missing is None:
        return []
    weight = "fault" if missing.is_problem else "passing"
    if missing.reason:
        return [build_cause(service, missing.code, missing.summary, create_evidence("event", missing.reason), weight=weight)]
    advice = "Install one, such as the addon metallb or your cloud's, or use an Ingress or the type NodePort."
    return [build_cause(service, missing.code, missing.summary, advice=advice, weight=weight)]


async def _check_endpoints(reader: Reader, service: Object) -> list[Cause]:
    if not reader.is_thorough or str(to_target(service)) == "Service default/kubernetes":
        return []
    labels = {"matchLabels": {"kubernetes.io/service-name": service["metadata"]["name"]}}
    slices = await reader.try_list("endpointslices", service["metadata"]["namespace"], labels)
    if slices is None or any(each.get("endpoints") for each in slices):
        return []
    summary, weight = "it has neither a selector nor endpoints", "choice" if reader.surveyed else "fault"
    return [build_cause(service, "no-endpoints", summary, advice="Give it a selector.", weight=weight)]


async def _check_selector(reader: Reader, service: Object) -> list[Cause]:
    selector, namespace = service["spec"]["selector"], service["metadata"]["namespace"]
    owners = await gather_lists(reader.list(kind, namespace) for kind in WORKLOADS)
    if meant := [to_target(each) for each in owners if selector.items() <= get_labels(get_pod_template(each)).items()]:
        return [build_cause(service, "endpoints", "it has no pods", leads=tuple(meant), weight="passing")]
    owners += [each for each in await reader.list("pods", namespace) if not each["metadata"].get("ownerReferences")]

    def rate(owner: Object) -> int:
        labels = get_labels(get_pod_template(owner))
        alike = sum(
            value in labels.values() or bool(find_similar_name(value, [labels.get(key, "")])) for key, value in selector.items()
        )
        namesake = text(owner["metadata"], "name") == text(service["metadata"], "name")
        return 2 * (namesake + alike) + (len(owners) == 1) if labels else 0

    ranked = sorted(owners, key=rate, reverse=True)
    summary = f"its selector {_format_labels(selector)} matches no pod"
    if not ranked or not rate(ranked[0]) or (len(ranked) > 1 and rate(ranked[0]) == rate(ranked[1])):
        # Charts create Services for pods that a cluster may not have.
        weight = "choice" if namespace == "kube-system" or service["spec"].get("clusterIP") == "None" else "fault"
        return [
            build_cause(service, "selector-mismatch", summary, advice="Correct the selector, or start its pods.", weight=weight)
        ]
    labels = get_labels(get_pod_template(ranked[0]))
    right = dict(part(part(ranked[0]["spec"], "selector"), "matchLabels")) or labels
    patch = {"spec": {"selector": dict.fromkeys(selector) | right}}
    fix = build_patch_fix(service, f"Let {to_target(service)} select {_format_labels(right)}", patch)
    cause = build_cause(
        service, "selector-mismatch", summary, create_evidence("spec", f"{to_target(ranked[0])} has {_format_labels(labels)}")
    )
    # Only its namesake is surely meant, and only if no label singles out another version of it.
    is_meant = (
        ranked[0]["metadata"]["name"] == service["metadata"]["name"] and len(selector) == 1 and not any(map(rate, ranked[1:]))
    )
    return [replace(cause, fix=fix) if is_meant else replace(cause, guess=fix.title)]


def _format_labels(labels: Map) -> str:
    return ",".join(f"{key}={value}" for key, value in labels.items())


async def check_target_ports(reader: Reader, service: Object, pods: Sequence[Object]) -> list[Cause]:
    """Check each target port of a Service against one of `pods`."""
    return [cause for port in parts(service["spec"], "ports") for cause in await _check_target_port(reader, service, port, pods)]


async def _check_target_port(reader: Reader, service: Object, port: Map, pods: Sequence[Object]) -> list[Cause]:
    """Check that the pods serve the target of one Service port.

    A container may serve ports that it does not declare, so a port number is wrong only if a known port is left unused.
    """
    pod = next((each for each in pods if resolve_target_port(port, each)), pods[0])
    target, containers, protocol = resolve_target_port(port, pod), list_containers(pod["spec"]), port.get("protocol", "TCP")
    probed = [get_probe_port(part(each, name)) for each in containers for name in PROBES]
    declared = [number for each in containers for number in list_declared_ports(each, protocol)]
    known = declared or [each for each in probed if isinstance(each, int) and protocol == "TCP"]
    is_declared = target in (*declared, *probed)
    if (protocol != "TCP" and target in declared) or (not reader.is_thorough and (is_declared or (target and not known))):
        return []
    if is_declared and (target in probed or not reader.concerns(to_target(service)) or not reader.may_read_logs(pod)):
        return []
    logs = (reader.read_log(pod, each["name"]) for each in pod["spec"]["containers"])
    is_in_doubt = not is_declared or reader.has_caller or reader.complaint.is_about_calls
    # Without a probe of its port, a pod is ready wherever it listens. Further ports, such as 443, are often unused.
    is_main_port = port == service["spec"]["ports"][0]
    may_probe = protocol == "TCP" and (is_in_doubt or (is_main_port and await _is_pod_in_question(reader, pod)))
    is_ready = summarize_state(pod)[0] == "good"
    log = await gather_lists(logs) if is_ready else []
    listening = await find_listening_ports(reader, pod, log, may_probe=may_probe and is_ready, optional=not is_in_doubt)
    if target and target in listening.loopback:
        return [await _explain_loopback(reader, service, pod, target, listening)]
    used = {resolve_target_port(each, pod) for each in service["spec"]["ports"]}
    free = sorted(set(listening.ports or known) - used - listening.loopback.keys())
    settings = json.dumps([[each.get(key) for key in ("command", "args", "env")] for each in containers])
    seems_served = not listening.probed and (not free or re.search(rf"(?<![\w.]){target}\b", settings))
    if target and (target in (listening.ports or declared) or seems_served):
        return []
    written = port.get("targetPort", port["port"])
    summary = f"it sends port {port['port']} to {written}, but its pods serve {', '.join(map(str, free)) or 'no such port'}"
    ports = [{**each, "targetPort": free[0]} if each == port and free else each for each in deepcopy(service["spec"]["ports"])]
    fix = (
        build_patch_fix(service, f"Let {to_target(service)} send to port {free[0]}", {"spec": {"ports": ports}})
        if len(free) == 1
        else None
    )
    evidence = listening.evidence or create_evidence(
        "spec", f"ports of pod {pod['metadata']['name']}: {', '.join(map(str, known)) or 'none'}"
    )
    if is_declared and not listening.probed:
        return [build_suspicion(service, "target-port", summary, "a program need not log each of its ports", evidence, fix=fix)]
    cause = build_cause(
        service, "target-port", summary, evidence, fix=fix, doubt=UNDECLARED if target and not listening.probed else ""
    )
    if fix and listening.ports and (is_declared or (known and free[0] not in known)):  # it may be a port for metrics
        cause = replace(cause, fix=None, guess=fix.title)
    # A further Service of a pod, such as one for metrics, often names a port that is not declared.
    return [
        replace(cause, weight="choice")
        if target and reader.surveyed and await _has_service_for_ports(reader, service, pod, free)
        else cause
    ]


async def _is_pod_in_question(reader: Reader, pod: Object) -> bool:
    """Return whether the user's question names this pod, its workload or its Service."""
    if not reader.complaint.text or reader.subject is None:
        return False
    return to_target(pod) in map(to_target, await list_pods_of(reader, reader.subject))


async def _explain_loopback(reader: Reader, service: Object, pod: Object, port: int, listening: ListeningPorts) -> Cause:
    return build_cause(
        await find_owner(reader, pod),
        "listens-on-loopback",
        f"it listens only on {listening.loopback[port]}, port {port}, so calls through {to_target(service)} are refused",
        listening.evidence,
        advice="Let it listen on 0.0.0.0.",
        affects=(str(to_target(service)),),
        **({} if listening.probed else {"doubt": "only its log says so", "weight": "suspicion"}),
    )


async def _has_service_for_ports(reader: Reader, service: Object, pod: Object, ports: Sequence[int]) -> bool:
    others = await reader.list("services", service["metadata"]["namespace"])
    selecting = [x for x in others if x["spec"].get("selector") and x["spec"]["selector"].items() <= get_labels(pod).items()]
    return any(resolve_target_port(port, pod) in ports for each in selecting for port in parts(each["spec"], "ports"))


async def _check_ingress_policies(reader: Reader, service: Object, pod: Object) -> list[Cause]:
    """Report NetworkPolicies that block the Service's pods. If no caller is known, only a port closed to all is a cause."""
    policies = await list_isolating_policies(reader, pod, "ingress")
    if not policies:
        return []
    rules = [rule for each in policies for rule in parts(each["spec"], "ingress")]
    ports = [(resolve_target_port(each, pod), each.get("protocol", "TCP")) for each in parts(service["spec"], "ports")]
    opening = [rule for rule in rules if any(rule_allows_port(rule, pod, *each) for each in ports or [(None, "TCP")])]
    if any(not rule.get("from") for rule in opening):
        return []
    advice = f"Ask “why can CALLER not reach {service['metadata']['name']}” for a rule that lets that caller in."
    summary = f"it lets {'only some pods' if opening else 'nobody'} call the pods of {to_target(service)}"
    evidence = create_evidence("spec", *(json.dumps(rule) for rule in rules[:4]))
    if opening and reader.complaint.is_about_calls and not reader.has_caller:
        return [
            build_suspicion(policies[0], "policy-blocks-ingress", summary, "the caller is not known", evidence, advice=advice)
        ]
    weight = "passing" if opening else "choice"
    return [build_cause(policies[0], "policy-blocks-ingress", summary, evidence, advice=advice, weight=weight)]
