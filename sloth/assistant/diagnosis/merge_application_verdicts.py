"""Merges an application's health verdict into a diagnosis. The verdict decides what is wrong, and the diagnosis adds why."""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import replace

from sloth.assistant.diagnosis.cause import Cause, create_evidence
from sloth.assistant.diagnosis.cluster_reader import Reader
from sloth.assistant.object_lookup import Target, find_builtin_resource
from sloth.health.addons import name_owning_entry
from sloth.health.applications.site_and_deploy_checks import (
    CERTIFICATE_CODES,
    JOB_CODES,
    OUTAGE_CODES,
    PART_CODES,
    SERVICE_ASTRAY,
)
from sloth.health.applications.verdict import Fault, Verdict
from sloth.kube.wire import Object
from sloth.model.finding import Part
from sloth.model.severity import Severity

_JUDGED_KINDS = ("Deployment", "StatefulSet", "CronJob", "Service", "Ingress")
# Faults whose cause the diagnosis looks for in the workload.
_TRACED = (*PART_CODES, *JOB_CODES, *OUTAGE_CODES, *CERTIFICATE_CODES, SERVICE_ASTRAY)
# Causes that only repeat that a part is missing.
_AFTER_DELETION = ("ingress-backend", "selector-mismatch")
# Causes that the verdict overrules, because it rests on the same rules and on the responses that visitors get.
_JUDGED = ("log-errors", "requests-failing", "job-still-running")
_SYMPTOMS = (*_JUDGED, "log-warnings", "call-failed", "name-not-resolved", "probe-failing", "probe-flapping", "restarted")


async def examine_applications(reader: Reader, items: Sequence[Object]) -> list[Target]:
    """Read the verdicts on the applications to which these objects belong, and return the workloads that have a fault."""
    judged = [item for item in items if item["kind"] in _JUDGED_KINDS]
    entries = {(item["metadata"]["namespace"], name) for item in judged if (name := name_owning_entry(item))}
    verdicts = await reader.read_verdicts() if entries else []
    reader.verdicts = [verdict for verdict in verdicts if (verdict.namespace, verdict.name) in entries]
    for verdict in reader.verdicts:
        reader.gaps += [
            f"the application {verdict.name} ({each.summary})" for each in verdict.faults if each.severity == "unknown"
        ]
    faults = [fault for verdict in reader.verdicts for fault in verdict.faults if fault.code in _TRACED]
    return [part_to_target(fault.about) for fault in faults if fault.about]


def part_to_target(part: Part) -> Target:
    """Convert an application's part into a Target that can be diagnosed."""
    resource = find_builtin_resource(part.kind)
    return Target(resource.full_name if resource else part.kind, part.namespace, part.name)


def list_healthy_parts(verdicts: Sequence[Verdict]) -> set[str]:
    """Return the names of the workloads that a verdict has evaluated and found healthy."""
    known = [verdict for verdict in verdicts if verdict.severity != "unknown"]
    ill = {part for verdict in verdicts for fault in verdict.faults for part in (fault.about, *fault.affects)}
    return {str(part) for verdict in known for part in verdict.parts if part not in ill}


def apply_verdicts(found: Sequence[Cause], verdicts: Sequence[Verdict], *, is_routine: bool) -> list[Cause]:
    """Return one cause for each fault of these applications, and the other causes that do not follow from the faults.

    Log lines and guesses about a healthy workload are omitted, unless the user has reported a problem.
    """
    well = list_healthy_parts(verdicts) if is_routine else set()
    causes = [each for each in found if not (each.subject in well and _is_overruled(each))]
    for verdict in reversed(verdicts):
        causes = _cap_causes_by_verdict(causes, verdict)
        for fault in reversed(verdict.faults):
            if fault.severity != "unknown":
                causes = _merge_causes_into_fault(
                    causes, fault, fault.about or Part("Deployment", verdict.namespace, verdict.name)
                )
    return causes


def _is_overruled(cause: Cause) -> bool:
    """Return whether a healthy verdict overrules this cause.

    The verdict has evaluated the logs, so a log line of a running container is no further fault. A crash may be newer than the
    verdict.
    """
    is_logged = (
        cause.code != "crash" and bool(cause.evidence) and all(fact.source in ("log", "effect") for fact in cause.evidence)
    )
    return cause.weight == "suspicion" or cause.code in _JUDGED or is_logged


def _cap_causes_by_verdict(causes: Sequence[Cause], verdict: Verdict) -> list[Cause]:
    """Cap the severity of a faulty application's causes at its verdict. Drop causes that only repeat that a part is missing."""
    if verdict.severity not in ("warning", "critical"):
        return list(causes)
    own = {*map(str, verdict.parts), *(str(Part(kind, verdict.namespace, verdict.name)) for kind in ("Service", "Ingress"))}
    own.add(str(Part("Service", verdict.namespace, f"{verdict.name}-db")))
    repeated = _AFTER_DELETION if any(fault.code == "addon-missing" for fault in verdict.faults) else ()
    limit = Severity[verdict.severity.upper()]
    kept = [each for each in causes if not (each.subject in own and each.code in repeated)]
    return [replace(each, severity=min(each.severity, limit)) if each.subject in own else each for each in kept]


def _merge_causes_into_fault(causes: Sequence[Cause], fault: Fault, about: Part) -> list[Cause]:
    subject, affected = str(about), [str(part) for part in fault.affects]
    own = [each for each in causes if subject in (each.subject, *each.affects)] if fault.code in _TRACED else []
    lead = next((each for each in own if each.weight != "suspicion"), None)
    folded = [each for each in own if each is not lead and each.code in _SYMPTOMS]
    folded += [each for each in causes if each.subject in affected and each is not lead]
    effects = [f"{subject}: {fault.summary}"] if lead and fault.code in OUTAGE_CODES else []
    logs = f"sloth kube logs {about.kind.lower()}/{about.name} --namespace {about.namespace}"
    advice = f"Next: `{logs if fault.hint.startswith('sloth ask') else fault.hint}`"
    base = lead or Cause(code=fault.code, subject=subject, summary=fault.summary, advice=advice)
    evidence = [fact for fact in base.evidence if fact.source != "effect"]
    if not any(fact.source == "log" for fact in evidence):
        evidence += [fact for each in folded if each.subject == subject for fact in each.evidence if fact.source == "log"]
    joined = replace(
        base,
        severity=Severity[fault.severity.upper()],
        weight="fault",
        hint=fault.hint,
        evidence=(*evidence, *create_evidence("effect", *effects, *fault.effects)),
        affects=tuple(dict.fromkeys((*affected, *base.affects))),
    )
    rest = [each for each in causes if each is not lead and each not in folded]
    # A failed node stays above the applications that it has broken.
    at = sum(each in rest for each in causes[: causes.index(lead)]) if lead else 0
    return [*rest[:at], joined, *rest[at:]]
