"""Routes for forecasts, anomalies, capacity, cost and suggestions.

The nodes' history and the state's prices need `get health`.
"""

from __future__ import annotations

from dataclasses import replace
from typing import Annotated

from fastapi import APIRouter, Depends, Path, Query

from sloth.analytics.split_node_cost_among_pods import Grouping
from sloth.assistant.insights.build_requested_report import Question, build_report
from sloth.assistant.insights.cluster_data import Evidence, UsageHistory, read_node_history
from sloth.assistant.insights.cost import CostReport, report_cost
from sloth.assistant.insights.findings import Report, plan_fix_for_finding
from sloth.fleet.plans.plan import Plan
from sloth.web.overview.cache import CachedResult
from sloth.web.overview.data_sources import SourcesDep
from sloth.web.route_dependencies import ScopeDep

router = APIRouter(prefix="/clusters/{cluster}", tags=["analytics"])
_HISTORY_AGE = 60.0  # seconds


async def _gather_evidence(scope: ScopeDep, sources: SourcesDep) -> Evidence:
    async def read_kept() -> UsageHistory:
        cached: CachedResult[UsageHistory] = sources.caches.answers[scope.cluster.name, "history"]  # read with the server's keys
        return (await cached.get(lambda: read_node_history(scope), age=_HISTORY_AGE, patience=None)).unwrap()

    return Evidence(scope, machines=await sources.may_probe(), read_kept=read_kept)


EvidenceDep = Annotated[Evidence, Depends(_gather_evidence)]


async def _build_report_with_hints(evidence: Evidence, sources: SourcesDep, question: Question) -> Report:
    report = await build_report(evidence, question)
    report.findings = [replace(each, command=sources.complete_hint(each.command)) for each in report.findings]
    return report


@router.get("/forecast")
async def get_forecast(scope: ScopeDep, sources: SourcesDep) -> Report:
    """Forecast when disks, memory, pod capacity and etcd will be full."""
    evidence = await _gather_evidence(replace(scope, client=sources.follow(scope.client)), sources)  # the overview repeats it
    return await _build_report_with_hints(evidence, sources, Question(report="forecast"))


@router.get("/anomalies")
async def get_anomalies(evidence: EvidenceDep, sources: SourcesDep) -> Report:
    """Report the anomalies of the last day, and the changes that preceded each anomaly."""
    return await _build_report_with_hints(evidence, sources, Question(report="anomalies"))


@router.get("/suggestions")
async def get_suggestions(evidence: EvidenceDep, sources: SourcesDep) -> Report:
    """Suggest resource requests, autoscalers and machine sizes that match the recorded usage."""
    return await _build_report_with_hints(evidence, sources, Question(report="suggestions"))


@router.get("/failure")
async def get_failure(
    evidence: EvidenceDep,
    sources: SourcesDep,
    without: Annotated[
        list[str] | None, Query(max_length=100, description="The nodes, zones or regions that fail. Default: each node in turn.")
    ] = None,
) -> Report:
    """Predict the effects of a node failure. Requires permission to list nodes and all pods."""
    return await _build_report_with_hints(evidence, sources, Question(report="failure", without=without or []))


@router.get("/fit")
async def get_fit(
    evidence: EvidenceDep,
    sources: SourcesDep,
    pod: Annotated[
        str, Query(max_length=600, description="A workload such as `shop/web`, or requests such as `cpu=500m,memory=1Gi`.")
    ],
) -> Report:
    """Calculate how many more pods fit in the cluster. Requires permission to list nodes and all pods."""
    return await _build_report_with_hints(evidence, sources, Question(report="fit", pod=pod))


@router.get("/cost")
async def get_cost(evidence: EvidenceDep, by: Grouping = "namespace") -> CostReport:
    """Return the monthly price of the machines, allocated according to the pods' resource requests."""
    return await report_cost(evidence, by)


@router.post("/findings/{finding}/plan")
async def plan_for_finding(evidence: EvidenceDep, finding: Annotated[str, Path(max_length=20)], question: Question) -> Plan:
    """Recreate the report, and store the plan for one finding until you approve the plan. Changes nothing in the cluster."""
    return await plan_fix_for_finding(evidence.scope, await build_report(evidence, question), finding)
