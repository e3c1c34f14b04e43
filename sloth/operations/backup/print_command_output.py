"""Prints the results of `sloth backup` as tables, from the same data that `--output json` prints."""

from __future__ import annotations

from typing import Any

from rich.table import Table
from rich.text import Text

from sloth.add_options_to_hints import add_cluster_option, add_selection_options, complete_next_lines
from sloth.model.common_command_options import Options
from sloth.model.text_formatting import format_size, make_printable
from sloth.terminal.console import print_table, stdout
from sloth.terminal.format_time import age, format_time
from sloth.terminal.word_wrap import print_sentences

_NO_KEY = "no key for it is here, so its files were not checked"
_RIGHT = ("age", "size", "volumes")
_BAD = ("failed", "partial", "damaged", "missing")


def print_backup_list(data: dict[str, Any], options: Options, *, is_created: bool = True) -> None:
    """Print one line per backup, followed by the backups' problems."""
    if not data["backups"]:
        other = f"; the last one was stored at {data['elsewhere']}" if "elsewhere" in data else ""
        state, command = ("", "sloth backup create") if is_created else ("not created yet; ", "sloth up")
        summary = f"{data['cluster']}: {state}no backups at {data['place']}{other}"
        _print_lines([summary, complete_next_lines(f"next: {command}", options)], options)
        return
    rows = [
        {
            **row,
            "age": age(row["age"]),
            "size": format_size(row["size"]),
            "volumes": _format_volume_count(row),
            "verified": "yes" if row["verified"] else "no",
        }
        for row in data["backups"]
    ]
    _print_rows(("name", "age", "size", "volumes", "verified", "state"), rows, options)
    holders: dict[str, list[str]] = {}
    unread: dict[str, dict[str, str]] = {}  # the newest file for each cause
    for row in rows:
        texts = [*row["reasons"], *row["notes"]]
        for each in row["unread"]:
            newest = unread.setdefault(each["cause"], each)
            texts = [text.replace(each["file"], newest["file"]) if each["cause"] in text else text for text in texts]
        for text in [_NO_KEY] if row["state"] == "unknown" and not row["unread"] else dict.fromkeys(texts):
            holders.setdefault(text, []).append(row["name"])
    remarks = [f"{names[0]}{f' and {len(names) - 1} older' if names[1:] else ''}: {text}" for text, names in holders.items()]
    if _NO_KEY in holders:
        remarks.append("`sloth backup restore` takes the key from the key file beside the backups, if there is one")
        remarks.append(f"with an export of the state: sloth state import {'--backup-keys ' if data['has_record'] else ''}FILE")
    remarks += dict.fromkeys(f"next: {each['hint']}" for each in unread.values())
    if remarks:
        _print_lines(["", *remarks], options)


def print_backup_details(data: dict[str, Any], options: Options) -> None:
    """Print one backup, with a line for each of its volumes."""
    snapshot = f"{format_size(data['snapshot_size'])}, revision {data['revision']}, {data['keys']} keys, from {data['node']}"
    is_terminal = stdout(options).is_terminal  # scripts read the words of the JSON
    facts = {
        "name": data["name"],
        "state": "complete" if is_terminal and data["state"] == "whole" else data["state"],
        "taken": f"{data['taken']} ({age(data['age'])} ago)",
        "location" if is_terminal else "place": data["place"],
        "size": format_size(data["size"]),
        "kubernetes": data["kubernetes"] or "unknown",
        "etcd": data["state"] if data["problem"] else snapshot,
        "volumes": _format_volume_count(data),
        "verified": data["verified"] or "no",
    }
    _print_lines([f"{key + ':':<12}{value}" for key, value in facts.items()], options)
    rows = [{**copy, "claim": copy["id"], "size": format_size(copy["size"])} for copy in data["copies"]]
    rows += [{"claim": name, "node": "-", "size": "-", "method": "-", "state": "missing"} for name in data["missing_volumes"]]
    if rows:
        stdout(options).print()
        _print_rows(("claim", "node", "size", "method", "state"), rows, options)
    differences = [copy for copy in data["copies"] if copy["base"]]
    remarks = [f"{copy['id']} is a differential backup based on {copy['base']['file']}" for copy in differences]
    remarks += [*data["reasons"], *data["notes"]]
    if data["unread"]:
        remarks += dict.fromkeys(f"next: {each['hint']}" for each in data["unread"])
    elif data["state"] == "unknown":
        remarks.append("with an export of the state: sloth state import --backup-keys FILE")
    elif data["reasons"]:
        remarks.append(f"next: {add_selection_options(add_cluster_option('sloth backup create', data['cluster']), options)}")
    if remarks:
        _print_lines(["", *remarks], options)


def _format_volume_count(row: dict[str, Any]) -> str:
    if row["state"] == "unknown":
        return "-"
    good = len(row["volumes"])
    bad = len(row["missing_volumes"]) + len(row["damaged_volumes"])
    return f"{good}/{good + bad}" if bad else str(good)


def _print_lines(lines: list[str], options: Options) -> None:
    print_sentences(stdout(options), "\n".join(map(make_printable, lines)))


def print_timers(data: dict[str, Any], options: Options) -> None:
    """Print the backup timer of each control-plane node."""
    if not data["schedule"]:
        stdout(options).print(f"{data['cluster']}: no backup schedule")
        return
    rows = [
        {**row, "timer": "active" if row["active"] else "off", "last": format_time(row["last"]), "next": format_time(row["next"])}
        for row in data["nodes"]
    ]
    _print_rows(("node", "timer", "last", "next", "result", "sent"), rows, options)


def _print_rows(columns: tuple[str, ...], rows: list[dict[str, Any]], options: Options) -> None:
    table = Table(box=None, pad_edge=False, header_style="bold")
    for column in columns:
        table.add_column(column.upper(), no_wrap=True, justify="right" if column in _RIGHT else "left")
    for row in rows:
        table.add_row(*(Text(str(row[column]), style="red" if str(row[column]) in _BAD else "") for column in columns))
    print_table(stdout(options), table)
