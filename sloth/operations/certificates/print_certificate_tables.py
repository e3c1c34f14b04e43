"""Tables of `sloth certs`."""

from __future__ import annotations

from typing import Any

from rich.console import Console
from rich.table import Table
from rich.text import Text

from sloth.model.common_command_options import Options
from sloth.terminal.console import print_table, stdout
from sloth.terminal.print_severity_and_hints import COLOURS, list_unhealthy_findings, print_overall_severity, print_top_hints


def print_certificates(data: dict[str, Any], options: Options) -> None:
    """Output of `certs check`."""
    print_certificate_table(data, stdout(options))


def print_certificate_table(data: dict[str, Any], console: Console) -> None:
    """Print the output of `certs check` to `console`."""
    table = Table(box=None, pad_edge=False, header_style="bold")
    for column in ("node", "certificate", "days", "expires", "kind"):
        table.add_column(column.upper(), no_wrap=True, justify="right" if column == "days" else "left")
    for row in data["certificates"]:
        style = COLOURS[row["severity"]] if row["severity"] != "healthy" else ""
        table.add_row(
            row["node"], row["name"], Text(row["left"], style=style), row["expires"], "authority" if row["authority"] else "leaf"
        )
    print_table(console, table)
    if expiry := data.get("kubeconfig_expires"):
        console.print(f"the administrator's kubeconfig expires on {expiry}; `sloth kubeconfig` then gives a new one")
    print_overall_severity(data, console)
    print_top_hints(list_unhealthy_findings(data), console)
