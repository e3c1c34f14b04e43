"""The applications of the spec, as they run in a cluster."""

from __future__ import annotations

import asyncio
from collections.abc import Sequence
from typing import Annotated, NamedTuple

from fastapi import APIRouter, Depends, Path

from sloth.errors import flat
from sloth.health.applications.verdict import Verdict
from sloth.kube import EVERYWHERE
from sloth.kube.wire import Object
from sloth.kube.workloads.object_health import is_sick
from sloth.web.failures import Refusal
from sloth.web.find_permitted_namespaces import list_own_namespaces
from sloth.web.objects.describe_application import (
    ObjectsByKind,
    RunningApplication,
    WholeApplication,
    describe_application,
    find_site_deployment,
    list_application_names,
    list_if_permitted,
    read_application,
    read_application_objects,
)
from sloth.web.overview.application_health import read_verdicts
from sloth.web.overview.data_sources import Sources, SourcesDep
from sloth.web.overview.published_addresses import Address
from sloth.web.route_dependencies import Page, PagingDep, ScopeDep

router = APIRouter(prefix="/clusters/{cluster}/applications", tags=["applications"])


class Found(NamedTuple):
    """An application that the caller may see, and the objects of its namespace."""

    name: str
    namespace: str
    objects: ObjectsByKind


async def find_applications(sources: SourcesDep, scope: ScopeDep) -> list[Found]:
    """List the applications that have a workload, kept data or a verdict, where the caller may list Deployments."""
    answer = await read_verdicts(sources)
    judged = {(each.name, each.namespace) for each in answer.value.values()} if answer and answer.value else set()
    place = scope.namespace or EVERYWHERE
    if scope.namespace or await scope.client.may("list", "*", EVERYWHERE):  # one request for each kind is enough
        places = [place]
    elif (sites := await list_if_permitted(scope.client, "deployments.apps", place)) is not None:
        places = sorted({site["metadata"]["namespace"] for site in sites} | {namespace for _, namespace in judged})
    else:
        places = await list_own_namespaces(sources.server.clusters, scope)
    lists = await asyncio.gather(*(read_application_objects(scope.client, each) for each in places))
    found = [
        Found(name, namespace, objects)
        for place, objects in zip(places, lists, strict=True)
        if objects["deployments.apps"] is not None
        for name, namespace in list_application_names(objects) | judged
        if place in (namespace, EVERYWHERE)
    ]
    return sorted(found, key=lambda each: (each.name, each.namespace))


ApplicationsDep = Annotated[list[Found], Depends(find_applications)]


async def find_application(applications: ApplicationsDep, name: Annotated[str, Path(max_length=253)]) -> Found:
    """Return the application with this name. Raises Refusal."""
    named = [each for each in applications if each.name == name]
    if not named:
        summary = f"application {name} not found in the namespaces that you may read"
        raise Refusal(404, "kube/not-found", summary, hint="sloth app")
    if len(named) > 1:
        namespaces = ", ".join(each.namespace for each in named)
        raise Refusal(422, "web/invalid-request", f"{name} exists in several namespaces: {namespaces}", hint="add `namespace`")
    return named[0]


ApplicationDep = Annotated[Found, Depends(find_application)]


async def require_site(found: ApplicationDep) -> Object:
    """Return the main Deployment of the application. Raises Refusal."""
    if site := find_site_deployment(*found):
        return site
    raise Refusal(404, "kube/not-found", f"the Deployment of {found.name} was deleted", hint="sloth addons apply")


SiteDep = Annotated[Object, Depends(require_site)]


@router.get("")
async def list_applications(
    sources: SourcesDep, scope: ScopeDep, found: ApplicationsDep, paging: PagingDep
) -> Page[RunningApplication]:
    """List the spec's applications in the namespaces where you may list Deployments."""
    described = await asyncio.gather(*(describe_application(scope.client, *each) for each in found))
    await _add_verdicts(sources, described)
    return paging.cut(described)


@router.get("/{name}")
async def get_application(sources: SourcesDep, scope: ScopeDep, found: ApplicationDep) -> WholeApplication:
    """Return an application's health, addresses, workloads, versions and PVCs."""
    application = await read_application(scope.client, *found)
    await _add_verdicts(sources, [application])
    return application


def _is_verdict_outdated(verdict: Verdict, application: RunningApplication) -> bool:
    """Return whether a part has changed, or a deploy has begun or ended, since the health check."""
    if not verdict.processes and verdict.severity == "unknown":
        return False
    if verdict.unfinished_version != application.unfinished_version and "configmaps" not in application.unread:
        return True
    then = {(each.about.name, each.state, each.image) for each in verdict.processes}
    now = {(each.name, each.state, each.image) for each in application.parts}
    return not now <= then or (now != then and not set(application.unread) - {"versions"})


async def _add_verdicts(sources: Sources, applications: Sequence[RunningApplication]) -> None:
    """Give each application the verdict of the cluster's health check, or the reason why there is no verdict."""
    answer = await read_verdicts(sources, urgent=any(is_sick(part.tone) for each in applications for part in each.parts))
    verdicts = (answer.value if answer else None) or {}
    judged = [(verdicts[each.name], each) for each in applications if each.name in verdicts]
    if any(verdict.namespace == each.namespace and _is_verdict_outdated(verdict, each) for verdict, each in judged):
        answer = await read_verdicts(sources, is_outdated=True)
    elif any(verdict.severity == "critical" for verdict, _ in judged):  # a part may have recovered during the check
        answer = await read_verdicts(sources, urgent=True)
    for application in applications:
        if answer is None:
            lacks_state = "this server does not have the cluster's state"
            application.no_verdict = "you may not get the cluster's health" if sources.has_machines else lacks_state
        elif answer.value is None:
            application.no_verdict = flat([answer.error])[0].summary if answer.error else ""
        elif (verdict := answer.value.get(application.name)) and verdict.namespace == application.namespace:
            application.verdict = verdict
            application.version = application.version or verdict.version
            if verdict.urls:  # only the health check knows the port of a cluster that runs on this computer
                application.addresses = [Address(text=url.removeprefix("https://"), url=url) for url in verdict.urls]
        elif not application.parts:
            application.no_verdict = "the application was removed, and an entry with the same name finds its data again"
        else:
            application.no_verdict = "the last health check did not find this application in the applied spec"
