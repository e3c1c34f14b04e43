"""Explains why a pod cannot be scheduled.

The scheduler's message counts only the first reason of each node, so this module checks selectors, volumes and taints against the
nodes. The matched messages are from pkg/scheduler/framework/plugins in Kubernetes.
"""

from __future__ import annotations

import re
from collections.abc import Sequence
from dataclasses import replace
from decimal import Decimal

from sloth.assistant.diagnosis.cause import Cause, Evidence, create_evidence
from sloth.assistant.diagnosis.cluster_reader import Reader, get_labels
from sloth.assistant.diagnosis.missing_references import explain_broken_reference
from sloth.assistant.diagnosis.pod_context_and_fix_builders import (
    CONTROL_PLANE,
    SETTLING_SECONDS,
    Case,
    Fix,
    build_cause,
    build_patch_fix,
    to_target,
)
from sloth.assistant.object_lookup import Target, find_similar_name
from sloth.kube.wire import Object
from sloth.kube.workloads.balancer_targets import build_cordon_patch
from sloth.kube.workloads.object_health import read_state
from sloth.kube.workloads.pod_resources import sum_resource
from sloth.kube.workloads.quantity import format_mebibytes, format_millicores, parse_quantity
from sloth.kube.workloads.typed_view_base import Map, part, parts, text
from sloth.model import match_affinity_and_taints
from sloth.model.change import Mend, RunOperation

_NODE_STATE_TAINTS = ("node.kubernetes.io/", "node.cloudprovider.kubernetes.io/")
_CONTROL_PLANE_LABEL = "node-role.kubernetes.io/control-plane"
_SCHEDULER_PATTERNS = (
    ("pod-anti-affinity", r"anti-affinity", "its anti-affinity allows no further pod on the nodes that are open to it",
     "Add a node, run fewer replicas, or make the rule a preferred one."),
    ("pod-affinity", r"match pod affinity", "no node runs the pods that its affinity requires",
     "Start those pods, or correct the rule."),
    ("topology-spread", r"topology spread", "no node meets its topology spread constraint",
     "Label the nodes with its topologyKey, add a node, or use `whenUnsatisfiable: ScheduleAnyway`."),
    ("volume-node", r"volume node affinity|PersistentVolume's node affinity|volume zone",
     "its volume is on another node or zone", ""),
    ("volume-in-use", r"ReadWriteOncePod", "another pod uses its volume, which allows one pod only", ""),
    ("host-port", r"free ports", "its hostPort is taken on every node that is open to it",
     "Use a Service instead, or fewer replicas."),
    ("node-selector", r"node affinity/selector", "no open node matches its node selector or affinity", ""),
    ("taint", r"untolerated taint", "the nodes have taints that it does not tolerate", ""),
    ("unschedulable", r"", "no node can take its pod", ""),
)  # fmt: skip


def list_claims(case: Case) -> tuple[Target, ...]:
    names = [
        text(part(each, "persistentVolumeClaim"), "claimName") or f"{case.pod['metadata'].get('name')}-{each['name']}"
        for each in parts(case.spec, "volumes")
        if each.keys() & {"persistentVolumeClaim", "ephemeral"}
    ]
    return tuple(Target("persistentvolumeclaims", case.namespace, each) for each in names)


def explain_scheduling_gate(case: Case) -> Cause:
    gates = ", ".join(text(each, "name") for each in parts(case.spec, "schedulingGates"))
    advice = "The controller that owns the gate removes it. If there is none, take it out of schedulingGates."
    weight = "fault" if case.reader.measure_age(case.pod["metadata"].get("creationTimestamp")) > SETTLING_SECONDS else "passing"
    return case.conclude("scheduling-gate", f"the scheduling gate {gates} holds its pod", advice=advice, weight=weight)


def explain_not_scheduled(case: Case) -> Cause:
    """Explain a pod about which no scheduler has reported anything."""
    name = case.spec.get("schedulerName", "default-scheduler")
    weight = "fault" if case.reader.measure_age(case.pod["metadata"].get("creationTimestamp")) > SETTLING_SECONDS else "passing"
    if name == "default-scheduler":
        leads = (*list_claims(case), CONTROL_PLANE)
        return case.conclude("not-scheduled", "the scheduler has not placed its pod yet", leads=leads, weight=weight)
    fix = Fix(f"Let the default scheduler place {case.label}", lambda spec: spec.update(schedulerName="default-scheduler"))
    summary = f"it names the scheduler {name}, which has not looked at its pod"
    return case.conclude("unknown-scheduler", summary, create_evidence("spec", f"schedulerName: {name}"), fix, weight=weight)


async def explain_unschedulable(case: Case, message: str) -> Cause:
    message = message.partition(" preemption:")[0]
    evidence = create_evidence("status", message)
    if found := await explain_broken_reference(case, message, "status"):
        return found
    if re.search(r"unbound immediate|available persistent volumes|is being deleted|PreBind|enough free storage", message):
        young = case.reader.measure_age(case.pod["metadata"].get("creationTimestamp")) < SETTLING_SECONDS
        summary, weight = "its pod waits for a volume", "passing" if young else "fault"
        return case.conclude("volume-pending", summary, evidence, leads=list_claims(case), weight=weight)
    nodes = await case.reader.list("nodes")
    matching = [each for each in nodes if matches_node(case.spec, each)]
    if nodes and not matching:
        return explain_node_selector(case, nodes, evidence)
    for claim, terms in await _list_volume_affinities(case) if nodes else ():
        matching = [each for each in matching if _matches_terms(terms, each)]
        if not matching:
            homes = [each["metadata"]["name"] for each in nodes if _matches_terms(terms, each)]
            where = f"{', '.join(homes[:3])}, which its selector or another volume rules out" if homes else "a node that is gone"
            advice = (
                ""
                if homes
                else "`sloth volumes list` names the command that gives it its newest volume backup, or an empty volume."
            )
            return case.conclude("volume-node", f"the volume of its PVC {claim} is on {where}", evidence, advice=advice)
    open_nodes = [each for each in matching if not list_untolerated_taints(case.spec, each)]
    # These would take it, if they were well and not cordoned.
    closed = [
        each for each in matching if list_untolerated_taints(case.spec, each) and not list_deliberate_taints(case.spec, each)
    ]
    if matching and not open_nodes and not closed:
        return explain_taint(case, matching, evidence)
    cause = _explain_scheduler_message(case, message, open_nodes + closed, evidence)
    if cause.code == "request-too-large" or not closed:
        return cause
    if cordoned := next((each for each in closed if read_state(each).code == "node-cordoned"), None):
        return replace(explain_cordon(case.reader, cordoned), evidence=evidence, affects=(cause.subject,), weight="fault")
    return case.conclude("unschedulable", "no node can take its pod", evidence, leads=tuple(map(to_target, closed)))


def _explain_scheduler_message(case: Case, message: str, nodes: Sequence[Object], evidence: Sequence[Evidence]) -> Cause:
    short = re.findall(r"Insufficient ([\w./-]*\w)", message) + ["pods"] * ("Too many pods" in message)
    for resource in short:
        asked = sum_resource(case.spec, "requests", resource)
        largest = max((parse_quantity(part(part(each, "status"), "allocatable").get(resource)) for each in nodes), default=asked)
        if asked > largest:
            requested, available = _format_quantity(resource, asked), _format_quantity(resource, largest)
            summary = f"it requests {requested} of {resource}; the largest node has {available}"
            advice, guess = "Lower the request, or add a node that has so much.", _guess_unit_typo(case, resource, largest)
            return case.conclude("request-too-large", summary, evidence, guess=guess, advice=advice)
    if not short:
        code, _, summary, advice = next(each for each in _SCHEDULER_PATTERNS if re.search(each[1], message))
        return case.conclude(code, summary, evidence, advice=advice)
    pool = next(
        filter(None, (get_labels(each).get("sloth.dev/pool") for each in nodes if _CONTROL_PLANE_LABEL not in get_labels(each))),
        "",
    )
    add = Mend(
        title=f"Add a node to the pool {pool}", changes=(RunOperation(verb="nodes-add", values={"pool": pool, "count": 1}),)
    )
    helps = pool and case.reader.scope.reaches_nodes and case.owner["kind"] != "DaemonSet"
    summary = f"no node has enough free {' or '.join(sorted(set(short)))} for its requests"
    advice = "Add a node, or lower requests: `sloth suggest` finds those that are too high."
    return case.conclude("cluster-full", summary, evidence, fix=add if helps else None, advice=advice)


def _format_quantity(resource: str, amount: Decimal) -> str:
    if resource in ("memory", "ephemeral-storage"):
        return format_mebibytes(amount)
    return f"{amount:.0f}" if amount == int(amount) else format_millicores(amount)


def _guess_unit_typo(case: Case, resource: str, largest: Decimal) -> str:
    """Suggest a fix for a request with a mistaken unit, such as `cpu: 500` for 500m or `memory: 512Gi` for 512Mi."""
    for container in parts(case.spec, "containers"):
        written = text(part(part(container, "resources"), "requests"), resource)
        meant = {"cpu": re.sub(r"^(\d+)$", r"\1m", written), "memory": re.sub(r"G(i?)$", r"M\1", written)}.get(resource, written)
        plausible = parse_quantity("50m" if resource == "cpu" else "64M") <= parse_quantity(meant) <= largest / 2
        if parse_quantity(written) > largest and plausible:
            return f"Let {case.label} request {meant} of {resource}, not {written}"
    return ""


def explain_cordon(reader: Reader, node: Object) -> Cause:
    name = node["metadata"]["name"]
    fix = build_patch_fix(node, f"Uncordon {name}", build_cordon_patch(node, on=False))
    if reader.scope.reaches_nodes:
        fix = Mend(title=fix.title, changes=(RunOperation(verb="nodes-uncordon", values={"nodes": [name]}),))
    return build_cause(node, "node-cordoned", "it is cordoned, so it takes no new pods", fix=fix, weight="choice")


def explain_node_selector(case: Case, nodes: Sequence[Object], evidence: Sequence[Evidence]) -> Cause:
    """Explain a node selector that matches no node. Name the missing label and the most similar existing label."""
    labels = [get_labels(each) for each in nodes]
    for key, value in part(case.spec, "nodeSelector").items():
        if any(each.get(key) == value for each in labels):
            continue
        near_key = key if any(key in each for each in labels) else find_similar_name(key, [name for x in labels for name in x])
        values = sorted({each[near_key] for each in labels if near_key in each})
        near = value if value in values else find_similar_name(value, values)
        evidence = (
            *evidence,
            *create_evidence("status", f"values of {near_key} on nodes: {', '.join(values[:8])}" if values else ""),
        )
        summary, guess = f"no node has the label {key}={value} that its nodeSelector requires", ""
        if near and near_key != "kubernetes.io/arch":  # amd64 is no typo of arm64
            guess = f"Let {case.label} select nodes with {near_key}={near}"
        return case.conclude("node-selector", summary, evidence, guess=guess, advice="Label a node, or correct the selector.")
    rules = [
        f"{x['key']} {x['operator']} {', '.join(x.get('values', ()))}"
        for term in match_affinity_and_taints.list_required_terms(case.spec)
        for x in parts(term, "matchExpressions")
    ]
    summary, advice = "no node matches its node affinity and selector", "Label a node, or correct the rule."
    return case.conclude("node-selector", summary, (*evidence, *create_evidence("spec", *rules)), advice=advice)


def explain_taint(case: Case, nodes: Sequence[Object], evidence: Sequence[Evidence]) -> Cause:
    """Explain an untolerated taint. Taints are deliberate, so a toleration is proposed only if the pod selects these nodes."""
    node = min(nodes, key=lambda each: (_CONTROL_PLANE_LABEL in get_labels(each), len(list_untolerated_taints(case.spec, each))))
    taints = list_deliberate_taints(case.spec, node)
    words = ", ".join(f"{x['key']}{'=' + x['value'] if x.get('value') else ''}:{x['effect']}" for x in taints)
    tolerations = [{key: each[key] for key in ("key", "value", "effect") if key in each} for each in taints]
    fix = Fix(f"Let {case.label} tolerate {words}", lambda spec: spec.setdefault("tolerations", []).extend(tolerations))
    selects_them = bool(
        part(case.spec, "nodeSelector").keys() - {"kubernetes.io/os", "kubernetes.io/arch"}
        or match_affinity_and_taints.list_required_terms(case.spec)
    )
    summary = f"it does not tolerate the taint {words} of node {node['metadata']['name']}, and no other node is open to it"
    advice = "" if selects_them else "Add a toleration if it belongs on that node, or add a node without the taint."
    return case.conclude("taint", summary, evidence, fix if selects_them else None, advice=advice)


def matches_node(spec: Map, node: Object) -> bool:
    return match_affinity_and_taints.selects_node(spec, node["metadata"]["name"], get_labels(node))


def list_untolerated_taints(spec: Map, node: Object) -> list[Map]:
    return match_affinity_and_taints.list_untolerated_taints(spec, parts(part(node, "spec"), "taints"))


def list_deliberate_taints(spec: Map, node: Object) -> list[Map]:
    """Return the untolerated taints that someone has set, without the taints that report the node's state."""
    return [each for each in list_untolerated_taints(spec, node) if not each["key"].startswith(_NODE_STATE_TAINTS)]


def _matches_terms(terms: Sequence[Map], node: Object) -> bool:
    return match_affinity_and_taints.matches_affinity_terms(terms, node["metadata"]["name"], get_labels(node))


async def _list_volume_affinities(case: Case) -> list[tuple[str, list[Map]]]:
    """Return the name of each bound PVC of the pod, with the node affinity terms of its volume."""
    found = []
    for target in list_claims(case):
        name = text(part(await case.reader.get(target.kind, target.namespace, target.name) or {}, "spec"), "volumeName")
        volume = name and await case.reader.get("persistentvolumes", "", name)
        if volume:
            found.append((target.name, parts(part(part(volume["spec"], "nodeAffinity"), "required"), "nodeSelectorTerms")))
    return found
