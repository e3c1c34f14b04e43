"""Builds the report that a request names: forecast, anomalies, suggestions, failure or fit."""

from __future__ import annotations

from dataclasses import dataclass, field
from typing import Literal

from sloth.assistant.insights.anomalies import report_anomalies
from sloth.assistant.insights.cluster_data import Evidence
from sloth.assistant.insights.findings import Report
from sloth.assistant.insights.forecasts import report_forecasts
from sloth.assistant.insights.simulate_failure_and_pod_fit import report_node_failure, report_pod_fit
from sloth.assistant.insights.suggestions import report_suggestions
from sloth.assistant.object_lookup import find_target

_WITH_PODS = ("deployments.apps", "statefulsets.apps", "daemonsets.apps", "cronjobs.batch", "jobs.batch", "pods")


@dataclass(frozen=True, kw_only=True)
class Question:
    """A request for a report.

    For `failure`, `without` lists nodes, zones or regions. For `fit`, `pod` is a workload such as `shop/web`, or requests such as
    `cpu=500m,memory=1Gi`.
    """

    report: Literal["forecast", "anomalies", "suggestions", "failure", "fit"]
    without: list[str] = field(default_factory=list)
    pod: str = ""


async def build_report(evidence: Evidence, question: Question) -> Report:
    """Build the report that `question` asks for, without plans. Raises SlothError."""
    if question.report == "failure":
        return await report_node_failure(evidence, question.without)
    if question.report != "fit":
        reports = {"forecast": report_forecasts, "anomalies": report_anomalies, "suggestions": report_suggestions}
        return await reports[question.report](evidence)
    await evidence.require_complete_snapshot()
    if "=" not in question.pod:
        return await report_pod_fit(evidence, await find_target(evidence.scope, question.pod, _WITH_PODS))
    pairs = (each.partition("=") for each in question.pod.replace(",", " ").split())
    return await report_pod_fit(evidence, {name: amount for name, _, amount in pairs})
