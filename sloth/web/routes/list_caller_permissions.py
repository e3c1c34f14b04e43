"""Routes that report the caller's permissions, so that pages offer only permitted actions."""

from __future__ import annotations

from typing import Annotated

from fastapi import APIRouter, Query

from sloth.web import permissions
from sloth.web.find_permitted_namespaces import Reach, find_access_limits
from sloth.web.route_dependencies import CallerDep, ClusterDep, ScopeDep, ServerDep

router = APIRouter(tags=["session"])
_KINDS = r"^([-.a-z0-9]+(,[-.a-z0-9]+){0,49})?$"


@router.get("/clusters/{cluster}/rights")
async def list_rights(server: ServerDep, caller: CallerDep, cluster: ClusterDep) -> dict[str, list[str]]:
    """List the verbs that RBAC grants you in this cluster, for each resource of the API group `sloth.dev`."""
    if caller.actor.is_owner:  # without a client: the API server may be down
        allowed: dict[str, list[str]] = {subject: list(verbs) for subject, verbs in permissions.VERBS.items()}
    else:
        async with server.clusters.open(cluster.name, caller.actor) as client:
            allowed = await permissions.list_allowed_verbs(caller, client)
    if server.read_only:
        return {subject: [verb for verb in verbs if verb in ("get", "list")] for subject, verbs in allowed.items()}
    return allowed


@router.get("/clusters/{cluster}/reach")
async def get_reach(
    server: ServerDep,
    scope: ScopeDep,
    kinds: Annotated[str, Query(pattern=_KINDS, max_length=8000, description="Up to 50 comma-separated kinds.")] = "",
) -> Reach:
    """Return your initial namespace, and the kinds that you may not list."""
    return await find_access_limits(server.clusters, scope, kinds.split(",") if kinds else [])
