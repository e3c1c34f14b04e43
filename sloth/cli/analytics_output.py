"""Prints the analytics reports in the terminal, with charts and plans."""

from __future__ import annotations

import sys
import time
from collections import defaultdict
from collections.abc import Iterator
from dataclasses import asdict
from pathlib import Path
from shutil import get_terminal_size
from typing import NamedTuple

from sloth.analytics.parse_usage_history import DAY, HOUR
from sloth.analytics.split_node_cost_among_pods import Grouping
from sloth.assistant.insights.build_requested_report import Question, build_report
from sloth.assistant.insights.cluster_data import Evidence
from sloth.assistant.insights.cost import report_cost
from sloth.assistant.insights.findings import Finding, Outlook, Report, add_plans
from sloth.assistant.insights.report_format import (
    format_amount,
    format_cost,
    format_hours,
    format_report,
    format_table,
    format_time_until_full,
)
from sloth.cli.select_assistant_cluster import format_plans, run_in_scope
from sloth.errors import UsageError
from sloth.fleet.request_scope import Scope
from sloth.model.common_command_options import Options, Outcome
from sloth.terminal.charts import ASCII, ChartSymbols, choose_chart_symbols, draw_axis, draw_bar, draw_columns
from sloth.terminal.format_time import age

_MAX_ROWS = 20
_PLAIN = str.maketrans({"→": "->", "…": "...", "“": '"', "”": '"'})


class ClusterSelection(NamedTuple):
    """The options that choose a cluster and a namespace."""

    context: str
    namespace: str
    kubeconfig: Path | None


def choose_question(*, anomalies: bool, without: list[str], fit: str) -> Question:
    """Choose the report that the options of `sloth forecast` ask for. Raises UsageError if the options exclude each other."""
    if sum(map(bool, (anomalies, without, fit))) > 1:
        raise UsageError(
            "usage/not-together", "--anomalies, --without and --fit exclude each other", hint="sloth forecast --help"
        )
    if without:
        names = [name for each in without for name in each.split(",")]
        return Question(report="failure", without=[] if names == ["any"] else names)
    return Question(report="anomalies" if anomalies else "fit" if fit else "forecast", pod=fit)


def show_cost(options: Options, by: Grouping, where: ClusterSelection) -> Outcome:
    report = run_in_scope(options, where.context, where.namespace, lambda x: report_cost(Evidence(x), by), where.kubeconfig)
    signs = choose_chart_symbols(sys.stdout.encoding)
    return Outcome(
        "Cost",
        data=asdict(report),
        text=_replace_unicode_if_ascii(format_cost(report, lambda share: draw_bar(share, signs)), signs),
    )


def show_report(options: Options, question: Question, where: ClusterSelection, wanted: str, *, plans: bool) -> Outcome:
    """Build and format the report for `question`. If `wanted` is set, show only the finding with that id."""

    async def work(scope: Scope) -> Report:
        report = await build_report(Evidence(scope), question)
        return await add_plans(scope, report, wanted) if plans or wanted else report

    def extend(finding: Finding) -> list[str]:
        lines = list(_draw_finding_chart(finding, signs))
        if finding.plan:
            lines += format_plans([finding.plan], options).splitlines()
        elif finding.remedy and not finding.no_plan:
            lines.append(f"for its plan, add --plan {finding.id}")
        return [f"  {each}" for each in lines]

    report, signs = (
        run_in_scope(options, where.context, where.namespace, work, where.kubeconfig),
        choose_chart_symbols(sys.stdout.encoding),
    )
    text = format_report(report, extend, [] if wanted else _format_forecast_table(report.outlooks, signs))
    return Outcome(question.report.title(), data=report.as_data(), text=_replace_unicode_if_ascii(text, signs))


def _replace_unicode_if_ascii(text: str, signs: ChartSymbols) -> str:
    return text.translate(_PLAIN) if signs is ASCII else text


def _draw_finding_chart(finding: Finding, signs: ChartSymbols) -> Iterator[str]:
    if not (chart := finding.chart) or len(chart.times) < 2:
        return
    expected, end = None, "now"
    if finding.forecast and finding.forecast.hours is not None:
        expected = (chart.times[-1] + max(1, finding.forecast.hours * HOUR), chart.limit)
        end = f"in {format_hours(finding.forecast.hours)}"
    elif finding.forecast and finding.forecast.likely:
        expected = (chart.times[-1] + finding.forecast.likely * DAY, chart.limit)
        end = f"in {finding.forecast.likely} d"
    rows, top, bottom = draw_columns(list(zip(chart.times, chart.values, strict=True)), chart.limit, expected, signs)
    labels = [format_amount(top, chart.unit), *[""] * (len(rows) - 2), format_amount(bottom, chart.unit), ""]
    rows.append(draw_axis(f"{age(int(time.time() - chart.times[0]))} ago", end))
    yield from (f"{label:>{max(map(len, labels))}} {row}" for label, row in zip(labels, rows, strict=True))


def _format_forecast_table(outlooks: list[Outlook], signs: ChartSymbols) -> list[str]:
    rows = [("NODE", "WHAT", "USED", "FULL AT", "", "FORECAST")]
    for each in outlooks[:_MAX_ROWS]:
        amounts = (format_amount(value, each.chart.unit) for value in (each.used, each.chart.limit))
        bar = draw_bar(min(1, each.used / each.chart.limit), signs, 10).ljust(10, signs.expected)
        rows.append(
            (
                each.node or "-",
                f"{each.what} {each.mount or each.claim}",
                next(amounts),
                next(amounts),
                bar,
                format_time_until_full(each.forecast).removeprefix("is "),
            )
        )
    more = [f"… and {len(outlooks) - _MAX_ROWS} more, in --output json"] if len(outlooks) > _MAX_ROWS else []
    lines = format_table(rows, (2, 3))
    if max(map(len, lines)) > get_terminal_size((sys.maxsize, 0)).columns:
        head, *rest = format_table([each[:-1] for each in rows], (2, 3))
        groups = defaultdict(list)
        for row, line in zip(rows[1:], rest, strict=True):
            groups[row[-1]].append(f"  {line}")
        lines = [f"  {head}", *(line for when, some in groups.items() for line in (f"{when}:", *some))]
    return [*lines, *more] if outlooks else []
