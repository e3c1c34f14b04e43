"""Finds the cause among the findings of an application, and marks the others as its effects."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from dataclasses import replace

from sloth.health.app_observation_types import Observation
from sloth.health.applications.site_and_deploy_checks import JOB_CODES, OUTAGE_CODES, PART_CODES, SERVICE_ASTRAY
from sloth.model.finding import Finding, create_evidence


def mark_effects(findings: Sequence[Finding], observed: Mapping[str, Observation]) -> list[Finding]:
    """Mark each finding as a cause or an effect. A cause lists its effects as evidence, and is as severe as its worst effect."""
    causes = {finding: _find_cause(finding, findings, observed.get(finding.subject)) for finding in findings}
    marked = []
    for finding in findings:
        if effects := [other for other in findings if causes[other] is finding]:
            evidence = (*finding.evidence, *create_evidence("effect", *(effect.summary for effect in effects)))
            severity = max(each.severity for each in (finding, *effects))
            # An outage is reported even if a failed node explains the cause.
            nodes = () if any(effect.code in OUTAGE_CODES for effect in effects) else finding.nodes
            marked.append(replace(finding, evidence=evidence, severity=severity, nodes=nodes))
        elif cause := causes[finding]:
            # Notifications report the outage itself, so its summary must name the cause.
            summary = f"{finding.summary}; {cause.summary}" if finding.code in OUTAGE_CODES else finding.summary
            marked.append(replace(finding, summary=summary, follows=cause.code, hint=cause.hint))
        else:
            marked.append(finding)
    return marked


def _find_cause(effect: Finding, findings: Sequence[Finding], seen: Observation | None) -> Finding | None:
    """Return the root cause of the finding `effect`: a fault of the database, or else a fault of the same workload."""
    if not seen or effect.code not in (*PART_CODES, *JOB_CODES, *OUTAGE_CODES):
        return None
    faults = sorted((each for each in findings if each.code in PART_CODES), key=lambda each: PART_CODES.index(each.code))
    candidates = [fault for fault in faults if fault.about in seen.parts and fault.about and fault.about.kind == "StatefulSet"]
    candidates += [fault for fault in faults if fault.about == effect.about]
    if effect.code in OUTAGE_CODES:
        candidates += [
            each for each in findings if each.subject == effect.subject and each.code in ("addon-missing", SERVICE_ASTRAY)
        ]
    return candidates[0] if candidates and candidates[0] is not effect else None
