"""Workloads, grouped into applications by Kubernetes' recommended labels, with their addresses."""

from __future__ import annotations

import asyncio
from collections import defaultdict
from collections.abc import Iterable, Mapping, Sequence

from pydantic import BaseModel, Field

from sloth.fleet.change_timeline import Reference, build_reference
from sloth.health.addons import name_owning_entry
from sloth.health.applications.verdict import Verdict
from sloth.kube import EVERYWHERE, ApiError, AsyncClient, Resource
from sloth.kube.resource import format_object_key, match
from sloth.kube.wire import Object
from sloth.kube.workloads import find_pod_workload
from sloth.kube.workloads.object_health import Tone, count_pods, is_sick, summarize_state
from sloth.kube.workloads.typed_view_base import part, text
from sloth.web.overview.problem_and_risk_types import TONES, Concern
from sloth.web.overview.published_addresses import (
    Address,
    Route,
    add_local_port,
    describe_addresses,
    list_httproute_routes,
    list_ingress_routes,
    list_load_balancer_routes,
)

MOST_APPLICATIONS, MOST_ADDRESSES = 200, 20
_WORKLOADS = (*find_pod_workload.WORKLOADS.values(), "cronjobs.batch")
_INGRESSES = "ingresses.networking.k8s.io"
_ROUTES, _GATEWAYS = "httproutes.gateway.networking.k8s.io", "gateways.gateway.networking.k8s.io"
_WORST_FIRST: tuple[Tone, ...] = ("bad", "warning", "good", "neutral")


class Application(BaseModel):
    """The workloads in a namespace that share the label `app.kubernetes.io/part-of`, or else `instance`, or else a name."""

    name: str
    namespace: str
    tone: Tone = Field(description="The worst status or problem among the workloads.")
    ready: int = Field(description="The number of ready pods, excluding CronJobs.")
    wanted: int
    workloads: list[Reference] = Field(description="The main workload comes first.")
    addresses: list[Address] = Field(description=f"At most {MOST_ADDRESSES}.")
    verdict: str = Field(default="", description="The health in words, for an application in the spec. Requires `get health`.")
    version: str = Field(default="", description="The version that serves, if there is a verdict.")
    is_in_spec: bool = Field(default=False, exclude=True)


class Applications(BaseModel):
    """Applications with an address come first, then unhealthy applications. kube-system is included only on request."""

    items: list[Application] = Field(description=f"At most {MOST_APPLICATIONS}.")
    total: int
    unread: list[str] = Field(description="Kinds that you may not list, or that the server failed to list.")


async def read_applications(client: AsyncClient, namespace: str) -> Applications:
    """List all applications of a namespace or of the cluster. Raises SlothError."""
    served = await client.resources(fresh=False)
    kinds = [await client.resource(kind) for kind in (*_WORKLOADS, "services", _INGRESSES)]
    kinds += filter(None, [match(served, _ROUTES)])
    lists = await asyncio.gather(*(_try_list(client, kind, namespace) for kind in kinds))
    objects = {kind.full_name: items for kind, items in zip(kinds, lists, strict=True) if items is not None}
    if objects.get(_ROUTES) and (gateways := match(served, _GATEWAYS)):
        objects[_GATEWAYS] = await _try_list(client, gateways, EVERYWHERE) or await _try_list(client, gateways, namespace) or []
    grouped = await asyncio.to_thread(group_workloads, objects)
    items = [each for each in grouped if namespace != EVERYWHERE or each.namespace != "kube-system"]
    return Applications(items=items, total=len(items), unread=[kind.full_name for kind in kinds if kind.full_name not in objects])


async def _try_list(client: AsyncClient, kind: Resource, namespace: str) -> list[Object] | None:
    try:
        return await client.list(kind, namespace)
    except ApiError as error:
        return [] if error.status == 404 else None


def group_workloads(objects: Mapping[str, Sequence[Object]]) -> list[Application]:
    """Group workloads into applications. `objects` maps the full name of each kind to the objects of that kind."""
    published = _index_routes_by_namespace(objects)
    members: dict[tuple[str, str], dict[find_pod_workload.Key, Object]] = defaultdict(dict)
    routes: dict[find_pod_workload.Key, list[Route]] = {}
    for kind in _WORKLOADS:
        for item in objects.get(kind, ()):
            key, labels = find_pod_workload.build_object_key(kind, item), part(item["metadata"], "labels")
            name = text(labels, "app.kubernetes.io/part-of") or text(labels, "app.kubernetes.io/instance") or key.name
            members[key.namespace, name][key] = item
            pod_labels = set(part(part(part(part(item, "spec"), "template"), "metadata"), "labels").items())
            routes[key] = [route for selector, route in published[key.namespace] if selector <= pod_labels]
    return [_describe_application(name, workloads, routes) for (_, name), workloads in members.items()]


def _index_routes_by_namespace(objects: Mapping[str, Sequence[Object]]) -> dict[str, list[tuple[set[tuple[str, str]], Route]]]:
    """Return each route with the selector of its Service, by that Service's namespace."""
    services, gateways = ({format_object_key(item): item for item in objects.get(kind, ())} for kind in ("services", _GATEWAYS))
    routes = [route for item in objects.get(_INGRESSES, ()) for route in list_ingress_routes(item)]
    routes += [route for item in objects.get(_ROUTES, ()) for route in list_httproute_routes(item, gateways)]
    routes += [route for item in services.values() for route in list_load_balancer_routes(item)]
    published = defaultdict(list)
    for route in routes:
        if selector := part(part(services.get(route.service, {}), "spec"), "selector"):
            published[route.service.partition("/")[0]].append((set(selector.items()), route))
    return published


def _describe_application(
    name: str, workloads: Mapping[find_pod_workload.Key, Object], routes: Mapping[find_pod_workload.Key, list[Route]]
) -> Application:
    keys = sorted(workloads, key=lambda key: (not routes[key], key.name != name))
    counts = [count_pods(item) for item in workloads.values() if item["kind"] != "CronJob"]
    ready, wanted = sum(ready for ready, _ in counts), sum(wanted for _, wanted in counts)
    tone = min((summarize_state(item)[0] for item in workloads.values()), key=_WORST_FIRST.index)
    return Application(
        name=name,
        namespace=keys[0].namespace,
        tone=tone if is_sick(tone) or ready >= wanted > 0 else "neutral",
        ready=ready,
        wanted=wanted,
        workloads=[build_reference(key) for key in keys],
        addresses=describe_addresses(route for key in keys for route in routes[key])[:MOST_ADDRESSES],
        is_in_spec=any(map(name_owning_entry, workloads.values())),
    )


def rank_applications(found: Applications, problems: Iterable[Concern], verdicts: Iterable[Verdict] = ()) -> Applications:
    """Sort and truncate the applications, after giving each application its verdict or the tone of its problems.

    An application's own status may not reflect these problems.
    """
    tones: dict[Reference | None, list[Tone]] = defaultdict(list)
    in_spec = {item.name: item.workloads[0] for item in found.items if item.is_in_spec}
    for problem in problems:
        affected = [mention.about for mention in problem.finding.affects] if problem.finding else []
        if problem.rule == "addons":
            affected += [in_spec.get(name) for name in (problem.subject, *problem.others)]
        if not problem.acceptance:
            for about in (problem.about, *affected):
                tones[about].append(problem.tone)
    judged = {(verdict.namespace, verdict.name): verdict for verdict in verdicts}
    gone = judged.keys() - {(item.namespace, item.name) for item in found.items}
    empty = [
        Application(name=name, namespace=namespace, tone="neutral", ready=0, wanted=0, workloads=[], addresses=[])
        for namespace, name in gone
    ]
    items = []
    for item in (*found.items, *empty):
        of_problems = [tone for workload in item.workloads for tone in tones[workload]]
        ranked = item.model_copy(update={"tone": min([item.tone, *of_problems], key=_WORST_FIRST.index)})
        if verdict := judged.get((item.namespace, item.name)):
            ranked.verdict, ranked.version, ranked.tone = verdict.words, verdict.version, TONES[verdict.severity]
            ranked.addresses = add_local_port(item.addresses, verdict.urls)
            if verdict.severity == "healthy" and any(map(is_sick, of_problems)):  # they are newer than the verdict
                ranked.verdict, ranked.tone = "Needs a look", min(of_problems, key=_WORST_FIRST.index)
        items.append(ranked)
    items.sort(key=lambda item: (not item.addresses, not is_sick(item.tone), item.namespace, item.name))
    return found.model_copy(update={"items": items[:MOST_APPLICATIONS], "total": found.total + len(empty)})
