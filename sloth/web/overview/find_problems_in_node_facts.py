"""Derives problems and risks from the facts that the nodes reported over SSH."""

from __future__ import annotations

from sloth.fleet.change_timeline import Reference
from sloth.health.applications.site_and_deploy_checks import AREA
from sloth.health.machine_readable_result import Check, Probe
from sloth.health.system_pods import WORKLOAD_CODES
from sloth.web.overview.problem_and_risk_types import Concern, build_run_offer

_WARNS_OF_NOW = ("nodes", "pools", "pods", "addons")  # warnings of the other areas are about what is to come
_CONSEQUENCES = {
    "certificates": "Then connections fail.",
    "disk": "When the disk fills, the kubelet evicts pods.",
}
_SEEN_BY_API = ("node-not-ready", "node-pressure", "node-cordoned")
_EXPIRY = ("certificate-expiring", "certificate-expired")


def split_problems_and_risks(probe: Probe, *, api_is_read: bool, outage: bool = False) -> tuple[list[Concern], list[Concern]]:
    """Split the probe's findings into problems and risks.

    Findings that only follow from another problem, or that the API reports more recently, are left out.
    """
    names = {node.name for node in probe.nodes}
    unreachable = {node.name for node in probe.nodes if not node.answers}
    broken = any(each.severity == "critical" for each in probe.findings)
    stopped = is_cluster_stopped(probe)
    applications = {verdict.name for verdict in probe.applications}
    problems: list[Check] = []
    risks: list[Check] = []
    for check in probe.findings:
        if (stopped and check.subject) or (outage and check.code == "api-not-read"):
            continue
        if check.area == AREA and check.subject in applications and check.severity != "unknown":
            continue  # the verdicts join the survey
        follows = (broken and check.severity == "unknown") or (check.area == "mesh" and unreachable & set(check.subject.split()))
        if check.severity == "healthy" or follows or (api_is_read and _is_seen_by_api(check)):
            continue
        (risks if check.severity == "warning" and check.area not in _WARNS_OF_NOW else problems).append(check)
    risks += [risk for risk in probe.risks if not (api_is_read and risk.code == "pods-restarting")]
    return _convert_to_concerns(problems, names), _convert_to_concerns(risks, names)


def _is_seen_by_api(check: Check) -> bool:
    return check.code in _SEEN_BY_API or (check.area == "pods" and check.code in WORKLOAD_CODES)


def is_cluster_stopped(probe: Probe) -> bool:
    """Whether somebody has switched the whole cluster off."""
    return any(each.code == "cluster-stopped" for each in probe.findings)


def _convert_to_concerns(checks: list[Check], nodes: set[str]) -> list[Concern]:
    """Convert the checks to one concern for each area and fix, because all certificates of a cluster expire together."""
    merged: dict[tuple[str, str, str], Concern] = {}
    for check in checks:
        concern = Concern(
            rule=check.area,
            code=check.code,
            severity=check.severity,
            evidence=list(check.evidence),
            tone="bad" if check.severity == "critical" else "warning",
            subject=check.subject.replace(" ", " and ") if check.area == "mesh" else check.subject,
            summary=f"certificate {check.summary}" if check.code in _EXPIRY else check.summary,
            detail=_CONSEQUENCES.get(check.area, "") if check.severity == "warning" else "",
            about=Reference(kind="nodes", namespace="", name=check.subject) if check.subject in nodes else None,
            command=check.hint,
            run=build_run_offer(check.run, check.fix),
        )
        alike = check.hint if check.area == "certificates" else check.summary
        first = merged.setdefault((check.area, check.severity, alike), concern)
        if concern.subject not in (first.subject, *first.others):
            first.others.append(concern.subject)
    return list(merged.values())
