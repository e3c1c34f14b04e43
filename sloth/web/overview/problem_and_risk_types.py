"""Defines a concern: a current problem or a future risk that the overview shows, together with its fix."""

from __future__ import annotations

from collections.abc import Iterable
from typing import Any, Literal

from pydantic import BaseModel, Field

from sloth.fleet.change_timeline import Reference, build_reference
from sloth.kube.workloads.find_pod_workload import Key, format_key
from sloth.kube.workloads.object_health import Tone
from sloth.model.change import RunOperation
from sloth.model.finding import Evidence, Finding
from sloth.model.severity import Severity
from sloth.web.accepted_warnings import AcceptableWarning, Acceptance, identify_warning
from sloth.web.convert_causes_to_findings import ShownFinding

TONES: dict[str, Tone] = {"healthy": "good", "warning": "warning", "unknown": "warning", "critical": "bad"}
_LABELS = {"up": "Apply the spec again", "recover": "Recover", "nodes-uncordon": "Uncordon"}  # shorter than their titles


class RunOffer(BaseModel):
    """A run that is the remedy: `verb` and `values` are those of a new run."""

    label: str
    verb: str
    values: dict[str, Any] = Field(default_factory=dict)


class Concern(BaseModel):
    """A finding in the web UI. `command` is the suggested command, and `others` lists further affected subjects."""

    rule: str
    code: str = ""
    severity: str = "warning"
    tone: Literal["warning", "bad"] = "warning"
    kind: str = Field(default="", description="The kind of the subject, if the summary does not name the kind.")
    subject: str = ""
    summary: str
    detail: str = ""
    evidence: list[Evidence] = Field(default_factory=list)
    about: Reference | None = None
    application: str = Field(default="", description="The application of the spec to which `about` belongs.")
    command: str = ""
    run: RunOffer | None = None
    others: list[str] = Field(default_factory=list)
    finding: ShownFinding | None = Field(default=None, description="The diagnosis of `ask`, based on the logs that you may read.")
    id: str = Field(default="", description="The ID for accepting the finding. Empty unless the severity is `warning`.")
    acceptance: Acceptance | None = None


def identify_concern(concern: Concern) -> AcceptableWarning | None:
    """Return the identity under which a user can accept the concern, or None if the concern cannot be accepted."""
    if concern.severity != "warning":
        return None
    affected = [mention.subject for mention in concern.finding.affects] if concern.finding else []
    subjects = [f"{concern.kind} {concern.subject}".strip(), *concern.others, *affected]
    return identify_warning(concern.code, concern.severity, subjects, concern.summary, measured=not concern.finding)


def convert_to_concern(rule: str, finding: Finding, key: Key | None = None, kind: str = "") -> Concern:
    """Convert a finding to a concern. `key` identifies the affected object."""
    evidence = [fact for fact in finding.evidence if fact.source not in ("log", "env")]
    return Concern(
        rule=rule,
        code=finding.code,
        severity=finding.severity.word,
        tone="bad" if finding.severity == Severity.CRITICAL else "warning",
        kind=kind,
        subject=format_key(key) if key else finding.subject,
        summary=finding.summary,
        detail=evidence[0].text if evidence else "",
        evidence=evidence,
        about=build_reference(key) if key else None,
        command=finding.hint or (format_kube_command("describe", key) if key else ""),
        run=build_run_offer(finding.operation, finding.fix.title) if finding.fix else None,
    )


def build_run_offer(operation: RunOperation | None, title: str) -> RunOffer | None:
    """Return the button for a fix."""
    if operation is None:
        return None
    return RunOffer(label=_LABELS.get(operation.verb, title), verb=operation.verb, values=dict(operation.values))


def format_kube_command(verb: str, key: Key, *more: str) -> str:
    return " ".join(["sloth kube", verb, f"{key.kind}/{key.name}", *more, *(("-n", key.namespace) if key.namespace else ())])


def merge_similar_concerns(concerns: Iterable[Concern]) -> list[Concern]:
    """Merge concerns with the same rule and tone into the first such concern, which lists the other subjects."""
    merged: dict[tuple[str, str], Concern] = {}
    for each in concerns:
        first = merged.setdefault((each.rule, each.tone), each)
        if each.subject not in (first.subject, *first.others[-1:]):
            first.others.append(each.subject)
    return list(merged.values())
