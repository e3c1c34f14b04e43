"""Routes that accept a warning of the overview or of the scan, and that withdraw an acceptance."""

from __future__ import annotations

from typing import Annotated, Literal

from fastapi import APIRouter, Path
from pydantic import BaseModel, Field

from sloth.web.accepted_warnings import accept_warning, require_accept_permission, withdraw
from sloth.web.failures import Refusal
from sloth.web.overview.data_sources import SourcesDep
from sloth.web.overview.problem_and_risk_types import identify_concern
from sloth.web.overview.summary import build_overview
from sloth.web.route_dependencies import ScopeDep
from sloth.web.routes.security_scan import get_scan, identify_finding

router = APIRouter(prefix="/clusters/{cluster}/acceptances", tags=["overview"])
WarningId = Annotated[str, Path(pattern=r"^[0-9a-f]{24}$", description="The `id` of a warning.")]


class Accepting(BaseModel):
    """A request to accept warnings, with the page that shows the warnings and the reason."""

    ids: list[str] = Field(min_length=1, max_length=500)
    source: Literal["overview", "scan"] = "overview"
    reason: str = Field(min_length=1, max_length=300)


@router.post("", status_code=204)
async def accept_warnings(scope: ScopeDep, sources: SourcesDep, accepting: Accepting) -> None:
    """Accept warnings for 90 days, or until the warnings change. Critical and unknown findings cannot be accepted."""
    await require_accept_permission(scope)
    if accepting.source == "scan":
        shown = [identify_finding(finding) for finding in (await get_scan(scope, sources)).findings]
    else:
        overview = await build_overview(sources, scope.namespace)
        shown = [identify_concern(concern) for concern in (*overview.problems, *overview.risks)]
    chosen = {warning.id: warning for warning in shown if warning and warning.id in accepting.ids}
    if chosen.keys() != set(accepting.ids):
        raise Refusal(409, "web/invalid-request", "this warning has changed, or is gone", hint="load the page again")
    for warning in chosen.values():
        await accept_warning(scope, warning, accepting.reason)
    sources.forget_acceptances()


@router.delete("/{warning}", status_code=204)
async def withdraw_acceptance(scope: ScopeDep, sources: SourcesDep, warning: WarningId) -> None:
    """Revoke the acceptance of a warning, so that the warning is shown again."""
    await require_accept_permission(scope)
    await withdraw(scope, warning)
    sources.forget_acceptances()
