"""Tables of `sloth state list`. Their input is the data of `--output json`."""

from __future__ import annotations

from typing import Any

from rich.table import Table
from rich.text import Text

from sloth.model.common_command_options import Options
from sloth.terminal.console import print_table, stdout

_STATE_STYLES = {"damaged": "red", "unreadable": "red", "current": "green"}


def print_cluster_table(data: dict[str, Any], options: Options, location: str) -> None:
    """Print a table with one line per cluster. If there is no cluster, name the location that was searched."""
    if not data["clusters"]:
        stdout(options).print(f"no clusters in {location}", soft_wrap=True)
        return
    _print_rows(data["clusters"], ("name", "revision", "saved", "by", "verb", "size", "state", "locked"), options)


def print_revision_table(data: dict[str, Any], options: Options) -> None:
    """Print a table with one line per revision of a cluster's state."""
    if not data["versions"]:
        stdout(options).print(f"{data['cluster']}: no state")
        return
    _print_rows(data["versions"], ("revision", "saved", "by", "verb", "size", "state"), options)
    if data["locked"]:
        stdout(options).print(f"\nlocked by {data['locked']}", soft_wrap=True)


def _print_rows(rows: list[dict[str, Any]], columns: tuple[str, ...], options: Options) -> None:
    table = Table(box=None, pad_edge=False, header_style="bold")
    for column in columns:
        table.add_column(column.upper(), no_wrap=True, justify="right" if column in ("revision", "size") else "left")
    for row in rows:
        table.add_row(*(Text(str(row[column]), style=_STATE_STYLES.get(str(row[column]), "")) for column in columns))
    print_table(stdout(options), table)
