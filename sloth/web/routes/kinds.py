"""Routes that list a cluster's kinds, namespaces, custom kinds and operators. The router also owns the tables' informers."""

from __future__ import annotations

from collections.abc import AsyncIterator
from contextlib import asynccontextmanager
from typing import Annotated

from fastapi import APIRouter, FastAPI, Query
from pydantic import BaseModel, Field

from sloth.fleet.request_scope import open_scope
from sloth.kube import EVERYWHERE, ApiError
from sloth.kube.resource import select_preferred_versions
from sloth.web.find_crd_controllers import Definition, Operator, find_operators, summarize_crd
from sloth.web.find_permitted_namespaces import list_own_namespaces
from sloth.web.route_dependencies import CallerDep, ClientDep, ClusterDep, Page, PagingDep, ServerDep
from sloth.web.tables.pod_usage import NAMESPACES, PodUsage, read_pod_usage
from sloth.web.tables.share_informers_between_tabs import InformerHub


@asynccontextmanager
async def _provide_informer_hub(app: FastAPI) -> AsyncIterator[dict[str, InformerHub]]:
    hub = InformerHub(app.state.server.clusters)
    try:
        yield {"tables": hub}
    finally:
        await hub.close()


router = APIRouter(prefix="/clusters/{cluster}", tags=["kinds"], lifespan=_provide_informer_hub)


class Kind(BaseModel):
    """A kind, in the version that the cluster prefers."""

    name: str = Field(description="The `kind` in URLs, such as `deployments.apps`.")
    kind: str
    group: str
    version: str
    namespaced: bool
    short_names: list[str]
    verbs: list[str]


class Namespaces(Page[str]):
    """Names of namespaces."""

    complete: bool = Field(True, description="False if you may not list namespaces. `items` then has only your known ones.")


@router.get("/kinds")
async def list_kinds(client: ClientDep, paging: PagingDep) -> Page[Kind]:
    """List all resource kinds, including custom kinds."""
    resources = sorted(select_preferred_versions(await client.resources()), key=lambda each: (each.group, each.plural))
    kinds = [
        Kind(
            name=each.full_name,
            kind=each.kind,
            group=each.group,
            version=each.version,
            namespaced=each.namespaced,
            short_names=list(each.short),
            verbs=list(each.verbs),
        )
        for each in resources
    ]
    return paging.cut(kinds)


@router.get("/namespaces")
async def list_namespaces(
    server: ServerDep, caller: CallerDep, cluster: ClusterDep, client: ClientDep, paging: PagingDep
) -> Namespaces:
    """List the namespaces.

    Without permission to list namespaces, you get the namespaces of your service account and of your RoleBindings, and the
    namespaces that your roles name.
    """
    try:
        page = await client.page("namespaces", limit=paging.limit, token=paging.token)
    except ApiError as error:
        if error.status != 403:
            raise
        async with open_scope(server.clusters, cluster.name, caller.actor) as scope:
            known = paging.cut(await list_own_namespaces(server.clusters, scope))
        return Namespaces(items=known.items, token=known.token, complete=False)
    return Namespaces(items=[item["metadata"]["name"] for item in page.items], token=page.token, complete=True)


@router.get("/pod-usage")
async def get_pod_usage(
    client: ClientDep,
    namespace: Annotated[str, Query(pattern=NAMESPACES, description="Comma-separated namespaces. Default: all.")] = "",
) -> PodUsage:
    """Return the CPU and memory usage of each pod, like `kubectl top pods`."""
    return await read_pod_usage(client, (namespace or EVERYWHERE).split(","))


@router.get("/crds")
async def list_definitions(client: ClientDep, paging: PagingDep) -> Page[Definition]:
    """List the CustomResourceDefinitions, without their schemas."""
    page = await client.page("crds", limit=paging.limit, token=paging.token)
    return Page(items=[summarize_crd(item) for item in page.items], token=page.token)


@router.get("/operators")
async def list_operators(client: ClientDep, paging: PagingDep) -> Page[Operator]:
    """List the custom kinds by API group, with the workloads that probably manage each group.

    A Deployment, StatefulSet or DaemonSet is listed if its service account is bound to a role that names the API group and allows
    `update` or `patch`. Roles for all API groups (`*`) and bindings to groups of users are ignored.
    """
    return paging.cut(await find_operators(client))
