"""Prints the tables of nodes, `sloth doctor` checks and providers, from the same data as `--output json`."""

from __future__ import annotations

import re
from collections.abc import Sequence
from itertools import product
from typing import Any

from rich.cells import cell_len
from rich.console import Console
from rich.table import Table
from rich.text import Text

from sloth.add_options_to_hints import add_program_path, add_selection_options
from sloth.model.common_command_options import Options
from sloth.terminal.console import natural_width, print_table, stdout

_COLOUR = {
    "Ready": "green",
    "NotReady": "red",
    "unknown": "yellow",
    "missing": "red",
    "stopped": "yellow",
    "running": "green",
    "broken": "red",
}
_BAD = {"NotReady", "unknown", "missing", "stopped", "broken"}
_OPTIONAL_COLUMNS = (
    "pods",
    "provider",
    "machine",
    "state",
    "version",
)  # columns that a narrow terminal can do without, first one first


def _make_table(*columns: str) -> Table:
    table = Table(box=None, pad_edge=False, header_style="bold", show_header=any(columns))
    for column in columns:
        table.add_column(column.upper(), no_wrap=True)
    return table


def print_nodes_table(data: dict[str, Any], options: Options) -> None:
    """Table of `status` and `nodes list`."""
    show_nodes(data, stdout(options))


def is_for_terminal(options: Options) -> bool:
    """Tell whether results go to a terminal, where no script reads them."""
    return stdout(options).is_terminal


def show_not_created(cluster: str, options: Options) -> None:
    """Print the notice that replaces a table before the first `up`."""
    stdout(options).print(f"{cluster}: not created yet")
    stdout(options).print(
        Text(f"next: {add_program_path(add_selection_options('sloth up', options))}", style="yellow"), soft_wrap=True
    )


def show_nodes(data: dict[str, Any], console: Console) -> None:
    """Print the table of nodes on `console`. On a narrow terminal, columns without problems are omitted."""
    rows = data["nodes"]
    if not rows:
        console.print(f"{data['cluster']}: no nodes")
        return
    columns = [column for column in rows[0] if column != "port"]
    table = _nodes_table(rows, columns)
    for needed, spare in product((_BAD, _BAD - {"unknown"}), _OPTIONAL_COLUMNS):
        if not console.is_terminal or natural_width(console, table) <= console.width:
            break
        if spare in columns and not any(str(row[spare]) in needed for row in rows):
            columns.remove(spare)
            table = _nodes_table(rows, columns)
    print_table(console, table)


def _nodes_table(rows: Sequence[dict[str, Any]], columns: Sequence[str]) -> Table:
    table = _make_table(*columns)
    for row in rows:
        table.add_row(*(Text(str(row[column]), style=_COLOUR.get(str(row[column]), "")) for column in columns))
    return table


def print_doctor_checks(data: dict[str, Any], options: Options) -> None:
    """Print a line for each check that was made, with its fix, and the steps that are left."""
    console = stdout(options)
    for check in (each for each in data["checks"] if each["checked"]):
        mark = ("✓ ", "green") if check["ok"] else ("✗ ", "red")
        console.print(Text.assemble(mark, check["title"], (f"  {check['detail']}", "dim")), soft_wrap=not console.is_terminal)
        if not check["ok"]:
            _print_hint(console, "    next:", check["hint"])
    steps = dict.fromkeys(check["hint"] for check in data["checks"] if not check["ok"])
    if steps:  # the last lines are those that people read, also above the error of `make up`
        console.print(f"\n{len(steps)} steps are left:" if len(steps) > 1 else "", style="yellow")
    for number, step in enumerate(steps, 1):
        _print_hint(console, f"  {number}." if len(steps) > 1 else "One step is left:", step)


def _print_hint(console: Console, line: str, hint: str) -> None:
    # Spaces push a word to the terminal's next row. A newline would cut a command in two when it is pasted.
    for word in re.findall(r"""(?:\B'[^']*'|"[^"]*"|[^ ])+""", add_program_path(hint)):
        room = -cell_len(f"{line} ") % console.width if console.is_terminal else 0
        line += " " * (room + 1 if room < cell_len(word) else 1) + word
    console.print(Text(line, style="yellow"), soft_wrap=True)


def print_providers_table(rows: Sequence[dict[str, Any]], options: Options) -> None:
    """Table of `providers list`."""
    console = stdout(options)
    table = _make_table("name", "kind", "sdk", "can", "about")
    for row in rows:
        sdk = "" if row["kind"] != "cloud" else "installed" if row["installed"] else "missing"
        cells = (row["name"], row["kind"], sdk, ", ".join(row["abilities"]), row["about"])
        table.add_row(*(Text(cell, style=_COLOUR.get(cell, "")) for cell in cells))
    print_table(console, table, shrink="ABOUT")
