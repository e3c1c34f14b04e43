"""Orders a deploy's changes into stages. Objects that new pods need come first, and objects that old pods need change last."""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import replace

from sloth.kube.applying.plan_types import Change
from sloth.kube.wire import Object
from sloth.micro.gateway.group_pods_by_routes import has_per_pod_routes
from sloth.micro.gateway.path_templates import PathIndex
from sloth.micro.gateway.service_discovery import read_claimant
from sloth.micro.route_types_and_checks import GATEWAY_PODS, Route
from sloth.operations.micro.deployment.common_workload_objects import GATEWAY

# A job must not run code that fails to start, and a domain must not lead to a gateway that does not know it.
_LAST = ("CronJob", "Middleware", "Ingress")


def split_into_stages(changes: Sequence[Change], *, gateway_last: bool) -> list[list[Change]]:
    """Return all changes except deletions, in stages. Each stage begins when the pods of the previous stage are ready."""
    applied = [each for each in changes if each.object is not None and each.entry.kind not in _LAST]
    last = [each for each in changes if each.object is not None and each.entry.kind in _LAST]
    gateway = [each for each in applied if each.entry.name in (GATEWAY, GATEWAY_PODS)]
    if not any(each.entry.kind == "Deployment" and each.action == "change" for each in gateway):
        gateway = []
    early, late = [], []
    for change in (each for each in applied if each not in gateway):
        live, wanted = change.live or {}, change.object or {}
        if change.action == "change" and change.entry.kind == "NetworkPolicy":
            rules = [*wanted["spec"].get("ingress", ()), *live["spec"].get("ingress", ())]
            early.append(replace(change, object={**wanted, "spec": {**wanted["spec"], "ingress": rules}}))
            late.append(change)
        elif change.action == "change" and change.entry.kind == "Service" and _can_update_service_late(live, wanted):
            late.append(change)
        else:
            early.append(change)
    stages = [early, [*late, *gateway]] if gateway_last else [gateway, early, late]
    return [each for each in (*stages, last) if each]


def _can_update_service_late(live: Object, wanted: Object) -> bool:
    """Return whether the Service's old routes bypass no guard of the new pods.

    An older gateway applies those routes to all pods.
    """
    if not has_per_pod_routes(live):
        return False
    old, index = read_claimant(live, {}).routes, PathIndex[Route]()
    for route in old:
        index.add(route.path, route)
    known, has_owner = set(map(_describe_guards, old)), any(route.owns for route in old)
    for route in read_claimant(wanted, {}).routes:
        is_guarded = route.rules.roles or route.rules.auth or route.rules.internal
        if is_guarded and _describe_guards(route) not in known and (has_owner or any(index.find_overlapping(route.path))):
            return False
    return True


def _describe_guards(route: Route) -> tuple[object, ...]:
    return route.method, route.path, route.rules.roles, route.rules.auth, route.rules.internal
