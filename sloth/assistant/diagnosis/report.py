"""Builds the report of a diagnosis: decides which causes count, and whether finding no cause proves health."""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import dataclass, field, replace
from typing import Literal

from sloth.assistant.diagnosis.cause import Cause
from sloth.assistant.diagnosis.cluster_reader import Ages, Reader
from sloth.assistant.diagnosis.common_evidence import Facts
from sloth.assistant.diagnosis.demote_unproven_fixes import (
    GOES_ON,
    MAY_BE_HARMLESS,
    MAY_BE_MEANT,
    REPLACED,
    SYMPTOM,
    demote_uncertain_fix,
)
from sloth.assistant.diagnosis.explain_no_cause_found import describe_healthy_evidence, find_health_doubt
from sloth.assistant.diagnosis.merge_application_verdicts import apply_verdicts, list_healthy_parts
from sloth.assistant.diagnosis.status_summary_line import describe_subject
from sloth.health.applications import verdict as applications
from sloth.model.severity import Severity
from sloth.model.text_formatting import pluralize

Verdict = Literal["proved", "possible", "unknown", "healthy"]
# Proved by the program's own words, which a setting may explain further.
_OPEN: tuple[str, ...] = ("crash", "command-not-found", "login-refused", "missing-setting", "rbac-denied", "requests-failing")
# A part that the cluster lacks explains no fault inside a workload.
_OPEN += ("no-ingress-controller", "no-load-balancer", "no-metrics-server")
# Suspicions that only repeat a log. Those that name a reason stand before them.
_ONLY_QUOTES = ("log-errors", "log-warnings", "call-failed", "name-not-resolved")
# Faults that were found by counting in a log.
_COUNTED = ("log-errors", "requests-failing")
# Settings that were found by a program's errors, and so explain even a proved crash.
_BEHIND_ERRORS = ("mount-path", "no-account-token", "secret-newline", "service-links", "variable-name")
# Settings that many healthy workloads have.
_USUAL = ("autoscaler-setting", "headless-service", "node-selector", "session-affinity", "taint")
# A ready container's log lines that were not counted as a failure. They are a cause only for who reports trouble.
_ONLY_LOGGED = (MAY_BE_HARMLESS, GOES_ON)
# Steps of the search, which the state or the list of what was checked already tells.
_UNREMARKABLE = ("depends", "endpoints", "ready")
# Kinds whose state can disprove that they fail.
_SELF_EVIDENT = ("CronJob", "DaemonSet", "Deployment", "Job", "Namespace", "Node", "Pod", "StatefulSet")
# A node that has just gone is not yet known to affect anything, and makes the state of all its pods stale.
_NODE_AWAY = ("kubelet-unreachable", "machine-lost", "machine-stopped", "node-not-ready", "node-silent")
_MOST_LISTED = 4


@dataclass(frozen=True, kw_only=True)
class Report:
    """The result of a diagnosis. `notes` describe changes that are in progress, and settings that may be intentional."""

    verdict: Verdict
    causes: list[Cause]
    facts: Facts
    notes: list[str]
    checked: list[str]
    not_checked: list[str]
    api_is_down: bool = False
    state: str = ""  # of the subject, as in `2 of 2 ready, no restarts`
    basis: str = ""  # a sentence on what `healthy` rests on
    reservation: str = ""  # what was seen that makes the verdict `unknown`, as in `it has not run yet`
    gaps: Sequence[str] = ()  # those of `not_checked` that were due
    ages: Ages = field(default_factory=Ages)
    applications: Sequence[applications.Verdict] = ()


async def build_report(reader: Reader, found: Sequence[Cause], facts: Facts) -> Report:
    state = await describe_subject(reader)
    causes = _sort_causes_before_symptoms(
        [demote_uncertain_fix(each) for each in _merge_log_failures(_choose_causes(reader, found))]
    )
    complaint = reader.complaint
    is_routine = not complaint.names_symptom if reader.surveyed else not complaint.reports_trouble
    causes = apply_verdicts(causes, reader.verdicts, is_routine=is_routine)
    if reader.surveyed:
        causes.sort(key=lambda cause: cause.code not in _NODE_AWAY)
    weight = "choice" if reader.surveyed else "passing"
    shown = {(each.code, each.subject) for each in causes}
    noted = [x for x in found if x.weight == weight and (x.code, x.subject) not in shown and x.code not in _UNREMARKABLE]
    if complaint.text and is_routine and all(_is_commonly_harmless(reader, cause) for cause in causes):
        causes, noted = [], [*causes, *noted]
    notes = [f"{each.subject}: {each.summary}." for each in noted if each.doubt not in _ONLY_LOGGED]
    only_warns = any(each.code == "log-warnings" and each.subject not in list_healthy_parts(reader.verdicts) for each in noted)
    reservation = "" if causes else await find_health_doubt(reader, facts, only_warns=only_warns)
    if reader.unread:
        reader.gaps.append(f"these could not be read, so a cause may be missing: {', '.join(sorted(reader.unread))}")
    gaps = sorted({*reader.gaps, *reader.trusted_ports})
    if reader.trusted_ports and not causes:
        state = ", ".join(filter(None, (state, "listening ports not checked")))
    unknown_words = ["failures that a log reports in unknown words"] if reader.logs_read else []
    verdict = _decide_verdict(reader, causes, reservation)
    return Report(
        verdict=verdict,
        basis=await describe_healthy_evidence(reader, facts) if verdict == "healthy" else "",
        reservation=reservation,
        causes=causes,
        facts=facts,
        state=state,
        gaps=gaps,
        ages=reader.ages,
        applications=reader.verdicts,
        notes=[*(notes if reader.surveyed or not causes else ()), *reader.notes],
        checked=_list_checked(reader),
        not_checked=list(dict.fromkeys([*gaps, *reader.limits, *unknown_words, "whether programs give the right answers"])),
    )


def _choose_causes(reader: Reader, found: Sequence[Cause]) -> list[Cause]:
    """Return the proven causes, followed by the possible causes for problems that the proven causes leave unexplained."""
    causes = [each for each in found if each.weight == "fault" or (each.weight == "choice" and not reader.surveyed)]
    causes.sort(key=lambda each: bool(each.doubt))
    if not reader.is_thorough:
        return causes
    closed = [each for each in causes if not each.doubt and each.code not in _OPEN and each.weight == "fault"]
    explained = {name for each in closed for name in (each.subject, *each.affects)}
    possible = [each for each in found if each.weight == "suspicion" and each.subject not in explained]
    if closed and not reader.surveyed:
        possible = []
    if reader.surveyed and not causes:
        possible += [replace(each, doubt=MAY_BE_MEANT) for each in found if each.weight == "choice"]
    seen = {(each.code, each.subject) for each in causes}
    seen |= {(code, each.subject) for each in causes for code in ("log-errors", "restarted")}  # between two crashes it is ready
    seen |= {("log-warnings", each.subject) for each in causes if each.code == "requests-failing"}
    for each in sorted(possible, key=lambda each: (each.doubt == MAY_BE_MEANT, each.code in _ONLY_QUOTES)):
        if (each.code, each.subject) not in seen:
            causes.append(replace(each, severity=Severity.WARNING))
            seen.add((each.code, each.subject))
    return causes


def _merge_log_failures(causes: Sequence[Cause]) -> list[Cause]:
    """Replace a counted log failure with the cause that explains it, and mark no error of a failing workload as harmless."""
    joined = list(causes)
    for counted in causes:
        if counted.weight != "fault" or counted.code not in _COUNTED:
            continue
        related = [cause for cause in joined if cause.code not in _COUNTED and counted.subject in (cause.subject, *cause.affects)]
        related = [cause for cause in related if not _hurts_only_callers(cause, counted)]
        reasons = [cause for cause in related if cause.weight == "fault" or any(fact.source == "log" for fact in cause.evidence)]
        for reason in reasons:
            doubt = "only its log says so" if reason.doubt == MAY_BE_HARMLESS else reason.doubt
            joined[joined.index(reason)] = replace(reason, doubt=doubt, weight="fault", severity=counted.severity)
        if reasons and counted.code == "log-errors":
            joined.remove(counted)
    return joined


def _hurts_only_callers(cause: Cause, other: Cause) -> bool:
    """Return whether `cause` only stops requests from reaching a program, and so cannot explain the program's log errors."""
    return cause.code == "listens-on-loopback" and other.code in _COUNTED and cause.subject == other.subject


def _is_commonly_harmless(reader: Reader, cause: Cause) -> bool:
    if cause.weight == "suspicion" and cause.doubt in _ONLY_LOGGED:
        return not reader.complaint.reports_trouble
    return cause.weight == "suspicion" and (cause.code in _USUAL or cause.doubt == REPLACED)


def _sort_causes_before_symptoms(causes: Sequence[Cause]) -> list[Cause]:
    """Move each cause above the first symptom that the cause may explain."""
    ordered: list[Cause] = []
    for cause in causes:
        at = next((at for at, other in enumerate(ordered) if _may_explain(cause, other)), len(ordered))
        ordered.insert(at, cause)
    return ordered


def _may_explain(cause: Cause, other: Cause) -> bool:
    if other.subject not in (cause.subject, *cause.affects) or cause.doubt in (MAY_BE_MEANT, REPLACED):
        return False
    if _hurts_only_callers(cause, other):
        return False
    if _is_symptom(cause):  # the errors of a server stand above those of its caller
        return other.code in ("call-failed", "requests-failing") and other.subject != cause.subject
    return _is_symptom(other) or (other.code in _OPEN and cause.code in _BEHIND_ERRORS)


def _is_symptom(cause: Cause) -> bool:
    return cause.doubt == SYMPTOM or cause.code in (
        *_ONLY_QUOTES,
        "job-still-running",
        "probe-flapping",
        "requests-failing",
        "restarted",
    )


def _decide_verdict(reader: Reader, causes: Sequence[Cause], reservation: str) -> Verdict:
    if causes:
        return "possible" if all(each.doubt for each in causes) else "proved"
    has_looked = reader.examined or reader.checked or reader.surveyed
    return "healthy" if not reservation and has_looked and not reader.gaps and _can_confirm_health(reader) else "unknown"


def _can_confirm_health(reader: Reader) -> bool:
    """Return whether finding no cause proves health. For a problem that no status shows, it only means the checks fall short."""
    item, complaint = reader.subject, reader.complaint
    if complaint.names_symptom:
        return False
    if item is None:  # calls and drains are not tried to their end
        return bool(reader.surveyed or (reader.asked and not complaint.reports_trouble))
    return item["kind"] in _SELF_EVIDENT or not complaint.reports_trouble


def _list_checked(reader: Reader) -> list[str]:
    names = sorted(map(str, reader.examined))
    checked = [", ".join(names) if len(names) <= _MOST_LISTED else pluralize(len(names), "object")] if names else []
    if reader.logs_read:
        checked.append(f"the last {reader.log_lines} lines of {pluralize(len(reader.logs_read), 'log')}")
    if names and "events" not in reader.unread:
        checked.append("warnings of the last hour")
    return checked + sorted(set(reader.checked))
