"""Checks whether NetworkPolicies let one pod call another (kubernetes.io, "Network Policies")."""

from __future__ import annotations

import json
from contextlib import suppress
from dataclasses import dataclass, replace
from ipaddress import ip_address, ip_network
from typing import Any, Literal

from sloth.addon_manager.render_manifest_templates import LABEL
from sloth.applications.build_network_policies import ALLOW_WITH
from sloth.assistant.diagnosis.cause import Cause, create_evidence
from sloth.assistant.diagnosis.cluster_reader import Reader, get_labels
from sloth.assistant.diagnosis.pod_context_and_fix_builders import Case, find_owner, to_target
from sloth.assistant.diagnosis.symptoms import list_containers
from sloth.health.system_workloads import DNS_LABELS
from sloth.kube.wire import Object
from sloth.kube.workloads.object_relations import selects
from sloth.kube.workloads.typed_view_base import Map, part, parts, text
from sloth.model.change import ApplyManifests, Mend

Direction = Literal["ingress", "egress"]
DNS_PODS = {"matchLabels": DNS_LABELS}
_NAME_LABEL = "kubernetes.io/metadata.name"
_PER_POD = (
    "pod-template-hash",
    "controller-revision-hash",
    "pod-template-generation",
    "pod-name",
    "pod-index",
    "uid",
    "job-name",
)


@dataclass(frozen=True)
class _Call:
    source: Map
    destination: Map
    port: int | None
    protocol: str


async def list_service_pods(reader: Reader, service: Map) -> list[Object]:
    """The pods that a Service selects, except those that have ended."""
    labels = part(service["spec"], "selector")
    pods = await reader.list("pods", service["metadata"]["namespace"], {"matchLabels": labels}) if labels else []
    return [each for each in pods if part(each, "status").get("phase") not in ("Succeeded", "Failed")]


def resolve_target_port(port: Map, pod: Map) -> int | None:
    """Return the pod's port behind a Service's port, or None if the pod has no port of that name."""
    target = port.get("targetPort", port["port"])
    return target if isinstance(target, int) else _find_named_port(pod, target)


async def list_isolating_policies(reader: Reader, pod: Map, direction: Direction) -> list[Object]:
    """Return the NetworkPolicies that select the pod. Only the traffic that one of these policies allows can pass."""
    policies = [] if pod["spec"].get("hostNetwork") else await reader.list("networkpolicies", pod["metadata"]["namespace"])
    return [
        each
        for each in policies
        if direction.title() in each["spec"].get("policyTypes", ["Ingress"])
        and selects(each["spec"].get("podSelector") or {}, get_labels(pod))
    ]


def rule_allows_port(rule: Map, pod: Map, port: int | None, protocol: str) -> bool:
    """Return whether a NetworkPolicy rule allows this port and protocol of the pod. If `port` is None, any port matches."""

    def fits(entry: Map) -> bool:
        first = _find_named_port(pod, entry["port"]) if isinstance(entry.get("port"), str) else entry.get("port")
        inside = "port" not in entry or port is None or (first is not None and first <= port <= entry.get("endPort", first))
        return inside and entry.get("protocol", "TCP") == protocol

    return not rule.get("ports") or any(map(fits, rule["ports"]))


async def check_policies(case: Case, destination: Object, port: int | None, protocol: str = "TCP") -> list[Cause]:
    """Return one cause for each direction (egress, ingress) in which policies block the pod's call to `destination`."""
    call, causes = _Call(case.pod, destination, port, protocol), []
    source, callee = to_target(case.owner), to_target(await find_owner(case.reader, destination))
    directions: tuple[Direction, ...] = ("egress", "ingress")
    for direction in directions:
        if blocking := await _find_blocking_policies(case.reader, call, direction):
            summary = f"no {direction} rule lets {source} call {callee}{f' on port {port}' if port else ''}"
            name = f"{source.name}-to-{callee.name}"
            allow_fix = _build_allow_policy_fix(call, direction, name, f"Allow {direction} from {source} to {callee}")
            cause = _build_policy_cause(blocking, f"policy-blocks-{direction}", summary, allow_fix, str(source))
            if advice := _advise_allow_from(
                blocking, case.pod["metadata"]["namespace"]
            ):  # a second policy would hide from the spec
                cause = replace(cause, fix=None, advice=advice)
            peer, pod = (source, case.pod) if direction == "ingress" else (callee, destination)
            labels = ",".join(f"{key}={value}" for key, value in get_labels(pod).items() if not key.endswith(_PER_POD))
            causes.append(
                replace(cause, evidence=(*cause.evidence, *create_evidence("spec", f"{peer} has {labels or 'no labels'}")))
            )
    if len(causes) == 2 and causes[0].fix and causes[1].fix:  # neither helps alone
        both = Mend(title=f"Allow {source} to call {callee}", changes=causes[0].fix.changes + causes[1].fix.changes)
        causes = [replace(each, fix=both) for each in causes]
    return causes


def _advise_allow_from(policies: list[Object], namespace: str) -> str:
    """Return advice that names the `allowFrom` value for the namespace, if one of these policies isolates a spec's entry."""
    for policy in policies:
        value, entry = text(part(policy["metadata"], "annotations"), ALLOW_WITH), get_labels(policy).get(LABEL)
        if entry and value in ("allowFrom", "database.allowFrom"):
            return f"add `{namespace}` to the value `{value}` of {entry} in spec.addons, and run `sloth up`"
    return ""


async def check_dns_policy(case: Case) -> Cause | None:
    if not await list_isolating_policies(case.reader, case.pod, "egress"):
        return None
    stand_in = {"metadata": {"namespace": "kube-system", "labels": DNS_PODS["matchLabels"]}, "spec": {}}
    server = next(iter(await case.reader.list("pods", "kube-system", DNS_PODS)), stand_in)
    call, source = _Call(case.pod, server, 53, "UDP"), to_target(case.owner)
    blocking = await _find_blocking_policies(case.reader, call, "egress")
    if not blocking:
        return None
    fix = _build_allow_policy_fix(call, "egress", f"{source.name}-to-dns", f"Allow {source} to ask the cluster's DNS")
    return _build_policy_cause(
        blocking, "policy-blocks-dns", f"no egress rule lets {source} ask DNS on port 53", fix, str(source)
    )


async def check_external_egress(case: Case) -> Cause | None:
    """Return a possible cause that names the policies which may block a call to an address that is not a Service."""
    policies = await list_isolating_policies(case.reader, case.pod, "egress")
    if not policies or any(not rule for each in policies for rule in parts(each["spec"], "egress")):
        return None
    source = str(to_target(case.owner))
    cause = _build_policy_cause(
        policies, "policy-blocks-egress", f"it limits the egress of {source}, whose call fails", None, source
    )
    return replace(cause, doubt="the address that it calls is no Service, so the rules were not reckoned")


def _build_policy_cause(policies: list[Object], code: str, summary: str, fix: Mend | None, affected: str) -> Cause:
    direction = "ingress" if code.endswith("ingress") else "egress"
    rules = [
        f"{x['metadata']['name']} allows {json.dumps(x['spec'][direction]) if x['spec'].get(direction) else 'nothing'}"
        for x in policies
    ]
    evidence = create_evidence("spec", *rules[:4])
    return Cause(code=code, subject=str(to_target(policies[0])), summary=summary, evidence=evidence, fix=fix, affects=(affected,))


async def _find_blocking_policies(reader: Reader, call: _Call, direction: Direction) -> list[Object]:
    own, other = (call.destination, call.source) if direction == "ingress" else (call.source, call.destination)
    policies, namespace = await list_isolating_policies(reader, own, direction), other["metadata"]["namespace"]
    if not policies:
        return []
    namespace_labels = get_labels(await reader.get("namespaces", "", namespace) or {}) | {_NAME_LABEL: namespace}

    def is_other(peer: Map) -> bool:
        if "ipBlock" in peer:
            return _is_in_ip_block(peer["ipBlock"], text(part(other, "status"), "podIP"))
        same = namespace == own["metadata"]["namespace"]
        there = selects(peer["namespaceSelector"], namespace_labels) if "namespaceSelector" in peer else same
        return there and selects(peer.get("podSelector") or {}, get_labels(other))

    for rule in (rule for each in policies for rule in parts(each["spec"], direction)):
        peers = parts(rule, "from" if direction == "ingress" else "to")
        if rule_allows_port(rule, call.destination, call.port, call.protocol) and (not peers or any(map(is_other, peers))):
            return []
    return policies


def _is_in_ip_block(block: Map, address: str) -> bool:
    with suppress(ValueError):
        inside = [ip_address(address) in ip_network(each, strict=False) for each in (block["cidr"], *block.get("except", ()))]
        return inside[0] and not any(inside[1:])
    return not address and block["cidr"].endswith("/0")


def _find_named_port(pod: Map, name: str) -> int | None:
    ports = (each for container in list_containers(pod["spec"]) for each in parts(container, "ports"))
    return next((each["containerPort"] for each in ports if each.get("name") == name), None)


def _build_allow_policy_fix(call: _Call, direction: Direction, name: str, title: str) -> Mend | None:
    """Return a fix that adds a NetworkPolicy for only this call.

    Return None if a pod has no labels, because an empty selector would match all pods.
    """
    own, other = (call.destination, call.source) if direction == "ingress" else (call.source, call.destination)
    mine, theirs = ({k: v for k, v in get_labels(pod).items() if not k.endswith(_PER_POD)} for pod in (own, other))
    if not mine or not theirs:
        return None
    peer = {
        "namespaceSelector": {"matchLabels": {_NAME_LABEL: other["metadata"]["namespace"]}},
        "podSelector": {"matchLabels": theirs},
    }
    rule: dict[str, Any] = {"from" if direction == "ingress" else "to": [peer]}
    if call.port:
        rule["ports"] = [
            {"port": call.port, "protocol": each} for each in (("UDP", "TCP") if call.port == 53 else (call.protocol,))
        ]
    policy = {
        "apiVersion": "networking.k8s.io/v1",
        "kind": "NetworkPolicy",
        "metadata": {"name": f"allow-{direction}-{name}"[:253], "namespace": own["metadata"]["namespace"]},
        "spec": {"podSelector": {"matchLabels": mine}, "policyTypes": [direction.title()], direction: [rule]},
    }
    return Mend(title=title, changes=(ApplyManifests(text=json.dumps(policy)),))
