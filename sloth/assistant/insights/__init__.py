"""Answers questions about a cluster's forecasts, anomalies, capacity, cost and sizing, and attaches plans for the fixes."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from dataclasses import asdict

from sloth.analytics.split_node_cost_among_pods import Grouping
from sloth.assistant.answer_type import Answer
from sloth.assistant.insights.anomalies import report_anomalies
from sloth.assistant.insights.cluster_data import Evidence
from sloth.assistant.insights.cost import report_cost
from sloth.assistant.insights.findings import Report, add_plans
from sloth.assistant.insights.forecasts import report_forecasts
from sloth.assistant.insights.report_format import format_cost, format_report
from sloth.assistant.insights.simulate_failure_and_pod_fit import report_node_failure, report_pod_fit
from sloth.assistant.insights.suggestions import report_suggestions
from sloth.assistant.object_lookup import Target
from sloth.fleet.request_scope import Scope

__all__ = ["anomalies", "cost", "count_fitting_pods", "forecast", "simulate_failure", "suggest"]


async def forecast(scope: Scope) -> Answer:
    """Predict when disks, memory, pod capacity and etcd will be full. Raises SlothError, as all functions here do."""
    return await _build_answer(scope, "forecast", await report_forecasts(Evidence(scope)))


async def anomalies(scope: Scope) -> Answer:
    """Report unusual measurements from the last day, and the changes that preceded them."""
    return await _build_answer(scope, "anomalies", await report_anomalies(Evidence(scope)))


async def suggest(scope: Scope) -> Answer:
    """Suggest resource requests, autoscalers and machine sizes based on the usage history."""
    return await _build_answer(scope, "suggestions", await report_suggestions(Evidence(scope)))


async def simulate_failure(scope: Scope, nodes: Sequence[str] = (), zone: str = "") -> Answer:
    """Simulate the failure of the given nodes, or of a zone or region. By default, simulate each single node failing."""
    return await _build_answer(scope, "failure", await report_node_failure(Evidence(scope), nodes, zone))


async def count_fitting_pods(scope: Scope, what: Target | Mapping[str, str]) -> Answer:
    """Count how many more pods would fit into the cluster.

    `what` is a workload, a pod, or resource requests such as `{"cpu": "500m", "memory": "1Gi"}`.
    """
    return await _build_answer(scope, "fit", await report_pod_fit(Evidence(scope), what))


async def cost(scope: Scope, by: Grouping = "namespace") -> Answer:
    """Break down the monthly cost of the machines by `namespace`, `workload` or `pool`."""
    report = await report_cost(Evidence(scope), by)
    return Answer(kind="cost", text=format_cost(report), data=asdict(report))


async def _build_answer(scope: Scope, kind: str, report: Report) -> Answer:
    report = await add_plans(scope, report)
    plans = tuple({each.plan.digest: each.plan for each in report.findings if each.plan}.values())
    return Answer(kind=kind, text=format_report(report), data=report.as_data(), plans=plans)
