"""Shows severities in a terminal: colours, the overall result, and next steps."""

from __future__ import annotations

from collections.abc import Sequence
from typing import Any

from rich.console import Console
from rich.text import Text

from sloth.add_options_to_hints import add_program_path
from sloth.model.severity import Severity
from sloth.model.text_formatting import make_printable

COLOURS = {"healthy": "green", "warning": "yellow", "unknown": "yellow", "critical": "bold red"}


def list_unhealthy_findings(data: dict[str, Any]) -> list[dict[str, Any]]:
    """The findings that are not healthy, the worst first."""
    rows = [row for row in data["findings"] if row["severity"] != "healthy"]
    return sorted(rows, key=lambda row: -Severity[row["severity"].upper()])


def print_overall_severity(data: dict[str, Any], console: Console) -> None:
    """Print the verdict on the whole cluster."""
    word = data["severity"]
    console.print(Text.assemble(f"{data['cluster']}: ", (word, COLOURS[word])), soft_wrap=True)


def print_next_step(console: Console, effects: Sequence[str], hint: str) -> None:
    """Print what belongs beneath a finding: the effects, and the command to type next."""
    for effect in effects:
        console.print(Text(f"  effect: {make_printable(effect)}"), soft_wrap=True)
    if hint:
        console.print(Text(f"next: {add_program_path(hint)}", style="yellow"), soft_wrap=True)


def print_top_hints(bad: Sequence[dict[str, Any]], console: Console) -> None:
    """Print what to do next: the first three different hints."""
    for hint in list(dict.fromkeys(row["hint"] for row in bad if row["hint"]))[:3]:
        console.print(Text(f"next: {add_program_path(hint)}", style="yellow"), soft_wrap=True)
