"""Defines reports and their findings, and creates plans from the findings' fixes."""

from __future__ import annotations

import asyncio
import hashlib
from dataclasses import dataclass, field, replace
from typing import Any, Literal

import msgspec

from sloth.analytics.capacity import Failure, Fit
from sloth.analytics.forecast_time_to_limit import Forecast
from sloth.errors import ManyErrors, SlothError, UsageError
from sloth.fleet.plans.plan import Plan
from sloth.fleet.plans.propose import propose
from sloth.fleet.request_scope import Scope
from sloth.model.change import EditSpec, Mend, RunOperation

Unit = Literal["bytes", "cores", "count", "percent"]
_MOST_PLANNED = 5  # without being asked for


@dataclass(frozen=True, kw_only=True)
class Chart:
    """A chart, with `times` in Unix seconds.

    `limit` is the capacity, the usual level for an anomaly, or 0 if there is no limit.
    """

    unit: Unit
    times: list[float]
    values: list[float]
    limit: float


@dataclass(frozen=True, kw_only=True)
class Outlook:
    """The forecast for one series. `what` is `disk`, `inodes`, `memory`, `pods`, `etcd` or `claim`.

    For a PVC, `claim` is NAMESPACE/NAME and `node` is empty. `urgent` means that the resource may be full within a week.
    """

    node: str
    what: str
    mount: str
    used: float
    forecast: Forecast
    chart: Chart
    claim: str = ""
    urgent: bool = False


@dataclass(frozen=True, kw_only=True)
class Finding:
    """A finding of a report, with a stable `id`. `remedy` is the title of the plan, and `command` is a further command to run."""

    id: str
    rule: str
    subject: str
    summary: str
    evidence: list[str] = field(default_factory=list)
    urgent: bool = False
    remedy: str = ""
    price: str = ""
    command: str = ""
    chart: Chart | None = None
    forecast: Forecast | None = None
    plan: Plan | None = None
    no_plan: str = ""  # why the mend could not be planned


@dataclass(kw_only=True)
class Report:
    """A report, with the most urgent finding first.

    `notes` explain what could not be judged, and `sources` names the history's sources.
    """

    summary: str = ""
    findings: list[Finding] = field(default_factory=list)
    notes: list[str] = field(default_factory=list)
    sources: list[str] = field(default_factory=list)
    outlooks: list[Outlook] = field(default_factory=list)
    failures: list[Failure] = field(default_factory=list)
    fit: Fit | None = None

    def __post_init__(self) -> None:
        self.mends: dict[str, Mend] = {}  # by finding; no field, because clients get plans instead

    def add(self, rule: str, subject: str, summary: str, mend: Mend | None, **more: Any) -> None:
        name = hashlib.sha256(f"{rule} {subject}".encode()).hexdigest()[:6]
        remedy = mend.title if mend else ""
        self.findings.append(Finding(id=name, rule=rule, subject=subject, summary=summary, remedy=remedy, **more))
        self.mends |= {name: mend} if mend else {}

    def as_data(self) -> dict[str, Any]:
        data: dict[str, Any] = msgspec.json.decode(msgspec.json.encode(self))
        return data


async def plan_fix_for_finding(scope: Scope, report: Report, name: str) -> Plan:
    """Create the plan for the fix of the finding with the ID `name`. Raises SlothError or ManyErrors."""
    if name not in report.mends:
        known = ", ".join(report.mends) or "none"
        summary = f"finding {name[:20]} not found, or it has no plan"
        raise UsageError("analytics/unknown-finding", summary, detail=f"with a plan: {known}", hint="run it again without --plan")
    return await propose(scope, report.mends[name], via="analytics")


async def add_plans(scope: Scope, report: Report, wanted: str = "") -> Report:
    """Add a plan to the `wanted` finding, or else to the first few findings.

    A dry run takes seconds, so at most one of the plans may need a dry run.
    """
    if wanted:
        plan = await plan_fix_for_finding(scope, report, wanted)
        report.findings = [replace(each, plan=plan) for each in report.findings if each.id == wanted]
        return report

    async def add_plan(finding: Finding) -> Finding:
        try:
            return (
                replace(finding, plan=await plan_fix_for_finding(scope, report, finding.id)) if finding.id in chosen else finding
            )
        except (SlothError, ManyErrors) as error:
            return replace(finding, no_plan=error.summary if isinstance(error, SlothError) else error.message)

    slow = [name for name, fix in report.mends.items() if any(map(_needs_dry_run, fix.changes))]
    chosen = [name for name in report.mends if name not in slow[1:]][:_MOST_PLANNED]
    report.findings = list(await asyncio.gather(*map(add_plan, report.findings)))
    return report


def _needs_dry_run(change: object) -> bool:
    return isinstance(change, EditSpec) or (isinstance(change, RunOperation) and change.verb.startswith("nodes-"))
