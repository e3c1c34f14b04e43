"""Prints the results of `sloth tenants` as text, from the same data that `--output json` prints."""

from __future__ import annotations

from collections import Counter
from collections.abc import Sequence
from typing import Any

from rich.table import Table
from rich.text import Text

from sloth.model.common_command_options import Options
from sloth.terminal.console import print_table, stdout

_COLUMNS = {"CPU": "requests.cpu", "MEMORY": "requests.memory", "STORAGE": "requests.storage", "PODS": "pods"}
_DONE = {"create": "created", "change": "changed", "recreate": "recreated", "delete": "deleted"}
_MOST_NAMED = 8


def format_changes(changes: Sequence[dict[str, Any]]) -> str:
    """Format the planned changes, with one object or field per line."""
    found = []
    for each in changes:
        found.append(f"{each['action']} {each['kind']} {each['name']}")
        found += [f"    {field['path']}: {field['before'] or '-'} -> {field['after'] or '-'}" for field in each["fields"]]
    return "\n".join(found)


def format_change_counts(changes: Sequence[dict[str, Any]]) -> str:
    """Count the changes by action, as in `objects: 12 created, 1 changed`."""
    counts = [f"{count} {_DONE[action]}" for action, count in Counter(each["action"] for each in changes).items()]
    return f"objects: {', '.join(counts)}"


def print_tenant_table(data: dict[str, Any], options: Options) -> None:
    """Print the output of `sloth tenants list`."""
    if not data["tenants"]:
        stdout(options).print("no tenants")
        return
    table = Table(box=None, pad_edge=False, header_style="bold")
    for column in ("NAME", "STATE", *_COLUMNS):
        table.add_column(column, no_wrap=True)
    for row in data["tenants"]:
        table.add_row(row["name"], row["phase"], *(_format_quota_usage(row["quota"].get(key)) for key in _COLUMNS.values()))
    print_table(stdout(options), table)


def _format_quota_usage(quota: dict[str, str] | None) -> str:
    return f"{quota['used']} of {quota['hard']}" if quota else "-"


def print_tenant_details(data: dict[str, Any], options: Options) -> None:
    """Print the output of `sloth tenants show`."""
    console = stdout(options)
    rows = {key: _format_quota_usage(quota) for key, quota in data["quota"].items()}
    rows |= {key: ", ".join(data[key]) or "-" for key in ("viewers", "developers", "operators", "networkPolicies")}
    rows["domains"] = "any without another owner" if data["domains"] is None else ", ".join(data["domains"]) or "-"
    console.print(Text(f"{data['name']}: {data['phase']}"))
    for key, value in rows.items():
        console.print(Text(f"  {key}: {value}"), soft_wrap=True)


def format_deleted_objects(rows: Sequence[dict[str, Any]]) -> str:
    """Format the objects that are deleted with a tenant, with one kind per line."""
    found = []
    for row in rows:
        names = row["names"][:_MOST_NAMED] + ([f"{row['count'] - _MOST_NAMED} more"] if row["count"] > _MOST_NAMED else [])
        found.append(f"  {row['count']} {row['kind']}: {', '.join(names)}")
    return "\n".join(["In its namespace are:", *found]) if found else "Its namespace is empty."


def print_template_table(data: dict[str, Any], options: Options) -> None:
    """Print the output of `sloth tenants storage`."""
    table = Table(box=None, pad_edge=False, header_style="bold")
    for column in ("NAME", "SUMMARY"):
        table.add_column(column, no_wrap=True)
    for row in data["templates"]:
        table.add_row(row["name"], row["summary"])
    print_table(stdout(options), table, shrink="SUMMARY")
