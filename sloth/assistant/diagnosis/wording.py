"""Converts a diagnosis to data, and builds the text for the terminal, the web page and a model from that data alone."""

from __future__ import annotations

from collections.abc import Collection, Iterable, Mapping, Sequence
from typing import Any

from sloth.assistant.diagnosis.cause import Cause
from sloth.assistant.diagnosis.certainty import UNPROBED
from sloth.assistant.diagnosis.facts import Repeated
from sloth.assistant.diagnosis.reader import Ages
from sloth.assistant.diagnosis.report import Report
from sloth.fleet.plans.plan import SHORT, Plan
from sloth.health.logs.error_lines import find_shape, is_error
from sloth.kube.workloads.times import span
from sloth.model.redaction import WITHHELD
from sloth.model.secret import mask
from sloth.model.words import pluralize, printable

MOST_SHOWN = 20  # causes
_MOST_NOTES, _MOST_NAMED, _MOST_FACTS, _MOST_KEPT = 8, 6, 5, 100
_FEW = 2  # lines of each sort in a short answer
_IDLE = ("scaled-to-zero", "suspended")
Row = Mapping[str, Any]


def describe_cause(cause: Cause, plan: Plan | str, withhold: Collection[str], ages: Ages | None = None) -> dict[str, Any]:
    """Return a cause as a dictionary. `plan` is the plan of the fix, or the reason why there is no plan."""
    evidence = {
        (each.source, WITHHELD if each.source in withhold else _clean(each.text)): ages.find(each.text) if ages else None
        for each in cause.evidence
    }
    return {
        "code": cause.code,
        "severity": cause.severity.word,
        "subject": _clean(cause.subject),
        "summary": _clean(cause.summary),
        "certainty": "possible" if cause.doubt else "proved",
        "doubt": cause.doubt,
        "evidence": [{"source": source, "text": text, "age": _round(age)} for (source, text), age in evidence.items()],
        "affects": [_clean(each) for each in cause.affects],
        "advice": _clean(cause.advice),
        "guess": _clean(cause.guess),
        "mend": _clean(cause.fix.title) if cause.fix else "",
        "plan": plan.digest if isinstance(plan, Plan) else "",
        "no_plan": "" if isinstance(plan, Plan) else _clean(plan),
    }


def describe_facts(report: Report, withhold: Collection[str]) -> dict[str, Any]:
    change = report.facts.last_change
    newest = report.facts.last_lines[-1:]
    frequent = [report.facts.frequent_line] if report.facts.frequent_line and report.verdict == "healthy" else []
    return {
        "state": _clean(report.state),
        "basis": _clean(report.basis),
        "reservation": _clean(report.reservation),
        "applications": [
            {"name": each.name, "severity": each.severity, "words": _clean(each.words), "version": _clean(each.version)}
            for each in report.applications
        ],
        "failing": any(each.weight == "fault" for each in report.causes),
        "errors": _describe_repeated(report.facts.errors, withheld="log" in withhold),
        "warnings": _describe_repeated(report.facts.warnings, withheld="event" in withhold),
        "last_lines": [] if "log" in withhold else [_clean(each) for each in report.facts.last_lines],
        "frequent_line": next(iter(_describe_repeated(frequent, withheld="log" in withhold)), None),
        "last_line_age": _round(report.ages.find(newest[0])) if newest else None,
        "last_change": change and {"subject": _clean(change.subject), "at": change.at, "text": _clean(change.text)},
        "checked": [_clean(each) for each in report.checked],
        "not_checked": [_clean(each) for each in report.not_checked],
        "failed_checks": [_clean(each) for each in report.gaps],
        "notes": [_clean(each) for each in dict.fromkeys(report.notes)],
    }


def write_answer(data: Row, guessed_names: Sequence[str]) -> str:
    """Write the short answer: the state, each cause with its best evidence, and the newest lines."""
    causes, notes = data["causes"], data["notes"]
    lines = [*guessed_names, write_headline(data), _write_applications(data)]
    shown: set[str] = set()
    for cause in causes[:MOST_SHOWN]:
        evidence = [
            each for each in _choose_evidence(cause["evidence"]) if _identify(each["text"]) not in shown or not cause["doubt"]
        ]
        shown |= {_identify(each["text"]) for each in evidence}
        lines.append(_write_cause({**cause, "evidence": evidence}))
    lines += [_count_rest(causes), _write_block("", _choose_facts(data, shown)), *notes[: 2 * _FEW]]
    if len(notes) > 2 * _FEW:
        lines.append(f"And {pluralize(len(notes) - 2 * _FEW, 'more note')}.")
    lines += [f"Not checked: {each}" for each in data["failed_checks"]]
    if data["verdict"] != "proved":
        ports = "listen on the right ports and " if UNPROBED in data["not_checked"] else ""
        limit = "" if causes else f"Whether programs {ports}give the right answers is not checked. "
        lines.append(f"{limit}For all evidence: sloth ask --evidence")
    return printable("\n".join(filter(None, lines)), lines=True)


def write_details(data: Row, guessed_names: Sequence[str]) -> str:
    """Write the answer with all its evidence."""
    causes, notes = data["causes"], data["notes"]
    blocks = ["\n".join(guessed_names), write_headline(data), _write_applications(data)]
    blocks += [*map(_write_cause, causes[:MOST_SHOWN]), _count_rest(causes)]
    blocks.append("\n".join(notes if len(notes) <= _MOST_NOTES else [*notes[: _MOST_NOTES - 3], "…", *notes[-3:]]))
    blocks.append(_write_facts(data))
    blocks.append("\n".join(["Not checked", *(f"  {each}" for each in data["not_checked"])]))
    return printable("\n\n".join(filter(None, blocks)), lines=True)


def _describe_repeated(found: Sequence[Repeated], *, withheld: bool) -> list[dict[str, Any]]:
    return [
        {
            "subject": _clean(each.subject),
            "text": WITHHELD if withheld else _clean(each.text),
            "count": each.count,
            "age": _round(each.age),
            "standing": each.standing,
        }
        for each in found[:_MOST_KEPT]
    ]


def _clean(text: str) -> str:
    """Mask `text` and reduce it to one printable line, so that cluster data cannot be mistaken for sloth's own output."""
    return printable(" ".join(mask(text).split()))


def _round(seconds: float | None) -> int | None:
    return None if seconds is None else round(seconds)


def write_headline(data: Row) -> str:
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


def _write_applications(data: Row) -> str:
    """Write the verdict of a single application, or of those among several that are not healthy."""
    rows = data["applications"]
    shown = [row for row in rows if len(rows) == 1 or row["severity"] != "healthy"]
    return "\n".join(f"Application {row['name']} ({row['severity']}): {row['words']}. Version {row['version']}." for row in shown)


def write_frequent_line(facts: Row, subject: str) -> str:
    """Write the log line that a page shows with the verdict `healthy`; empty if there is none."""
    return f"Logged {_write_repeated(facts['frequent_line'], subject)}" if facts["frequent_line"] else ""


def _count_rest(causes: Sequence[Row]) -> str:
    more = len(causes) - MOST_SHOWN
    return f"And {pluralize(more, 'more cause')}: ask about a namespace, or use --output json." if more > 0 else ""


def _choose_evidence(evidence: Sequence[Row]) -> list[Row]:
    """Choose the evidence for a short answer: the first facts, and the log's first error, last error and final line."""
    facts = sorted((each for each in evidence if each["source"] != "log"), key=lambda each: each["source"] == "effect")
    log = list({_identify(each["text"]): each for each in evidence if each["source"] == "log"}.values())
    errors = [each for each in log if is_error(each["text"])]
    chosen = [*errors[:1], *errors[-1:], *log[-1:]] if errors else [*log[:1], *log[-_FEW:]]
    return [*facts[: _FEW if log else _FEW + 1], *(each for each in log if each in chosen)]


def _choose_facts(data: Row, shown: Collection[str]) -> list[tuple[str, str]]:
    """Choose the errors, warnings and newest lines that the causes have not shown. `shown` has the shapes of their evidence."""
    rows = [("error", row) for row in data["errors"]]
    rows += [] if data["causes"] else [("warning", row) for row in data["warnings"]]
    current = [(label, row) for label, row in rows if row["standing"] == "current"]
    if current or data["causes"] or not data["last_lines"]:  # what is over is told only of one workload without a fault
        rows = current
    if data["verdict"] == "proved" and data["last_lines"]:
        rows = []
    rows = [(label, row) for label, row in rows if _identify(row["text"]) not in shown][:_FEW]
    rows += [("log", data["frequent_line"])] if data["frequent_line"] else []
    lines = [(label, _write_repeated(row, data["subject"])) for label, row in rows]
    seen = {*shown, *(_identify(row["text"]) for _, row in rows)}
    newest = [line for line in data["last_lines"][-1:] if _identify(line) not in seen]
    return lines + [("newest", _date(line, data["last_line_age"])) for line in newest]


def _identify(line: str) -> str:
    """Return a key that duplicate log lines share. Errors get a separate key, since a status 200 and a 503 have one shape."""
    return f"{is_error(line)} {find_shape(line)}"


def _date(text: str, age: float | None) -> str:
    return text if age is None else f"{span(age)} ago: {text}"


def _write_repeated(row: Row, subject: str) -> str:
    where = "" if row["subject"] == subject else f" in {row['subject'].removeprefix(f'{subject}, ')}"
    last = "" if row["age"] is None else f", last {span(row['age'])} ago"
    standing = "" if row["standing"] == "current" else f" ({row['standing']})"
    return f"{row['count']}x{where}{last}{standing}: {row['text']}"


def _write_cause(row: Row) -> str:
    lines = [(each["source"], _date(each["text"], each["age"])) for each in row["evidence"]]
    more = len(row["affects"]) - _MOST_NAMED
    lines.append(("affects", ", ".join(row["affects"][:_MOST_NAMED]) + (f" and {more} more" if more > 0 else "")))
    state = f" (plan {row['plan'][:SHORT]})" if row["plan"] else f" (no plan: {row['no_plan']})" if row["no_plan"] else ""
    lines.append(("fix", row["mend"] + state))
    lines.append(("guess", row["guess"] and f"{row['guess']} (only possible, so no plan)"))
    lines.append(("advice", row["advice"]))
    certainty = f"possible: {row['doubt']}" if row["doubt"] else "proved"
    return _write_block(f"{row['subject']}: {row['summary']} ({certainty})", lines)


def _write_facts(data: Mapping[str, Any]) -> str:
    lines = []
    for label, rows in (("error", data["errors"]), ("warning", data["warnings"])):
        texts = [_write_repeated(row, data["subject"]) for row in rows[:_MOST_FACTS]]
        if len(rows) > _MOST_FACTS:
            texts.append("more with --output json")
        lines += [(label, text) for text in texts or ["none seen"]]
    quoted = {each["text"] for cause in data["causes"] for each in cause["evidence"]} | {row["text"] for row in data["errors"]}
    if frequent := data["frequent_line"]:
        lines.append(("log", _write_repeated(frequent, data["subject"])))
        quoted.add(frequent["text"])
    lines += [("log", line) for line in data["last_lines"] if line not in quoted]
    change = data["last_change"]
    lines.append(("change", f"{change['at']}: {change['subject']} was {change['text']}" if change else "not known"))
    lines.append(("checked", "; ".join(data["checked"])))
    return _write_block("Evidence", lines)


def _write_block(title: str, lines: Iterable[tuple[str, str]]) -> str:
    return "\n".join([title, *(f"  {label:<8}{text}" for label, text in lines if text)]).lstrip("\n")
