"""The applications of the spec, as they run in a cluster."""

from __future__ import annotations

import asyncio
from collections.abc import Sequence
from typing import Annotated

from fastapi import APIRouter, Depends, Path

from sloth.catalogue.render import LABEL
from sloth.errors import flat
from sloth.fleet.plans.app_parts import find_app_part
from sloth.kube import EVERYWHERE
from sloth.kube.wire import Object
from sloth.web.depends import Page, PagingDep, ScopeDep, ServerDep
from sloth.web.failures import Refusal
from sloth.web.objects.application import (
    RunningApplication,
    WholeApplication,
    describe_application,
    list_readable,
    read_application,
    read_objects,
)
from sloth.web.overview.addresses import Address
from sloth.web.overview.sources import Sources, SourcesDep
from sloth.web.overview.verdicts import read_verdicts
from sloth.web.reach import list_own_namespaces

router = APIRouter(prefix="/clusters/{cluster}/applications", tags=["applications"])


async def list_sites(server: ServerDep, scope: ScopeDep) -> list[Object]:
    """List the main Deployment of each application that the caller may see. Raises SlothError."""
    found = await list_readable(scope.client, "deployments.apps", scope.namespace or EVERYWHERE)
    if found is None:
        namespaces = [scope.namespace] if scope.namespace else await list_own_namespaces(server.clusters, scope)
        lists = await asyncio.gather(*(list_readable(scope.client, "deployments.apps", each) for each in namespaces))
        found = [item for items in lists for item in items or ()]
    return [item for item in found if (member := find_app_part(item)) and member.role == "web"]


SitesDep = Annotated[list[Object], Depends(list_sites)]


async def find_site(sites: SitesDep, name: Annotated[str, Path(max_length=253)]) -> Object:
    """Return the main Deployment of the application with this name. Raises Refusal."""
    named = [item for item in sites if item["metadata"]["labels"][LABEL] == name]
    if not named:
        summary = f"application {name} not found in the namespaces that you may read"
        raise Refusal(404, "kube/not-found", summary, hint="sloth app")
    if len(named) > 1:
        namespaces = ", ".join(item["metadata"]["namespace"] for item in named)
        raise Refusal(422, "web/invalid-request", f"{name} exists in several namespaces: {namespaces}", hint="add `namespace`")
    return named[0]


SiteDep = Annotated[Object, Depends(find_site)]


@router.get("")
async def list_applications(sources: SourcesDep, scope: ScopeDep, sites: SitesDep, paging: PagingDep) -> Page[RunningApplication]:
    """List the spec's applications in the namespaces where you may list Deployments."""
    namespaces = sorted({site["metadata"]["namespace"] for site in sites})
    if len(namespaces) > 1 and await scope.client.may("list", "*", EVERYWHERE):  # one request for each kind is enough
        objects = dict.fromkeys(namespaces, await read_objects(scope.client, EVERYWHERE))
    else:
        lists = await asyncio.gather(*(read_objects(scope.client, each) for each in namespaces))
        objects = dict(zip(namespaces, lists, strict=True))
    found = [describe_application(site, objects[site["metadata"]["namespace"]]) for site in sites]
    await _add_verdicts(sources, found)
    return paging.cut(sorted(found, key=lambda each: each.name))


@router.get("/{name}")
async def get_application(sources: SourcesDep, scope: ScopeDep, site: SiteDep) -> WholeApplication:
    """Return an application's health, addresses, workloads, versions and PVCs."""
    application = await read_application(scope.client, site)
    await _add_verdicts(sources, [application])
    return application


async def _add_verdicts(sources: Sources, applications: Sequence[RunningApplication]) -> None:
    """Give each application the verdict of the cluster's health check, or the reason why there is no verdict."""
    answer = await read_verdicts(sources)
    for application in applications:
        if answer is None:
            lacks_state = "this server does not have the cluster's state"
            application.no_verdict = "you may not get the cluster's health" if sources.has_machines else lacks_state
        elif answer.value is None:
            application.no_verdict = flat([answer.error])[0].summary if answer.error else ""
        elif (verdict := answer.value.get(application.name)) and verdict.namespace == application.namespace:
            application.verdict = verdict
            if verdict.urls:  # only the health check knows the port of a cluster that runs on this computer
                application.addresses = [Address(text=url.removeprefix("https://"), url=url) for url in verdict.urls]
        else:
            application.no_verdict = "the last health check did not find this application in the applied spec"
