"""Finds settings of Services and NetworkPolicies that drop some or all requests although the pods are ready."""

from __future__ import annotations

import json
import re
from collections.abc import Sequence

from sloth.assistant.diagnosis.cause import Cause, create_evidence
from sloth.assistant.diagnosis.cluster_reader import Reader, get_labels
from sloth.assistant.diagnosis.demote_unproven_fixes import MAY_BE_MEANT
from sloth.assistant.diagnosis.find_listening_ports import list_declared_ports
from sloth.assistant.diagnosis.network_policies import resolve_target_port
from sloth.assistant.diagnosis.pod_context_and_fix_builders import build_cause, build_suspicion, find_owner, to_target
from sloth.assistant.diagnosis.symptoms import list_containers
from sloth.assistant.object_lookup import Target
from sloth.kube.wire import Object
from sloth.kube.workloads.typed_view_base import Map, part, parts, text


async def check_external_name(reader: Reader, service: Object) -> list[Cause]:
    """Follow an ExternalName that names a Service of this cluster."""
    host = text(service["spec"], "externalName")
    if re.fullmatch(r"[\d.]+", host):
        return [build_cause(service, "external-name", f"its externalName {host} is an address, but DNS takes it as a name")]
    inside = re.fullmatch(r"([^.]+)\.([^.]+)\.svc\.cluster\.local\.?", host)
    if inside is None:
        reader.limits.append(f"whether {host}, the externalName of {to_target(service)}, responds")
        return []
    target, names = Target("services", inside[2], inside[1]), await reader.list_names("services", inside[2])
    if names is not None and target.name not in names:
        return [build_cause(service, "external-name", f"its externalName {host} names {target}, which is not found")]
    return [build_cause(service, "alias", f"it is another name of {target}", leads=(target,), weight="passing")]


async def check_routing(reader: Reader, service: Object, pods: Sequence[Object]) -> list[Cause]:
    spec, causes = service["spec"], []
    owners = {str(to_target(await find_owner(reader, pod))): pod["spec"]["containers"][0]["image"] for pod in pods[:20]}
    if len(owners) > 1 and (len(set(owners.values())) > 1 or not any(each.startswith("Pod ") for each in owners)):
        summary = f"its selector matches the pods of several workloads, which share its calls: {', '.join(sorted(owners)[:4])}"
        causes.append(build_suspicion(service, "selector-too-wide", summary, MAY_BE_MEANT))
    for port in parts(spec, "ports"):
        target, protocol = resolve_target_port(port, pods[0]), port.get("protocol", "TCP")
        containers = list_containers(pods[0]["spec"])
        served = [name for name in ("TCP", "UDP") if any(target in list_declared_ports(each, name) for each in containers)]
        if served and protocol not in served:
            summary = f"its port {port['port']} has the protocol {protocol}, but its pods declare {served[0]}"
            causes.append(build_suspicion(service, "port-protocol", summary, "a pod may serve more than it declares"))
    hosts = {text(pod["spec"], "nodeName") for pod in pods}
    for policy in ("internalTrafficPolicy", "externalTrafficPolicy"):
        empty = sorted(set(await reader.list_names("nodes") or ()) - hosts) if spec.get(policy) == "Local" else []
        if empty:
            summary = f"its {policy} is Local, so calls are dropped on nodes without its pods: {', '.join(empty[:5])}"
            causes.append(build_suspicion(service, "traffic-policy", summary, MAY_BE_MEANT))
    if spec.get("sessionAffinity") == "ClientIP" and len(pods) > 1:
        summary = "its sessionAffinity is ClientIP, so all calls from one address or proxy go to one pod"
        causes.append(build_suspicion(service, "session-affinity", summary, MAY_BE_MEANT))
    if reader.complaint.is_about_updates:
        causes += await _check_narrow_selector(reader, service, pods)
    return causes


async def _check_narrow_selector(reader: Reader, service: Object, pods: Sequence[Object]) -> list[Cause]:
    """Report another version of the program that the Service excludes because one label of the selector differs."""
    selector = service["spec"]["selector"]
    for pod in await reader.list("pods", service["metadata"]["namespace"]) if len(selector) > 1 else ():
        differing = [key for key, value in selector.items() if get_labels(pod).get(key) != value]
        if len(differing) == 1 and differing[0] in get_labels(pod):
            chosen, other = [to_target(await find_owner(reader, each)) for each in (pods[0], pod)]
            summary = f"its selector has {differing[0]}={selector[differing[0]]}, so it sends to {chosen} and not to {other}"
            return [build_suspicion(service, "selector-too-narrow", summary, MAY_BE_MEANT)]
    return []


async def check_governing_service(reader: Reader, item: Object) -> list[Cause]:
    """Check that a StatefulSet's serviceName is a headless Service. The pods get DNS names only through such a Service."""
    name = text(item["spec"], "serviceName")
    services = await reader.try_list("services", item["metadata"]["namespace"]) if name else None
    own = next((each for each in services or () if each["metadata"]["name"] == name), None)
    if services is None or (own and own["spec"].get("clusterIP") == "None"):
        return []
    if own and item["spec"].get("replicas", 1) == 1 and not reader.complaint.reports_trouble:
        return []  # a lone pod has no peers, and its clients call the Service
    summary = f"the Service {name} in its serviceName is not {'headless' if own else 'found'}, so its pods have no names in DNS"
    return [build_suspicion(item, "headless-service", summary, "its pods may need no names")]


async def examine_network_policy(reader: Reader, policy: Object) -> list[Cause]:
    return await check_selects_pods(reader, policy, part(policy["spec"], "podSelector"))


async def check_selects_pods(reader: Reader, item: Object, selector: Map) -> list[Cause]:
    if not selector or await reader.try_list("pods", item["metadata"]["namespace"], selector) != []:
        return []
    summary, evidence = "its selector matches no pod, so it has no effect", create_evidence("spec", json.dumps(selector))
    return [build_suspicion(item, "selects-nothing", summary, "its pods may come later", evidence)]
