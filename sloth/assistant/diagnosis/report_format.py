"""Converts a diagnosis to data, and builds the text for the terminal, the web page and a model from that data alone."""

from __future__ import annotations

from collections.abc import Collection, Iterable, Mapping, Sequence
from typing import Any

from sloth.assistant.diagnosis.cause import Cause
from sloth.assistant.diagnosis.cluster_reader import Ages
from sloth.assistant.diagnosis.common_evidence import CountedMessage
from sloth.assistant.diagnosis.demote_unproven_fixes import UNPROBED
from sloth.assistant.diagnosis.report import Report
from sloth.fleet.plans.plan import SHORT_DIGEST_LENGTH, Plan
from sloth.health.logs.error_lines import is_error, normalize_line
from sloth.kube.workloads.times import format_duration
from sloth.model.redaction import WITHHELD
from sloth.model.secret import mask
from sloth.model.text_formatting import make_printable, pluralize

MOST_SHOWN = 20  # causes
_MOST_NOTES, _MOST_NAMED, _MOST_FACTS, _MOST_KEPT = 8, 6, 5, 100
_FEW = 2  # lines of each sort in a short answer
_IDLE = ("scaled-to-zero", "suspended")
Row = Mapping[str, Any]


def describe_cause(cause: Cause, plan: Plan | str, withhold: Collection[str], ages: Ages | None = None) -> dict[str, Any]:
    """Return a cause as a dictionary. `plan` is the plan of the fix, or the reason why there is no plan."""
    evidence = {
        (each.source, WITHHELD if each.source in withhold else _sanitize_line(each.text)): ages.find(each.text) if ages else None
        for each in cause.evidence
    }
    return {
        "code": cause.code,
        "severity": cause.severity.word,
        "subject": _sanitize_line(cause.subject),
        "summary": _sanitize_line(cause.summary),
        "certainty": "possible" if cause.doubt else "proved",
        "doubt": cause.doubt,
        "evidence": [{"source": source, "text": text, "age": _round_seconds(age)} for (source, text), age in evidence.items()],
        "affects": [_sanitize_line(each) for each in cause.affects],
        "advice": _sanitize_line(cause.advice),
        "guess": _sanitize_line(cause.guess),
        "mend": _sanitize_line(cause.fix.title) if cause.fix else "",
        "plan": plan.digest if isinstance(plan, Plan) else "",
        "no_plan": "" if isinstance(plan, Plan) else _sanitize_line(plan),
    }


def describe_facts(report: Report, withhold: Collection[str]) -> dict[str, Any]:
    change = report.facts.last_change
    newest = report.facts.last_lines[-1:]
    frequent = [report.facts.frequent_line] if report.facts.frequent_line and report.verdict == "healthy" else []
    return {
        "state": _sanitize_line(report.state),
        "basis": _sanitize_line(report.basis),
        "reservation": _sanitize_line(report.reservation),
        "applications": [
            {
                "name": each.name,
                "severity": each.severity,
                "words": _sanitize_line(each.words),
                "version": _sanitize_line(each.version),
            }
            for each in report.applications
        ],
        "failing": any(each.weight == "fault" for each in report.causes),
        "errors": _describe_repeated_lines(report.facts.errors, withheld="log" in withhold),
        "warnings": _describe_repeated_lines(report.facts.warnings, withheld="event" in withhold),
        "last_lines": [] if "log" in withhold else [_sanitize_line(each) for each in report.facts.last_lines],
        "frequent_line": next(iter(_describe_repeated_lines(frequent, withheld="log" in withhold)), None),
        "last_line_age": _round_seconds(report.ages.find(newest[0])) if newest else None,
        "last_change": change
        and {"subject": _sanitize_line(change.subject), "at": change.at, "text": _sanitize_line(change.text)},
        "checked": [_sanitize_line(each) for each in report.checked],
        "not_checked": [_sanitize_line(each) for each in report.not_checked],
        "failed_checks": [_sanitize_line(each) for each in report.gaps],
        "notes": [_sanitize_line(each) for each in dict.fromkeys(report.notes)],
    }


def format_short_answer(data: Row, guessed_names: Sequence[str]) -> str:
    """Write the short answer: the state, each cause with its best evidence, and the newest lines."""
    causes, notes = data["causes"], data["notes"]
    lines = [*guessed_names, format_headline(data), _format_applications(data)]
    shown: set[str] = set()
    for cause in causes[:MOST_SHOWN]:
        evidence = [
            each
            for each in _choose_evidence(cause["evidence"])
            if _compute_dedup_key(each["text"]) not in shown or not cause["doubt"]
        ]
        shown |= {_compute_dedup_key(each["text"]) for each in evidence}
        lines.append(_format_cause({**cause, "evidence": evidence}))
    lines += [_format_omitted_count(causes), _format_block("", _choose_facts(data, shown)), *notes[: 2 * _FEW]]
    if len(notes) > 2 * _FEW:
        lines.append(f"And {pluralize(len(notes) - 2 * _FEW, 'more note')}.")
    lines += [f"Not checked: {each}" for each in data["failed_checks"]]
    if data["verdict"] != "proved":
        ports = "listen on the right ports and " if UNPROBED in data["not_checked"] else ""
        limit = "" if causes else f"Whether programs {ports}give the right answers is not checked. "
        lines.append(f"{limit}For all evidence: sloth ask --evidence")
    return make_printable("\n".join(filter(None, lines)), lines=True)


def format_detailed_answer(data: Row, guessed_names: Sequence[str]) -> str:
    """Write the answer with all its evidence."""
    causes, notes = data["causes"], data["notes"]
    blocks = ["\n".join(guessed_names), format_headline(data), _format_applications(data)]
    blocks += [*map(_format_cause, causes[:MOST_SHOWN]), _format_omitted_count(causes)]
    blocks.append("\n".join(notes if len(notes) <= _MOST_NOTES else [*notes[: _MOST_NOTES - 3], "…", *notes[-3:]]))
    blocks.append(_format_facts(data))
    blocks.append("\n".join(["Not checked", *(f"  {each}" for each in data["not_checked"])]))
    return make_printable("\n\n".join(filter(None, blocks)), lines=True)


def _describe_repeated_lines(found: Sequence[CountedMessage], *, withheld: bool) -> list[dict[str, Any]]:
    return [
        {
            "subject": _sanitize_line(each.subject),
            "text": WITHHELD if withheld else _sanitize_line(each.text),
            "count": each.count,
            "age": _round_seconds(each.age),
            "standing": each.standing,
        }
        for each in found[:_MOST_KEPT]
    ]


def _sanitize_line(text: str) -> str:
    """Mask `text` and reduce it to one printable line, so that cluster data cannot be mistaken for sloth's own output."""
    return make_printable(" ".join(mask(text).split()))


def _round_seconds(seconds: float | None) -> int | None:
    return None if seconds is None else round(seconds)


def format_headline(data: Row) -> str:
    subject = data["subject"][:1].upper() + data["subject"][1:]
    state = f": {data['state']}" if data["state"] else ""
    if data["verdict"] == "healthy":
        return f"{subject} {'are' if subject == 'The machines' else 'is'} healthy{state}. {data['basis']}".rstrip()
    is_idle = all(cause["code"] in _IDLE and cause["subject"] == data["subject"] for cause in data["causes"])
    if data["causes"] and is_idle and not data["failing"]:
        return f"{subject} is switched off{state}."
    if data["causes"]:
        has = "have" if subject == "The machines" else "has"
        return f"{subject} {has if data['failing'] else 'may have'} a problem{state}."
    why = data["reservation"] or "what was checked shows no cause"
    if state:
        return f"{subject}{state}. I cannot tell if anything is wrong: {why}."
    return f"I cannot tell what is wrong with {data['subject']}, if anything: {why}."


def _format_applications(data: Row) -> str:
    """Format the verdict of a single application. If there are several, format only the unhealthy applications."""
    rows = data["applications"]
    shown = [row for row in rows if len(rows) == 1 or row["severity"] != "healthy"]
    return "\n".join(f"Application {row['name']} ({row['severity']}): {row['words']}. Version {row['version']}." for row in shown)


def format_frequent_line(facts: Row, subject: str) -> str:
    """Write the log line that a page shows with the verdict `healthy`; empty if there is none."""
    return f"Logged {_format_repeated_line(facts['frequent_line'], subject)}" if facts["frequent_line"] else ""


def _format_omitted_count(causes: Sequence[Row]) -> str:
    more = len(causes) - MOST_SHOWN
    return f"And {pluralize(more, 'more cause')}: ask about a namespace, or use --output json." if more > 0 else ""


def _choose_evidence(evidence: Sequence[Row]) -> list[Row]:
    """Choose the evidence for a short answer: the first facts, and the log's first error, last error and final line."""
    facts = sorted((each for each in evidence if each["source"] != "log"), key=lambda each: each["source"] == "effect")
    log = list({_compute_dedup_key(each["text"]): each for each in evidence if each["source"] == "log"}.values())
    errors = [each for each in log if is_error(each["text"])]
    chosen = [*errors[:1], *errors[-1:], *log[-1:]] if errors else [*log[:1], *log[-_FEW:]]
    return [*facts[: _FEW if log else _FEW + 1], *(each for each in log if each in chosen)]


def _choose_facts(data: Row, shown: Collection[str]) -> list[tuple[str, str]]:
    """Choose the errors, warnings and newest log lines that the causes do not already show.

    `shown` holds the deduplication keys of the causes' evidence.
    """
    rows = [("error", row) for row in data["errors"]]
    rows += [] if data["causes"] else [("warning", row) for row in data["warnings"]]
    current = [(label, row) for label, row in rows if row["standing"] == "current"]
    if current or data["causes"] or not data["last_lines"]:  # what is over is told only of one workload without a fault
        rows = current
    if data["verdict"] == "proved" and data["last_lines"]:
        rows = []
    rows = [(label, row) for label, row in rows if _compute_dedup_key(row["text"]) not in shown][:_FEW]
    rows += [("log", data["frequent_line"])] if data["frequent_line"] else []
    lines = [(label, _format_repeated_line(row, data["subject"])) for label, row in rows]
    seen = {*shown, *(_compute_dedup_key(row["text"]) for _, row in rows)}
    newest = [line for line in data["last_lines"][-1:] if _compute_dedup_key(line) not in seen]
    return lines + [("newest", _prefix_age(line, data["last_line_age"])) for line in newest]


def _compute_dedup_key(line: str) -> str:
    """Return a key that duplicate log lines share. Errors get a separate key, since a status 200 and a 503 have one shape."""
    return f"{is_error(line)} {normalize_line(line)}"


def _prefix_age(text: str, age: float | None) -> str:
    return text if age is None else f"{format_duration(age)} ago: {text}"


def _format_repeated_line(row: Row, subject: str) -> str:
    where = "" if row["subject"] == subject else f" in {row['subject'].removeprefix(f'{subject}, ')}"
    last = "" if row["age"] is None else f", last {format_duration(row['age'])} ago"
    standing = "" if row["standing"] == "current" else f" ({row['standing']})"
    return f"{row['count']}x{where}{last}{standing}: {row['text']}"


def _format_cause(row: Row) -> str:
    lines = [(each["source"], _prefix_age(each["text"], each["age"])) for each in row["evidence"]]
    more = len(row["affects"]) - _MOST_NAMED
    lines.append(("affects", ", ".join(row["affects"][:_MOST_NAMED]) + (f" and {more} more" if more > 0 else "")))
    state = (
        f" (plan {row['plan'][:SHORT_DIGEST_LENGTH]})"
        if row["plan"]
        else f" (no plan: {row['no_plan']})"
        if row["no_plan"]
        else ""
    )
    lines.append(("fix", row["mend"] + state))
    lines.append(("guess", row["guess"] and f"{row['guess']} (only possible, so no plan)"))
    lines.append(("advice", row["advice"]))
    certainty = f"possible: {row['doubt']}" if row["doubt"] else "proved"
    return _format_block(f"{row['subject']}: {row['summary']} ({certainty})", lines)


def _format_facts(data: Mapping[str, Any]) -> str:
    lines = []
    for label, rows in (("error", data["errors"]), ("warning", data["warnings"])):
        texts = [_format_repeated_line(row, data["subject"]) for row in rows[:_MOST_FACTS]]
        if len(rows) > _MOST_FACTS:
            texts.append("more with --output json")
        lines += [(label, text) for text in texts or ["none seen"]]
    quoted = {each["text"] for cause in data["causes"] for each in cause["evidence"]} | {row["text"] for row in data["errors"]}
    if frequent := data["frequent_line"]:
        lines.append(("log", _format_repeated_line(frequent, data["subject"])))
        quoted.add(frequent["text"])
    lines += [("log", line) for line in data["last_lines"] if line not in quoted]
    change = data["last_change"]
    lines.append(("change", f"{change['at']}: {change['subject']} was {change['text']}" if change else "not known"))
    lines.append(("checked", "; ".join(data["checked"])))
    return _format_block("Evidence", lines)


def _format_block(title: str, lines: Iterable[tuple[str, str]]) -> str:
    return "\n".join([title, *(f"  {label:<8}{text}" for label, text in lines if text)]).lstrip("\n")
