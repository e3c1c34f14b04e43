"""Routes that create a cluster: the form's choices, the generated spec, and the plan.

Every new spec sets fields that `spec_fields` keeps for the owner, beginning with its name. So only the owner may send
YAML, ask a cloud or create; everybody else gets the text of the form's spec.
"""

from __future__ import annotations

from asyncio import to_thread

from fastapi import APIRouter, Depends
from pydantic import BaseModel, Field

from sloth.fleet.plans.spec_permissions import NAME, can_change_field
from sloth.web.failures import Refusal
from sloth.web.route_dependencies import CallerDep, ServerDep
from sloth.web.routes.runs import LauncherDep, UserDep
from sloth.web.runs import new_cluster_form
from sloth.web.runs.store import Run
from sloth.web.runs.validate_and_save_new_spec import check_spec, choose_spec_path

router = APIRouter(tags=["specs"], prefix="/specs")


class SpecText(BaseModel):
    """A spec as YAML."""

    text: str = Field(max_length=256 << 10)


class SpecFile(BaseModel):
    """A valid spec, and the file that it would be saved in."""

    name: str
    nodes: int
    file: str


async def _require_owner(server: ServerDep, caller: CallerDep) -> None:
    if server.demo or not can_change_field(NAME, by_owner=caller.actor.is_owner):
        summary = f"{'the demo' if server.demo else 'a server for a team'} creates no clusters"
        raise Refusal(
            403, "web/owner-only", summary, hint="save the spec and run `sloth up`, or start `sloth ui` on your machine"
        )


_OWNER = [Depends(_require_owner)]


@router.get("/choices")
async def get_spec_choices() -> new_cluster_form.Choices:
    """List the providers, distributions and addons that are available for a new cluster."""
    return await to_thread(new_cluster_form.list_choices)


@router.get("/prices", dependencies=_OWNER)
async def get_spec_prices(
    provider: new_cluster_form.Word, location: new_cluster_form.Word, size: new_cluster_form.Word
) -> new_cluster_form.Prices:
    """List a cloud's machine sizes and prices at a location. If the cloud's list is too long, only `size` is returned."""
    return await to_thread(new_cluster_form.read_prices, provider, location, size)


@router.post("/draft")
async def draft_spec(fields: new_cluster_form.ClusterForm) -> SpecText:
    """Generate a valid spec from the form's fields. Nothing is saved."""
    return SpecText(text=await to_thread(new_cluster_form.render_spec, fields))


@router.post("/validate", dependencies=_OWNER)
async def validate_spec(spec: SpecText, server: ServerDep) -> SpecFile:
    """Validate a spec, and check that the cluster's name and file are not in use. Nothing is saved."""
    checked = await to_thread(check_spec, spec.text)
    file = await to_thread(choose_spec_path, server.clusters.options, checked.name)
    return SpecFile(name=checked.name, nodes=sum(pool.count for pool in checked.pools), file=str(file))


@router.post("", status_code=202, dependencies=_OWNER)
async def plan_new_cluster(spec: SpecText, launcher: LauncherDep, by: UserDep) -> Run:
    """Start the plan of a new cluster. Confirming that run saves the spec and runs `up`."""
    return await to_thread(launcher.start_new_cluster, spec.text, by)
