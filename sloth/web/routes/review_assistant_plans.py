"""Routes that list, show, approve and reject the assistant's plans. Each user has separate plans."""

from __future__ import annotations

from asyncio import to_thread
from typing import Annotated

from fastapi import APIRouter, Path, Query
from pydantic import BaseModel, Field

from sloth.fleet.plans.approve import approve, reject_plan
from sloth.fleet.plans.plan import Plan
from sloth.fleet.plans.propose import find_plan, require_permissions
from sloth.fleet.plans.store import PlanStore
from sloth.fleet.plans.widen_fix_to_application import require_app_permissions
from sloth.kube.audit.auditor import person
from sloth.web.failures import Refusal
from sloth.web.route_dependencies import Page, PagingDep, ScopeDep, ServerDep
from sloth.web.routes.runs import LauncherDep
from sloth.web.runs.request_body_models import build_approval
from sloth.web.runs.store import RunStore

router = APIRouter(prefix="/clusters/{cluster}/proposals", tags=["assistant"])
Digest = Annotated[str, Path(max_length=64, description="The digest, or at least its first 4 characters.")]
Wait = Annotated[float, Query(ge=0, le=300, description="Seconds to wait until changed objects are healthy.")]


class Approved(BaseModel):
    """The result of an approval: the plan was applied, or a run has started."""

    plan: Plan
    healthy: bool | None = Field(description="Null if the request did not wait for the objects.")
    text: str
    run: str = Field(default="", description="The id of the run that carries out an operation of sloth.")


@router.get("")
async def list_proposals(scope: ScopeDep, paging: PagingDep) -> Page[Plan]:
    """List your plans that are waiting for approval, newest first."""
    return paging.cut(
        [each.plan for each in await to_thread(PlanStore.of(scope).list) if each.origin.matches_cluster(scope.cluster)]
    )


@router.get("/{digest}")
async def get_proposal(server: ServerDep, scope: ScopeDep, digest: Digest) -> Plan:
    """Return one of your plans, unless a run of this server is carrying out the plan."""
    kept = await find_plan(scope, digest)
    runs = await to_thread(RunStore(server.folder).list, scope.cluster.name) if kept.subjects else []
    if any(run.state == "running" and kept.plan.digest in run.command for run in runs):
        raise Refusal(409, "assistant/plan-at-work", "the plan is being carried out", hint="wait for its run to end")
    return kept.plan


@router.post("/{digest}/approve")
async def approve_proposal(scope: ScopeDep, launcher: LauncherDep, digest: Digest, wait: Wait = 0) -> Approved:
    """Apply a plan once, using your permissions. The request is refused if a new dry run gives a different result."""
    kept, user = await find_plan(scope, digest), scope.actor.name
    if kept.subjects:
        await require_permissions(scope, kept.subjects)
        if "addons" in kept.subjects:
            await require_app_permissions(scope, await to_thread(PlanStore.of(scope).read_fix, kept))
        request = build_approval(kept.plan.digest, user, kept.plan.title, kept.subjects[0])
        run = await to_thread(launcher.start, scope.cluster.name, request, user or person())
        return Approved(plan=kept.plan, healthy=None, text="Its run has started.", run=run.id)
    done = await approve(scope, digest, wait=wait)
    return Approved(plan=done.plan, healthy=done.healthy, text=done.text)


@router.delete("/{digest}")
async def reject_proposal(scope: ScopeDep, digest: Digest) -> Plan:
    """Discard one of your plans."""
    return await to_thread(reject_plan, scope.options, scope.actor.name, (await find_plan(scope, digest)).plan.digest)
