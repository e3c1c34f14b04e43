"""Formats a scan report as plain text or Markdown."""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterator, Sequence

from sloth.model.markdown_quoting import format_inline_code
from sloth.model.text_formatting import make_printable, pluralize
from sloth.security.cis_controls import BENCHMARK
from sloth.security.finding_types import SEVERITIES, ScanFinding, ScanReport, abbreviate_names

_MAX_CHECKS_SHOWN = 100  # that are shown
_MAX_LINES_PER_CHECK = 10  # of one check
_REST = "`sloth scan --output json` has all"


def summarize_report(report: ScanReport) -> str:
    """Summarize the counts of a scan report in one line."""
    counts = Counter(each.severity for each in report.findings)
    found = ", ".join(f"{counts[each]} {each}" for each in SEVERITIES if counts[each])
    parts = [f"{pluralize(len(report.findings), 'finding')} ({found})" if found else "no findings"]
    parts += [f"{len(report.accepted)} accepted"] if report.accepted else []
    return "; ".join([*parts, *([f"{len(report.not_checked)} not checked"] if report.not_checked else [])])


def format_benchmark_score(report: ScanReport) -> str:
    """Summarize the results of the benchmark's automated checks, where they apply. Exceptions do not change the score."""
    counts = Counter(each.status for each in report.controls if each.automated)
    unread = f", {counts['not-checked']} not checked" if counts["not-checked"] else ""
    return f"{BENCHMARK}, automated checks: {counts['pass']} pass, {counts['fail']} fail{unread}" if counts else ""


def _group_findings_by_check(findings: Sequence[ScanFinding]) -> list[list[ScanFinding]]:
    groups: dict[tuple[str, str], list[ScanFinding]] = {}
    for each in findings:
        groups.setdefault((each.severity, each.check), []).append(each)
    return list(groups.values())


def _describe_finding_group(group: Sequence[ScanFinding]) -> Iterator[tuple[bool, str]]:
    """Yield `(is_fix, text)` for each line of a group: details, then their fix. Subjects with the same detail share a line."""
    fixes: dict[str, dict[str, list[str]]] = {}
    for each in group:
        fixes.setdefault(each.mend, {}).setdefault(each.detail, []).append(each.subject)
    left, shown = _MAX_LINES_PER_CHECK, 0
    for fix, details in fixes.items():
        lines = list(details.items())[:left]
        yield from ((False, f"{abbreviate_names(subjects)}: {detail}") for detail, subjects in lines)
        yield from [(True, fix)] if lines else []
        left, shown = left - len(lines), shown + sum(len(subjects) for _, subjects in lines)
    if shown < len(group):
        yield False, f"and {len(group) - shown} more"


def _list_closing_sections(report: ScanReport) -> dict[str, list[str]]:
    accepted: dict[tuple[str, str, str], list[str]] = {}
    for each in report.accepted:
        accepted.setdefault((each.check, each.until, each.reason), []).append(each.subject)
    sections = {
        "Accepted": [
            f"{check} for {abbreviate_names(names)}, until {until}: {why}" for (check, until, why), names in accepted.items()
        ],
        "Not checked": [f"{each.area}: {each.why}" for each in report.not_checked],
        "Notes": report.notes,
    }
    more = {
        title: [f"and {len(lines) - _MAX_CHECKS_SHOWN} more"] * (len(lines) > _MAX_CHECKS_SHOWN)
        for title, lines in sections.items()
    }
    return {title: lines[:_MAX_CHECKS_SHOWN] + more[title] for title, lines in sections.items() if lines}


def format_text(report: ScanReport, most: int = _MAX_CHECKS_SHOWN) -> str:
    """Format the report as plain text, worst findings first. The summary comes last, where a terminal shows it."""
    groups, lines = _group_findings_by_check(report.findings), []
    for group in groups[:most]:
        lines.append(f"{group[0].severity.upper()} {group[0].check}: {group[0].title}")
        lines += [*(f"  {'fix: ' * is_fix}{text}" for is_fix, text in _describe_finding_group(group)), ""]
    lines += [f"{pluralize(len(groups) - most, 'more check')} with findings: {_REST}", ""] if groups[most:] else []
    for title, entries in _list_closing_sections(report).items():
        lines += [f"{title}:", *(f"  {each}" for each in entries), ""]
    return "\n".join(
        map(
            make_printable,
            [*lines, *filter(None, [format_benchmark_score(report)]), f"{report.cluster}: {summarize_report(report)}"],
        )
    )


def format_markdown(report: ScanReport) -> str:
    """Format the report as Markdown.

    Text from a cluster or an advisory is inline code, because escaped text would still become links and mentions.
    """
    groups = _group_findings_by_check(report.findings)
    lines = [
        f"## Scan of {format_inline_code(report.cluster)}",
        "",
        ". ".join(filter(None, (summarize_report(report), format_benchmark_score(report)))) + ".",
        "",
    ]
    for group in groups[:_MAX_CHECKS_SHOWN]:
        lines += [f"### {group[0].severity}: {format_inline_code(group[0].check)}", "", _format_inline_code(group[0].title), ""]
        lines += [
            *(f"- {'**Fix:** ' * is_fix}{_format_inline_code(text)}" for is_fix, text in _describe_finding_group(group)),
            "",
        ]
    lines += (
        [f"{pluralize(len(groups) - _MAX_CHECKS_SHOWN, 'more check')} with findings: {_REST}.", ""]
        if groups[_MAX_CHECKS_SHOWN:]
        else []
    )
    for title, entries in _list_closing_sections(report).items():
        lines += [f"### {title}", "", *(f"- {_format_inline_code(each)}" for each in entries), ""]
    return "\n".join(lines)


def _format_inline_code(text: str) -> str:
    return format_inline_code(make_printable(" ".join(text.split())[:600]))
