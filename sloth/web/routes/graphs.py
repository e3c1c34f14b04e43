"""Graphs of the last hour, day or week, from the history that nodes keep."""

from __future__ import annotations

from typing import Annotated

from fastapi import APIRouter, Query

from sloth.web.graphs.model import Graphs, Span
from sloth.web.graphs.resource_graphs import graph_cluster, graph_object
from sloth.web.objects.resolve_requested_object import TargetDep
from sloth.web.overview.data_sources import SourcesDep

router = APIRouter(prefix="/clusters/{cluster}", tags=["overview"])


@router.get("/graphs")
async def get_graphs(
    sources: SourcesDep,
    span: Span = "hour",
    namespace: Annotated[
        str, Query(pattern=r"^(\*|[-a-z0-9]{0,63})$", description="The default is the same as for the overview.")
    ] = "",
    nodes: Annotated[int, Query(ge=0, le=50, description="Show this many of the busiest nodes instead of the total.")] = 0,
) -> Graphs:
    """Return graphs of the CPU and memory usage of the cluster or a namespace, with rollouts and restarts."""
    return await graph_cluster(sources, span, namespace, nodes)


@router.get("/objects/{kind}/{name}/graphs")
async def get_object_graphs(sources: SourcesDep, target: TargetDep, span: Span = "hour") -> Graphs:
    """Return usage graphs for a node, Deployment, StatefulSet, DaemonSet, pod or PVC."""
    return await graph_object(sources, span, target)
