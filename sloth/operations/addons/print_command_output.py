"""Prints the results of `sloth addons` as text, from the same data that `--output json` prints."""

from __future__ import annotations

import json
from typing import Any

from rich.table import Table
from rich.text import Text

from sloth.model.addon_plan import describe_test_status
from sloth.model.common_command_options import Options
from sloth.model.shared_cli_flag_names import ALLOW_DATA_LOSS
from sloth.model.text_formatting import make_printable, pluralize
from sloth.terminal.console import print_table, stdout

_ACTIONS = {"create": "green", "change": "yellow", "recreate": "red", "delete": "red", "run": "yellow", "adopt": "green"}


def print_addon_list(data: dict[str, Any], options: Options) -> None:
    """Output of `list`."""
    table = Table(box=None, pad_edge=False, header_style="bold")
    for column in ("name", "version", "tested", "state", "summary"):
        table.add_column(column.upper(), no_wrap=True)
    for row in data["addons"]:
        state = Text(row["state"], style="green" if row["installed"] else "")
        table.add_row(row["name"], row["version"], row["tested"], state, row["summary"])
    print_table(stdout(options), table, shrink="SUMMARY")


def print_outdated(data: dict[str, Any], options: Options) -> None:
    """Print the output of `addons outdated`."""
    console = stdout(options)
    for row in data["addons"]:
        console.print(f"{row['name']} {row['installed']} -> {row['newest']}: sloth addons upgrade {row['name']}", soft_wrap=True)
    if not data["addons"]:
        console.print("all addons have the newest version")


def print_history(data: dict[str, Any], options: Options) -> None:
    """Print the output of `addons history`."""
    columns = ("revision", "when", "status", "version", "by")
    table = Table(box=None, pad_edge=False, header_style="bold")
    for column in columns:
        table.add_column(column.upper(), no_wrap=True)
    for row in data["revisions"]:
        shown = {**row, "revision": row["revision"] or "-", "by": row["author"] or row["by"]}
        table.add_row(*(Text(make_printable(str(shown[column]))) for column in columns))
    print_table(stdout(options), table)


def print_addon(data: dict[str, Any], options: Options) -> None:
    """Output of `show`."""
    console = stdout(options)
    console.print(f"{data['name']}: {data['summary']}", soft_wrap=True)
    for key in ("state", "tested", "provides", "requires", "versions", "images", "files"):
        text = ", ".join(data[key]) if isinstance(data[key], list) else data[key]
        if text:
            console.print(f"  {key}: {text}", soft_wrap=True)
    if data["values"]:
        table = Table(box=None, pad_edge=False, header_style="bold")
        for column in ("value", "default", "description"):
            table.add_column(column.upper(), no_wrap=column != "description")
        for row in data["values"]:
            table.add_row(row["name"], row["default"], row["description"])
        console.print()
        print_table(console, table)
    _print_patches(data, options)


def _print_patches(data: dict[str, Any], options: Options) -> None:
    for each in data["patches"]:
        text = f"{each['addon']}: the spec patches {each['kind']} {each['name']}: {json.dumps(each['patch'])}"
        stdout(options).print(Text(text), soft_wrap=True)


def print_plan(data: dict[str, Any], options: Options) -> None:
    """Output of `plan`."""
    console = stdout(options)
    rows = [row for row in data["changes"] if row["action"] in _ACTIONS]
    for row in rows:
        head = (row["action"], _ACTIONS[row["action"]])
        hook = f" ({row['hook']} hook)" if row["hook"] else ""
        name = "/".join(filter(None, (row["namespace"], row["name"])))
        console.print(Text.assemble(f"{row['addon']}: ", head, f" {row['kind']} {name}{hook}"), soft_wrap=True)
        for path in row["random"]:
            console.print(Text(f"    {path} gets a new random value"), soft_wrap=True)
        for field in row["fields"]:
            console.print(Text(f"    {field['path']}: {field['before'] or '-'} -> {field['after'] or '-'}"), soft_wrap=True)
    for loss in data["losses"]:
        needs = f" (needs {'--yes' if loss['needs'] == 'yes' else ALLOW_DATA_LOSS})" if loss["needs"] else ""
        console.print(Text(f"{loss['addon']}: {loss['text']}{needs}", style="bold red" if needs else ""), soft_wrap=True)
    _print_patches(data, options)
    changing = {row["addon"] for row in rows} | set(data["not_compared"])
    if options.verbose:
        for text in describe_test_status({name: word for name, word in data["tested"].items() if name in changing}):
            console.print(Text(text), soft_wrap=True)
    rest = f"; not compared: {', '.join(data['not_compared'])}" if data["not_compared"] else ""
    console.print((f"{pluralize(len(rows), 'object')} to change" if rows else "nothing to change") + rest)
