"""Formats reports as plain text."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Callable, Iterator, Sequence

from sloth.analytics.forecast_time_to_limit import MAX_FORECAST_DAYS, Forecast
from sloth.assistant.insights.cost import CostReport
from sloth.assistant.insights.findings import Finding, Outlook, Report, Unit
from sloth.kube.plain_table import align_columns
from sloth.model.money import format_sums
from sloth.model.text_formatting import format_short_list, make_printable, pluralize

_MOST_FINDINGS, _MOST_ROWS = 20, 40


def format_amount(value: float, unit: Unit) -> str:
    """Format a value with its unit, such as `1.5 GiB`, `0.25 cores`, `12` or `40 %`."""
    if unit == "bytes":
        size, name = next((x for x in ((1 << 40, "TiB"), (1 << 30, "GiB")) if value >= x[0]), (1 << 20, "MiB"))
        return f"{value / size:.{1 if value < 100 * size else 0}f} {name}"
    if unit == "count":
        return f"{value:,.{1 if 0 < value < 10 and value % 1 else 0}f}"
    return f"{value:.2f} cores" if unit == "cores" else f"{value:.0f} %"


def format_series_name(outlook: Outlook) -> str:
    """Return a readable name for the forecast resource, such as `the disk of work-2`."""
    if outlook.claim:
        return f"the PVC {outlook.claim}"
    disk = f"the disk{'' if outlook.mount == '/' else f' {outlook.mount}'} of {outlook.node}"
    names = {"disk": disk, "inodes": f"the inode table of {disk}", "memory": f"the memory of {outlook.node}", "etcd": "etcd"}
    return names.get(outlook.what, f"the room for pods on {outlook.node}")


def format_time_until_full(forecast: Forecast) -> str:
    """Describe when the resource will be full, such as `is full in 35 to 37 days`."""
    if forecast.hours is not None:
        return "is full within an hour" if forecast.hours < 1 else f"is full in about {format_hours(forecast.hours)}"
    if forecast.early is None or forecast.late is None:
        return "is full" if forecast.state == "full" else forecast.why
    if forecast.late >= MAX_FORECAST_DAYS:
        return f"is full in {pluralize(forecast.early, 'day')} at the earliest"
    return f"is full in {forecast.early} to {pluralize(forecast.late, 'day')}"


def format_hours(hours: float) -> str:
    """Format a duration in hours or days, such as `5 hours` or `3 days`."""
    return pluralize(max(1, round(hours)), "hour") if hours < 48 else pluralize(round(hours / 24), "day")


def format_table(rows: Sequence[Sequence[str]], right: Sequence[int] = ()) -> list[str]:
    return align_columns(rows, gap=2, right=right).split("\n")


def format_report(report: Report, extend: Callable[[Finding], Sequence[str]] | None = None, table: Sequence[str] = ()) -> str:
    """Format a report as text. `extend` returns extra lines for a finding; if it is given, all findings are shown.

    `table` has the lines of the forecast table.
    """
    shown = report.findings if extend else report.findings[:_MOST_FINDINGS]
    blocks = [[report.summary], *([*_format_finding(each), *(extend(each) if extend else ())] for each in shown)]
    blocks.append([f"… and {len(report.findings) - len(shown)} more"] if len(shown) < len(report.findings) else [])
    blocks.append([*table])
    if report.fit:
        rooms = sorted(report.fit.nodes, key=lambda each: -each.count)[:_MOST_ROWS]
        blocks.append(format_table([("NODE", "FIT", "THEN"), *((x.node, str(x.count), x.limit) for x in rooms)], (1,)))
    sources = [f"History from {' and '.join(report.sources)}."] if report.sources else []
    blocks.append([*_explain_missing_forecasts(() if table else report.outlooks), *report.notes, *sources])
    return "\n\n".join("\n".join(map(make_printable, each)) for each in blocks if each)


def _format_finding(finding: Finding) -> Iterator[str]:
    yield f"{'!' if finding.urgent else '*'} {finding.summary}"
    yield from (f"  {each}" for each in finding.evidence)
    if finding.remedy or finding.price:
        yield f"  {'fix: ' if finding.remedy else 'price: '}{', '.join(filter(None, (finding.remedy, finding.price)))}"
    if finding.no_plan:
        yield f"  no plan: {finding.no_plan}"
    if finding.command:
        yield f"  look: {finding.command}"


def _explain_missing_forecasts(outlooks: Sequence[Outlook]) -> Iterator[str]:
    missing: dict[str, dict[str, list[str]]] = defaultdict(lambda: defaultdict(list))
    for each in outlooks:
        if each.forecast.state == "unknown":
            missing[each.forecast.why][each.what].append(each.node or each.claim)
    for why, kinds in missing.items():
        nodes = sorted({name for some in kinds.values() for name in some})
        yield f"No forecast for {', '.join(sorted(kinds))} on {format_short_list(nodes, 'nodes')}: {why}."


def format_cost(report: CostReport, draw: Callable[[float], str] | None = None) -> str:
    """Format a cost table. `draw` returns a bar for a share of the total. The price column is left out if no price is known."""
    rows = [[report.by.upper(), "CPU", "MEMORY", "A MONTH", ""]]
    for line in report.lines:
        money = format_sums(line.monthly) + (" + unknown" if line.partial else "") if line.monthly else "unknown"
        one = next(iter(report.monthly)) if len(report.monthly) == 1 else None
        bar = draw(line.monthly.get(one, 0) / (report.monthly[one] or 1)) if draw and one is not None else ""
        rows.append([line.name, f"{line.cpu:.2f}", format_amount(line.memory, "bytes"), money, bar])
    rows.append(["total", "", "", format_sums(report.monthly) + (" + unknown" if report.unpriced else ""), ""])
    table = format_table(rows if report.monthly else [each[:3] for each in rows[:-1]], (1, 2, 3))
    return "\n".join(map(make_printable, [*table, *([""] if report.notes else []), *report.notes]))
