"""A cluster at a glance: health, nodes, mesh, usage and what changed."""

from __future__ import annotations

from collections.abc import AsyncIterator
from contextlib import asynccontextmanager
from dataclasses import replace
from typing import Annotated

from fastapi import APIRouter, FastAPI, Query

from sloth.fleet.change_timeline import Change
from sloth.health.machine_readable_result import Probe
from sloth.web.overview.application_health import add_cluster_to_hints
from sloth.web.overview.cpu_memory_usage import Usage, describe_usage, sample_usage
from sloth.web.overview.data_sources import Caches, SourcesDep
from sloth.web.overview.nodes import Mesh, NodeRow, list_node_rows
from sloth.web.overview.summary import Overview, build_overview
from sloth.web.overview.timeline import list_changes
from sloth.web.route_dependencies import Page, PagingDep

_Namespace = Annotated[
    str,
    Query(
        pattern=r"^(\*|[a-z0-9]([-a-z0-9]*[a-z0-9])?)?$",
        max_length=63,
        description="Default: all namespaces if you may list all pods, otherwise your default namespace.",
    ),
]


@asynccontextmanager
async def _provide_caches(app: FastAPI) -> AsyncIterator[dict[str, Caches]]:
    caches = Caches()
    yield {"overview": caches}
    await caches.close()


router = APIRouter(prefix="/clusters/{cluster}", tags=["overview"], lifespan=_provide_caches)


@router.get("/overview")
async def get_overview(sources: SourcesDep, namespace: _Namespace = "") -> Overview:
    """Summarize the cluster's current problems and future risks. This route also works while the API server is down."""
    return await build_overview(sources, namespace)


@router.get("/health")
async def get_health(sources: SourcesDep) -> Probe:
    """Run the checks of `sloth health` over SSH. Results are cached for 30 s. Requires the permission `get health`."""
    probe = await sources.await_probe()
    findings, risks = (
        [replace(each, hint=sources.complete_hint(each.hint)) for each in checks] for checks in (probe.findings, probe.risks)
    )
    applications = [add_cluster_to_hints(verdict, sources) for verdict in probe.applications]
    risk = probe.backup_risk and replace(probe.backup_risk, hint=sources.complete_hint(probe.backup_risk.hint))
    return replace(probe, findings=findings, risks=risks, backup_risk=risk, applications=applications)


@router.get("/mesh")
async def get_mesh(sources: SourcesDep) -> Mesh:
    """Return the round-trip times between the nodes. Requires the permission `get health`."""
    probe = await sources.await_probe()
    return Mesh(at=probe.at, nodes=probe.nodes, links=probe.links)


@router.get("/nodes")
async def list_nodes(sources: SourcesDep, paging: PagingDep) -> Page[NodeRow]:
    """List the nodes with their status and load. This route also works while the API server is down."""
    return paging.cut(await list_node_rows(sources))


@router.get("/usage")
async def get_usage(
    sources: SourcesDep,
    namespace: _Namespace = "",
    nodes: Annotated[int, Query(ge=0, le=50, description="The number of nodes that get a separate series.")] = 0,
) -> Usage:
    """Return the recent CPU and memory usage. Requests add at most one sample every four seconds."""
    return describe_usage(await sample_usage(sources, namespace), nodes)


@router.get("/timeline")
async def list_timeline(sources: SourcesDep, paging: PagingDep, namespace: _Namespace = "") -> Page[Change]:
    """List the audit log entries, runs, rollouts and events that you may see, newest first."""
    return paging.cut(await list_changes(sources, namespace))
