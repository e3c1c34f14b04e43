"""Prints the output of the health commands from the data of `--output json`, plus the keys `causes` and `rounds`."""

from __future__ import annotations

from itertools import zip_longest
from typing import Any

from rich.console import Console
from rich.table import Table
from rich.text import Text

from sloth.add_options_to_hints import add_program_path, add_selection_options
from sloth.model.common_command_options import Options
from sloth.model.text_formatting import format_size
from sloth.terminal.console import print_table, stdout
from sloth.terminal.format_time import FUTURE_TIME_WARNING, age, format_time
from sloth.terminal.merge_similar_node_lines import merge_similar_findings, merge_similar_nodes
from sloth.terminal.node_doctor_provider_tables import print_nodes_table
from sloth.terminal.print_severity_and_hints import COLOURS, list_unhealthy_findings, print_next_step, print_top_hints
from sloth.terminal.word_wrap import print_sentences


def print_findings(data: dict[str, Any], options: Options) -> None:
    """Print the output of `sloth health`: one line per check, then the suggested commands."""
    show_findings(data, stdout(options), full=options.verbose)


def print_checks(data: dict[str, Any], options: Options) -> None:
    """Print the table of `health` without the next commands."""
    show_checks(data, stdout(options), full=options.verbose)


def show_checks(data: dict[str, Any], console: Console, *, full: bool = False) -> None:
    """Print the table of `sloth health`. Similar findings are combined unless `full` is set."""
    table = Table(box=None, pad_edge=False, header_style="bold")
    for column in ("area", "what", "severity", "found"):
        table.add_column(column.upper(), no_wrap=True)
    updates = data.get("updates", [])
    rows = [*data["findings"], *updates]
    for row in rows if full else merge_similar_findings(rows):
        severity = Text(row["severity"], style=COLOURS[row["severity"]])
        table.add_row(row["area"], Text(row["subject"]), severity, Text(row["summary"]))
    print_table(console, table, shrink="FOUND")


def show_findings(data: dict[str, Any], console: Console, *, full: bool = False) -> None:
    """Print the table of `health`, its verdict and the next commands."""
    show_checks(data, console, full=full)
    _show_verdict(data, console, full=full)
    if waiting := [row for row in data.get("updates", ()) if row["severity"] != "healthy"]:
        print_sentences(console, f"for the updates, see: {add_program_path(waiting[0]['hint'])}")
    _show_risks(data.get("risks", []), console)
    print_top_hints(_sort_operations_first(_list_causes(data)), console)


def print_status(data: dict[str, Any], options: Options) -> None:
    """Print the screen of `status`."""
    print_nodes_table(data if options.verbose else {**data, "nodes": merge_similar_nodes(data["nodes"])}, options)
    print_managed_service(data, options)
    for pool in data.get("autoscaling", ()):
        print_sentences(stdout(options), f"pool {pool['pool']}: {pool['summary']}")
    if options.verbose:
        print_backup_details(data, options)
        print_maintenance(data, options)
        print_addons(data, options)
    elif data["backup"]:
        print_sentences(stdout(options), _summarize_backups(data))
    for database in data.get("databases", ()):
        print_sentences(stdout(options), f"database {database['claim']}: {database['summary']}")
    for line in data.get("dependencies", {}).values():
        print_sentences(stdout(options), line)
    print_ingress(data, options)
    show_problems(data, stdout(options), full=options.verbose)


def show_problems(data: dict[str, Any], console: Console, *, full: bool = False) -> None:
    """Print the verdict and each cause with its suggested command, which adjacent causes may share.

    `full` also prints the effects of node failures.
    """
    causes = _list_causes(data)
    _show_verdict(data, console, full=full, rounds="" if full else data.get("rounds", ""))
    rows = _sort_operations_first(
        [row for row in list_unhealthy_findings(data) if "follows" not in row] if full else merge_similar_findings(causes)
    )
    for row, following in zip_longest(rows, rows[1:]):
        mark = (f"{row['severity']}: ", COLOURS[row["severity"]])
        what = f"{row['area']} {row['subject']}".rstrip()
        print_sentences(console, Text.assemble(mark, f"{what}: {row['summary']}") if row["area"] else row["summary"])
        effects = [fact["text"] for fact in row.get("evidence", ()) if fact["source"] == "effect"]
        print_next_step(console, effects, "" if following and following["hint"] == row["hint"] else row["hint"])
    # The number of control-plane nodes was chosen, and the table of nodes shows it.
    _show_risks([row for row in data.get("risks", []) if row["area"] != "quorum"], console)


def _list_causes(data: dict[str, Any]) -> list[dict[str, Any]]:
    return data.get("causes") or list_unhealthy_findings(data)


def _show_verdict(data: dict[str, Any], console: Console, *, full: bool, rounds: str = "") -> None:
    line = Text.assemble(f"{data['cluster']}: ", (data["severity"], COLOURS[data["severity"]]))
    if rounds:
        line.append(f"; {rounds}")
    print_sentences(console, line)
    if full:
        _show_unchecked(data, console)


def _show_risks(rows: list[dict[str, Any]], console: Console) -> None:
    for row in merge_similar_findings([row for row in rows if row["severity"] != "healthy"]):
        what = f"{row['area']} {row['subject']}: " if row["subject"] else ""
        print_sentences(
            console, Text.assemble(("risk: ", "yellow"), f"{what}{row['summary']}; see: {add_program_path(row['hint'])}")
        )


def _sort_operations_first(rows: list[dict[str, Any]]) -> list[dict[str, Any]]:
    """Put unfinished operations first, because the other findings often follow from these."""
    return sorted(rows, key=lambda row: row["area"] != "operations")


def _show_unchecked(data: dict[str, Any], console: Console) -> None:
    if objects := data.get("objects"):
        text = f"not checked: your workloads, Jobs and custom objects; see: {add_program_path(objects['hint'])}"
        print_sentences(console, text)
    if parts := data.get("unchecked"):
        text = f"not checked: the API's {' and '.join(parts)}; for changes at a cloud: sloth status --drift"
        print_sentences(console, text)


def print_drift(data: dict[str, Any], options: Options) -> None:
    """Print the differences that `sloth status --drift` found, by layer."""
    only_manifests = all(row["layer"] == "manifests" for row in data["drift"])
    show_drift(
        data, stdout(options), add_selection_options("sloth reconcile --dry-run" if only_manifests else "sloth plan", options)
    )


def show_drift(data: dict[str, Any], console: Console, then: str = "sloth plan") -> None:
    """Print the table of drift to `console`, and suggest the command `then`."""
    rows = data["drift"]
    if not rows:
        console.print(f"{data['cluster']}: no drift")
        return
    table = Table(box=None, pad_edge=False, header_style="bold")
    for column in ("layer", "node", "differs", "detail"):
        table.add_column(column.upper(), no_wrap=True)
    for row in rows:
        style = "yellow" if row["unread"] else ""
        table.add_row(*(Text(row[key], style=style) for key in ("layer", "node", "what", "detail")))
    print_table(console, table, shrink="DETAIL")
    console.print(Text(f"next: {add_program_path(then)}", style="yellow"))


def print_managed_service(data: dict[str, Any], options: Options) -> None:
    """Print the `sloth status` lines of a managed cluster: its state at the cloud, its fee and its support."""
    if managed := data.get("managed"):
        lines = [
            f"{managed['service']}: {managed['state']}, Kubernetes {data['kubernetes']}",
            *(managed["notes"] if options.verbose else ()),
        ]
        print_sentences(stdout(options), "\n".join(lines))


def print_maintenance(data: dict[str, Any], options: Options) -> None:
    """Print the `sloth status` line with the last maintenance run and the next window."""
    if rounds := data.get("maintenance"):
        print_sentences(stdout(options), f"maintenance: {rounds['summary']}")


def print_addons(data: dict[str, Any], options: Options) -> None:
    """Print the `sloth status` line that lists the addons and their versions."""
    if data["addons"]:
        text = ", ".join(f"{name} {version}" for name, version in data["addons"].items())
        print_sentences(stdout(options), f"addons: {text}")


def print_ingress(data: dict[str, Any], options: Options) -> None:
    """Print the `sloth status` line with the addresses at which this machine reaches the cluster's ingress."""
    addresses = data.get("ingress")
    if addresses:
        there = ", ".join(f"{scheme}://{place}" for scheme, place in addresses.items() if place)
        text = there or f"this machine has no ports for it yet: {add_selection_options('sloth up', options)}"
        print_sentences(stdout(options), f"ingress: {text}")


def _summarize_backups(data: dict[str, Any]) -> str:
    """Return the status line about backups. The findings, if there are any, explain why the backups are at risk."""
    known = data["backup"]
    answer = f"restore without this machine: {'ready' if known['protected'] else 'at risk'}"
    if not known["protected"] and known["state"] == "whole" and not _list_backup_problems(data):
        answer = "only on this machine"
    return f"backup: {', '.join(_describe_newest_backup(known)) or 'none'}; {answer}"


def _describe_newest_backup(known: dict[str, Any]) -> list[str]:
    if not known["name"]:
        return []
    words = [FUTURE_TIME_WARNING if known["age"] is None else f"last {age(known['age'])} ago"]
    if known.get("state") == "unknown":
        words.append(f"state unknown: {known['reasons'][0] if known['reasons'] else 'it was not found'}")
    elif state := known.get("state"):
        words.append("complete" if state == "whole" else state)
    return words


def _list_backup_problems(data: dict[str, Any]) -> list[dict[str, Any]]:
    rows = [*data.get("risks", ()), *data.get("findings", ())]
    rows = [row for row in rows if row.get("endangers_restore", True)]
    return merge_similar_findings([row for row in rows if row["area"] == "backup" and row["severity"] != "healthy"])


def print_backup_details(data: dict[str, Any], options: Options) -> None:
    """Print for `status -v` the last backup, verification, restore and drill, and whether a restore elsewhere is safe."""
    known = data.get("backup")
    if not known:
        return
    words = _describe_newest_backup(known)
    if known["verified"]:
        words.append(f"verified {format_time(known['verified']['at'])}")
    if known["restored"]:
        restored = known["restored"]
        words.append(f"last restore {format_time(restored['at'])}: RTO {restored['rto']:g} s, RPO {age(restored['rpo'])}")
    if known.get("stored"):
        free = "free space unknown" if known["free"] is None else f"{format_size(known['free'])} free"
        words.append(f"{format_size(known['stored'])} stored, {free}")
    lines = [f"backup: {'; '.join(words)}", f"last drill: {_describe_drill(known.get('drill'))}"]
    answer = "ready" if known.get("protected") else "; ".join(["at risk", *_explain_backup_risk(data)])
    print_sentences(stdout(options), "\n".join([*lines, f"restore without this machine: {answer}"]))


def _explain_backup_risk(data: dict[str, Any]) -> list[str]:
    """Return at least one reason why `backup.protected` is false."""
    if rows := _list_backup_problems(data):
        return [f"{row['subject']}: {row['summary']}" if row["subject"] else row["summary"] for row in rows]
    if data["backup"].get("state") != "whole":
        return ["no backup is known to be complete"]
    return ["the backups are only on this machine"]  # which is no finding if the cluster runs here too


def _describe_drill(drill: dict[str, Any] | None) -> str:
    if not drill:
        return "none"
    outcome = f"partial, {drill['not_drilled']} not drilled" if drill["outcome"] == "partial" else drill["outcome"]
    counts = f"{drill['volumes_restored']}/{drill['volumes']} volumes, {drill['workloads_ready']}/{drill['workloads']} workloads"
    return f"{format_time(drill['at'])}, {outcome}: {drill['name']}, {counts}, {drill['seconds']:g} s"
