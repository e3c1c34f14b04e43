"""Implements `sloth app list`, which shows each application with its health as reported by `sloth status`."""

from __future__ import annotations

from collections.abc import Sequence
from functools import partial
from typing import Any

from rich.table import Table
from rich.text import Text

from sloth.applications.application import Application, list_applications
from sloth.model.common_command_options import Options, Outcome
from sloth.model.saved_cluster_state import Record
from sloth.model.text_formatting import make_printable
from sloth.operations.addons.app_deploy_and_rollback import find_cluster
from sloth.operations.addons.load_cluster_spec_and_state import load_spec_and_record
from sloth.operations.health.actions import check_cluster
from sloth.terminal.console import print_table, stdout
from sloth.terminal.print_severity_and_hints import print_next_step, print_top_hints

_HEALTHY, _NOT_DEPLOYED, _UNKNOWN = "healthy", "not deployed", "unknown"
Row = dict[str, Any]


def list_apps(options: Options) -> Outcome:
    """List the applications with their versions, addresses and health. Raises SlothError."""
    loaded, record = find_cluster(options)
    verdicts: dict[str, Row] = {}
    if record and record.founded and list_applications(loaded.spec):
        status, _ = check_cluster(options, "status", quiet=True)
        verdicts = {verdict["name"]: verdict for verdict in status.get("applications", ())}
        loaded, record = load_spec_and_record(options)  # the check may have fetched a newer state
    rows = [_build_app_row(app, record, verdicts.get(app.name, {})) for app in list_applications(loaded.spec)]
    data = {"cluster": loaded.spec.name, "apps": rows}
    if not rows:
        return Outcome("Apps", data=data, text=f"{loaded.spec.name} has no application\nnext: sloth addons show app")
    return Outcome("Apps", data=data, show=partial(_print_app_table, rows))


def _build_app_row(app: Application, record: Record | None, verdict: Row) -> Row:
    # After an interrupted deploy or rollback, the state has another version than the pods.
    version = verdict.get("version") or (record.addons.get(app.name, "") if record else "")
    faults = verdict.get("faults", [])
    state = verdict.get("severity", _UNKNOWN) if version else _NOT_DEPLOYED
    steps = {_NOT_DEPLOYED: "sloth up", _UNKNOWN: "sloth status"}
    return {
        "name": app.name,
        "namespace": app.namespace,
        "version": version,
        "urls": verdict.get("urls") or app.urls,
        "state": state,
        "verdict": verdict.get("words", ""),
        "faults": faults,
        "problems": [text for fault in faults for text in (fault["summary"], *fault["effects"])],
        "hint": faults[0]["hint"] if faults else steps.get(state, ""),
    }


def _print_app_table(rows: Sequence[dict[str, Any]], options: Options) -> None:
    console, table = stdout(options), Table(box=None, pad_edge=False, header_style="bold")
    for column in ("NAME", "VERSION", "STATE", "VERDICT", "ADDRESS"):
        table.add_column(column, no_wrap=True)
    for row in rows:
        state = Text(row["state"], style="green" if row["state"] == _HEALTHY else "yellow")
        table.add_row(
            row["name"], Text(row["version"]), state, Text(make_printable(row["verdict"])), Text(" ".join(row["urls"][:1]))
        )
    print_table(console, table, shrink="ADDRESS")
    for row in rows:
        for fault in row["faults"]:
            console.print(Text(make_printable(f"{row['name']}: {fault['summary']}")), soft_wrap=True)
            print_next_step(console, fault["effects"], fault["hint"])
    print_top_hints([row for row in rows if not row["faults"]], console)
