"""Finds node problems and future risks in the data of the Kubernetes API."""

from __future__ import annotations

from collections.abc import Iterator
from dataclasses import replace
from typing import Any

from sloth.fleet.change_timeline import build_reference
from sloth.health.nodes import build_uncordon_repair
from sloth.kube import EVERYWHERE
from sloth.kube.wire import Object
from sloth.kube.workloads.disruption_budgets import OWN_WORKLOADS, allowed, is_operator_managed
from sloth.kube.workloads.find_pod_workload import Key, build_object_key, format_key
from sloth.kube.workloads.object_health import summarize_state
from sloth.kube.workloads.quantity import parse_quantity
from sloth.kube.workloads.typed_view_base import number, part, parts
from sloth.kube.workloads.unhealthy_state_to_finding import find_problem
from sloth.model.text_formatting import pluralize
from sloth.web.overview.list_visible_objects import Inventory
from sloth.web.overview.problem_and_risk_types import (
    Concern,
    RunOffer,
    convert_to_concern,
    format_kube_command,
    merge_similar_concerns,
)

FULL = 0.9  # of what is allocatable, or of a quota
_RESOURCES = {"cpu": "CPU", "memory": "memory", "pods": "pod slots"}
_ADD_NODES = RunOffer(label="Add a node", verb="nodes-add")


def find_node_problems(found: Inventory) -> Iterator[Concern]:
    """Yield a problem for each node that accepts no pods. These problems do not wait for the slower survey."""
    for node in found.objects["nodes"]:
        if finding := find_problem(node, found.now):
            if finding.code == "node-cordoned":
                finding = replace(
                    finding, hint=f"sloth kube uncordon {finding.subject}", fix=build_uncordon_repair(finding.subject).fix
                )
            yield convert_to_concern("node", finding, build_object_key("nodes", node))


def find_risks(found: Inventory) -> list[Concern]:
    """Find what works now but will fail at the next drain, failure or load peak."""
    rules = (_check_capacity, _check_quotas, _check_memory_limits, _check_disruption_budgets)
    return merge_similar_concerns(concern for rule in rules for concern in rule(found))


def _build_concern(rule: str, key: Key, summary: str, **more: Any) -> Concern:
    more.setdefault("command", format_kube_command("describe", key))
    return Concern(rule=rule, code=rule, subject=format_key(key), summary=summary, about=build_reference(key), **more)


def read_allocatable(node: Object, resource: str) -> float:
    return float(parse_quantity(part(part(node, "status"), "allocatable").get(resource)))


def _is_schedulable(node: Object) -> bool:
    repels = any(each.get("effect") != "PreferNoSchedule" for each in parts(part(node, "spec"), "taints"))
    return summarize_state(node)[0] == "good" and not repels


def _check_capacity(found: Inventory) -> Iterator[Concern]:
    nodes = [each for each in found.objects["nodes"] if _is_schedulable(each)] if found.namespace == EVERYWHERE else []
    for resource, word in _RESOURCES.items():
        room = {each["metadata"]["name"]: size for each in nodes if (size := read_allocatable(each, resource))}
        asked = {name: found.requests[name][resource] for name in room}
        for name in sorted(room, key=lambda name: -asked[name] / room[name]):
            if asked[name] >= FULL * room[name]:
                summary = f"pods request {asked[name] / room[name] * 100:.0f} % of its {word}"
                yield _build_concern("requests", Key("nodes", "", name), summary, detail="New pods may not fit.", run=_ADD_NODES)
        largest = max(room, key=lambda name: room[name], default="")
        if len(room) > 1 and sum(asked.values()) > sum(room.values()) - room[largest]:
            summary, detail = "its pods would not fit on the other nodes", f"A drain or a failure leaves them short of {word}."
            yield _build_concern("spare-node", Key("nodes", "", largest), summary, detail=detail, run=_ADD_NODES)


def _check_quotas(found: Inventory) -> Iterator[Concern]:
    for quota in found.objects["resourcequotas"]:
        hard, used = (part(part(quota, "status"), name) for name in ("hard", "used"))
        for name, limit in hard.items():
            if 0 < FULL * float(parse_quantity(limit)) <= parse_quantity(used.get(name)):
                summary, detail = f"{used[name]} of {limit} {name} are used", "What exceeds the quota is refused."
                yield _build_concern("quota", build_object_key("resourcequotas", quota), summary, detail=detail)


def _check_memory_limits(found: Inventory) -> Iterator[Concern]:
    for key in sorted(found.out_of_memory):
        detail = "It will be killed again unless it gets more, or needs less."
        yield _build_concern("out-of-memory", key, "a container ran out of memory in the last 24 hours", detail=detail)


def _check_disruption_budgets(found: Inventory) -> Iterator[Concern]:
    workloads = [each for kind in OWN_WORKLOADS for each in found.objects[kind]]
    for budget in found.objects["poddisruptionbudgets.policy"]:
        status = part(budget, "status")
        if number(status, "expectedPods") and not allowed(budget) and not is_operator_managed(budget, workloads):
            counts = f"{pluralize(number(status, 'currentHealthy'), 'pod')} healthy, {number(status, 'desiredHealthy')} needed"
            key, detail = build_object_key("poddisruptionbudgets.policy", budget), f"{counts}. Relax the budget."
            summary = "this disruption budget blocks drains and upgrades"
            yield _build_concern("budget", key, summary, detail=detail, command=format_kube_command("edit", key))
