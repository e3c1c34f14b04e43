"""Output of `sloth upgrade plan`: target, blockers, nodes, order. The input is the data of `--output json`."""

from __future__ import annotations

from typing import Any

from rich.console import Console
from rich.table import Table
from rich.text import Text

from sloth.add_options_to_hints import add_program_path, add_selection_options, complete_next_lines
from sloth.model.common_command_options import Options
from sloth.model.predicted_outage_types import parse_outages
from sloth.operations.upgrade.checks import format_age
from sloth.operations.upgrade.format_node_order import describe_upgrade_order
from sloth.terminal.console import print_table, stdout
from sloth.terminal.merge_similar_node_lines import (
    group_similar_items,
    merge_similar_nodes,
    shorten_lists,
    strip_names_and_numbers,
)
from sloth.terminal.word_wrap import print_sentences

_MARKS = {"blocks": ("✗ ", "red"), "unknown": ("? ", "yellow"), "warns": ("! ", "yellow")}
_COLOUR = {"Ready": "green", "NotReady": "red", "unknown": "yellow"}


def print_upgrade_plan(data: dict[str, Any], options: Options) -> None:
    """Print the upgrade plan to standard output."""
    show_upgrade_plan(data, stdout(options), options)


def show_upgrade_plan(data: dict[str, Any], console: Console, options: Options = Options()) -> None:  # noqa: B008  frozen
    """Print the upgrade plan to `console`."""
    findings = data["findings"]
    if not options.verbose:
        findings = _fold_findings([row for row in findings if row["check"] != "snapshot"])  # the upgrade takes one itself
    for line in (*_format_header_lines(data), *_describe_upgrade_steps(data, full=options.verbose)):
        print_sentences(console, Text(line))
    if options.verbose or data["under_way"] or not console.is_terminal:  # scripts read the table, up to an empty line
        console.print()
        print_table(console, _build_node_table(data if options.verbose else {"nodes": merge_similar_nodes(data["nodes"])}))
        console.print()
    for each in findings:
        print_sentences(console, Text.assemble(_MARKS[each["level"]], f"{each['check']}: {each['text']}"))
        console.print(
            Text(f"    next: {add_program_path(add_selection_options(each['hint'], options))}", style="yellow"), soft_wrap=True
        )
    for line in parse_outages(data["outage"]).lines if "outage" in data else ():
        print_sentences(console, Text.assemble(_MARKS["warns"], f"outage: {line}"))
    if ending := _format_closing_line(data):
        console.print(Text(complete_next_lines(ending, options)), soft_wrap=True)


def _fold_findings(rows: list[dict[str, Any]]) -> list[dict[str, Any]]:
    """Reduce each group of similar findings to its first finding. A finding about a node begins with the node's name."""
    groups = group_similar_items(
        rows, lambda row: (row["level"], row["check"], strip_names_and_numbers(row["text"], row["text"].split()[:1]))
    )
    folded = []
    for first, *others in groups:
        more = f" (and {len(others)} more like it)" if others else ""
        folded.append({**first, "text": shorten_lists(first["text"]) + more})
    return folded


def _format_header_lines(data: dict[str, Any]) -> list[str]:
    lines = [f"{data['cluster']} already runs {data['from']}"]
    if data["to"] != data["from"]:
        lines = [f"Upgrade {data['cluster']} from {data['from']} to {data['to']}"]
    if others := [version for version in data["reachable"] if version != data["to"]]:
        lines[0] += f"; available with --to: {', '.join(others)}"
    if data["under_way"]:
        lines.append(f"the upgrade to {data['under_way']} is not finished: sloth upgrade apply --resume")
    return lines + [f"newest patch of {name}: {version}" for name, version in data.get("runtime", {}).items()]


def _build_node_table(data: dict[str, Any]) -> Table:
    table = Table(box=None, pad_edge=False, header_style="bold")
    columns = ("name", "role", "kubelet", "server", "ready")
    for column in columns:
        table.add_column(column.upper(), no_wrap=True)
    for row in data["nodes"]:
        table.add_row(*(Text(str(row[column]), style=_COLOUR.get(str(row[column]), "")) for column in columns))
    return table


def _describe_upgrade_steps(data: dict[str, Any], *, full: bool) -> list[str]:
    if not data["order"]:
        return []
    batches = [f"~ {', '.join(group)}" for group in data["order"]]
    if "managed" in data:
        lines = [*batches, *data["managed"]["notes"]]
    elif full:
        ages = [
            f"{what}: {format_age(data[what]['seconds']) + ' old' if data[what] else 'none'}" for what in ("snapshot", "backup")
        ]
        lines = [*describe_upgrade_order(data["order"][:1]), *batches[1:], f"newest {', '.join(ages)}"]
    else:
        lines = describe_upgrade_order(data["order"])
    if data.get("etcd") and data["etcd"]["text"]:
        lines.append(data["etcd"]["text"])
    if data["removed"]:
        lines.append(f"removed in {data['to']}: {', '.join(data['removed'])}")
    return lines


def _format_closing_line(data: dict[str, Any]) -> str:
    if not data["order"]:
        return "next: sloth upgrade apply" if data.get("runtime") else ""
    if any(each["level"] == "blocks" for each in data["findings"]):
        return "the upgrade is blocked"
    return f"next: sloth upgrade apply --to {data['to'].removeprefix('v')}"
