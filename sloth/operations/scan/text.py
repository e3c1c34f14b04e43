"""Formats a scan report as plain text or Markdown."""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterator, Sequence

from sloth.model.markdown import code
from sloth.model.words import pluralize, printable
from sloth.security.controls import BENCHMARK
from sloth.security.finding import SEVERITIES, ScanFinding, ScanReport, list_some

_CHECKS = 100  # that are shown
_LINES = 10  # of one check
_REST = "`sloth scan --output json` has all"


def summarize(report: ScanReport) -> str:
    """Summarize the counts of a scan report in one line."""
    counts = Counter(each.severity for each in report.findings)
    found = ", ".join(f"{counts[each]} {each}" for each in SEVERITIES if counts[each])
    parts = [f"{pluralize(len(report.findings), 'finding')} ({found})" if found else "no findings"]
    parts += [f"{len(report.accepted)} accepted"] if report.accepted else []
    return "; ".join([*parts, *([f"{len(report.not_checked)} not checked"] if report.not_checked else [])])


def score(report: ScanReport) -> str:
    """Summarize the results of the benchmark's automated checks, where they apply. Exceptions do not change the score."""
    counts = Counter(each.status for each in report.controls if each.automated)
    unread = f", {counts['not-checked']} not checked" if counts["not-checked"] else ""
    return f"{BENCHMARK}, automated checks: {counts['pass']} pass, {counts['fail']} fail{unread}" if counts else ""


def _group(findings: Sequence[ScanFinding]) -> list[list[ScanFinding]]:
    groups: dict[tuple[str, str], list[ScanFinding]] = {}
    for each in findings:
        groups.setdefault((each.severity, each.check), []).append(each)
    return list(groups.values())


def _describe(group: Sequence[ScanFinding]) -> Iterator[tuple[bool, str]]:
    """Yield `(is_fix, text)` for each line of a group: details, then their fix. Subjects with the same detail share a line."""
    fixes: dict[str, dict[str, list[str]]] = {}
    for each in group:
        fixes.setdefault(each.mend, {}).setdefault(each.detail, []).append(each.subject)
    left, shown = _LINES, 0
    for fix, details in fixes.items():
        lines = list(details.items())[:left]
        yield from ((False, f"{list_some(subjects)}: {detail}") for detail, subjects in lines)
        yield from [(True, fix)] if lines else []
        left, shown = left - len(lines), shown + sum(len(subjects) for _, subjects in lines)
    if shown < len(group):
        yield False, f"and {len(group) - shown} more"


def _list_rest(report: ScanReport) -> dict[str, list[str]]:
    accepted: dict[tuple[str, str, str], list[str]] = {}
    for each in report.accepted:
        accepted.setdefault((each.check, each.until, each.reason), []).append(each.subject)
    sections = {
        "Accepted": [f"{check} for {list_some(names)}, until {until}: {why}" for (check, until, why), names in accepted.items()],
        "Not checked": [f"{each.area}: {each.why}" for each in report.not_checked],
        "Notes": report.notes,
    }
    more = {title: [f"and {len(lines) - _CHECKS} more"] * (len(lines) > _CHECKS) for title, lines in sections.items()}
    return {title: lines[:_CHECKS] + more[title] for title, lines in sections.items() if lines}


def format_text(report: ScanReport, most: int = _CHECKS) -> str:
    """Format the report as plain text, worst findings first. The summary comes last, where a terminal shows it."""
    groups, lines = _group(report.findings), []
    for group in groups[:most]:
        lines.append(f"{group[0].severity.upper()} {group[0].check}: {group[0].title}")
        lines += [*(f"  {'fix: ' * is_fix}{text}" for is_fix, text in _describe(group)), ""]
    lines += [f"{pluralize(len(groups) - most, 'more check')} with findings: {_REST}", ""] if groups[most:] else []
    for title, entries in _list_rest(report).items():
        lines += [f"{title}:", *(f"  {each}" for each in entries), ""]
    return "\n".join(map(printable, [*lines, *filter(None, [score(report)]), f"{report.cluster}: {summarize(report)}"]))


def format_markdown(report: ScanReport) -> str:
    """Format the report as Markdown.

    Text from a cluster or an advisory is inline code, because escaped text would still become links and mentions.
    """
    groups = _group(report.findings)
    lines = [f"## Scan of {code(report.cluster)}", "", ". ".join(filter(None, (summarize(report), score(report)))) + ".", ""]
    for group in groups[:_CHECKS]:
        lines += [f"### {group[0].severity}: {code(group[0].check)}", "", _quote(group[0].title), ""]
        lines += [*(f"- {'**Fix:** ' * is_fix}{_quote(text)}" for is_fix, text in _describe(group)), ""]
    lines += [f"{pluralize(len(groups) - _CHECKS, 'more check')} with findings: {_REST}.", ""] if groups[_CHECKS:] else []
    for title, entries in _list_rest(report).items():
        lines += [f"### {title}", "", *(f"- {_quote(each)}" for each in entries), ""]
    return "\n".join(lines)


def _quote(text: str) -> str:
    return code(printable(" ".join(text.split())[:600]))
