"""Builds the Markdown for `--summary FILE`, which is meant for the summary page of a CI job.

Text from specs, clouds and nodes is escaped, so that it cannot become links, images or HTML.
"""

from __future__ import annotations

import re
from collections.abc import Container, Sequence
from io import StringIO
from typing import Any

from rich.console import Console

from sloth.cluster.lost_volumes import LostVolumeReport
from sloth.cluster.plan_table import show_plan
from sloth.errors import ManyErrors, SlothError
from sloth.model.markdown_quoting import format_code_block, format_inline_code
from sloth.model.redaction import redact
from sloth.model.text_formatting import format_short_list, make_printable, pluralize
from sloth.model.up_plan import UpPlan
from sloth.terminal.json_view import list_individual_errors

_MAX_ROWS = 200  # the maximum number of rows in a table, because CI job summaries are limited to 1 MiB
_MAX_FAILURES = 20
_MAX_DETAIL_LINES = 20  # how many lines of an error's detail are shown
_MARKUP = re.compile(r"([\\`*_\[\]{}|~#!])")


def render_summary(verb: str, cluster: str, lines: Sequence[str], *, ok: bool, took: str, is_risky: bool = False) -> str:
    """Build the whole summary, which has a heading with the outcome, the given lines, and the duration."""
    name = f" {escape_markdown(cluster)}" if cluster else ""
    outcome = "❌" if not ok else "⚠️" if is_risky else "✅"
    return "\n".join([f"### {outcome} sloth {verb}{name}", "", *lines, "", f"{took}", "", ""])


def plan_lines(data: UpPlan, warnings: Sequence[str] = ()) -> list[str]:
    """Render the plan's terminal output as a code block, followed by the warnings."""
    screen = StringIO()
    show_plan(data, Console(file=screen, color_system=None, force_terminal=False, highlight=False), up="")
    lines = make_printable(redact(screen.getvalue()), lines=True).splitlines()
    if len(lines) > _MAX_ROWS:  # cut the middle, because deletions come first, and outages and losses come last
        lines[_MAX_ROWS // 2 : -_MAX_ROWS // 2] = [f"… {len(lines) - _MAX_ROWS} more lines, which the log has"]
    return [*format_code_block(lines), *warning_lines(warnings)]


def warning_lines(warnings: Sequence[str]) -> list[str]:
    """Return a paragraph for each warning."""
    return [line for text in warnings for line in ("", f"**Warning:** {escape_markdown(text)}")]


def up_lines(data: dict[str, Any], nodes: Sequence[dict[str, str]], silent: Container[str] = ()) -> list[str]:
    """Build the summary of `up`, which lists the completed changes and the current nodes."""
    addons = [f"addon {each['name']}" for each in data.get("addons", ())]
    changed = set(data["changed"])
    count = pluralize(sum(row["node"] not in silent for row in nodes), "node")
    gone = sorted(changed - {row["node"] for row in nodes})
    news = escape_markdown(", ".join(filter(None, (format_short_list(sorted(changed), "nodes"), *addons)))) or "nothing"
    version, api = escape_markdown(data["kubernetes"]), format_inline_code(data["api"])
    lines = [f"{count} Ready, Kubernetes {version}, API {api}. Changed: {news}.", ""]
    if gone:
        lines += [f"Removed: {escape_markdown(format_short_list(gone, 'nodes'))}.", ""]
    rows = [(*(escape_markdown(str(value)) for value in row.values()), "yes" if row["node"] in changed else "") for row in nodes]
    lines += _markdown_table((*(nodes[0] if nodes else ()), "changed"), rows)
    objects = [
        (
            each["action"],
            escape_markdown(addon["name"]),
            escape_markdown(each["kind"]),
            escape_markdown(each["namespace"]),
            escape_markdown(each["name"]),
        )
        for addon in data.get("addons", ())
        for each in addon["objects"]
    ]
    objects.sort(key=lambda row: row[0] != "delete")
    return [*lines, "", *_markdown_table(("", "addon", "kind", "namespace", "name"), objects)] if objects else lines


def volume_lines(after: LostVolumeReport) -> list[str]:
    """Build the tables of restored PVCs and lost volumes, and the commands that restore or reset the lost volumes."""
    restored = [(escape_markdown(str(result)),) for result in after.results if result.is_restored]
    lost = [(escape_markdown(str(view.volume)),) for view in after.without_data]
    lines = ["", *_markdown_table(("restored",), restored)] if restored else []
    lines += ["", *_markdown_table(("data is lost",), lost)] if lost else []
    for purpose, command in (("To get copied data back", after.restore_command), ("For new, empty volumes", after.reset_command)):
        lines += ["", f"{purpose}: {format_inline_code(command)}"] if command else []
    return lines


def down_lines(data: dict[str, Any]) -> list[str]:
    """Build the summary of `down`, which lists the deleted resources."""
    lines = [f"{len(data['deleted'])} deleted, {len(data['left'])} left.", ""]
    things = [*data["deleted"], *(f"the data of {volume['title']}" for volume in data.get("volumes", ()))]
    return lines + _markdown_table(("deleted",), [(escape_markdown(thing),) for thing in things])


def failure_lines(error: SlothError | ManyErrors, log_path: str = "") -> list[str]:
    """Render each error with its details and the suggested next command."""
    failures = list_individual_errors(error)
    lines: list[str] = []
    for each in failures[:_MAX_FAILURES]:
        where = f" at {format_inline_code(each.where)}" if each.where and each.where not in each.summary else ""
        lines += [f"**{escape_markdown(each.summary)}**{where}", ""]
        evidence = redact(each.detail).strip("\n").splitlines()[-_MAX_DETAIL_LINES:]
        lines += [*format_code_block(evidence), ""] if evidence else []
        explain = format_inline_code(f"sloth explain {each.code}")
        lines += [f"Next: {format_inline_code(each.hint)} · {format_inline_code(each.code)}, see {explain}", ""]
    if len(failures) > _MAX_FAILURES:
        lines += [f"… and {len(failures) - _MAX_FAILURES} more.", ""]
    return [*lines, f"Full log: {format_inline_code(log_path)}"] if log_path else lines


def escape_markdown(text: str) -> str:
    """Escape text for Markdown and put it on one line, so that it is also safe in a table cell."""
    one = " ".join(redact(text).split())
    return _MARKUP.sub(r"\\\1", one.replace("&", "&amp;").replace("<", "&lt;").replace(">", "&gt;"))


def _markdown_table(header: Sequence[str], rows: Sequence[Sequence[str]]) -> list[str]:
    if not rows:
        return []
    lines = [f"| {' | '.join(header)} |", f"|{'---|' * len(header)}"]
    lines += [f"| {' | '.join(row)} |" for row in rows[:_MAX_ROWS]]
    return [*lines, "", f"… and {len(rows) - _MAX_ROWS} more."] if len(rows) > _MAX_ROWS else lines
