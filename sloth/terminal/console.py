"""Rich consoles for the common options, and tables that are never truncated."""

from __future__ import annotations

import sys
from collections.abc import Iterable

from rich.cells import cell_len
from rich.console import Console, ConsoleOptions, RenderableType
from rich.measure import Measurement
from rich.segment import Segment
from rich.table import Table

from sloth.model.common_command_options import Options
from sloth.model.text_formatting import make_printable
from sloth.terminal.shared_progress_writer import DISPLAY


class _SafeConsole(Console):
    """A console that shows control characters from nodes, clusters and clouds as visible symbols. Rich's own codes pass."""

    def render(self, renderable: RenderableType, options: ConsoleOptions | None = None) -> Iterable[Segment]:
        for segment in super().render(renderable, options):
            plain = segment.control or segment.text.isprintable()
            yield segment if plain else Segment(make_printable(segment.text, lines=True), segment.style)


def stdout(options: Options) -> Console:
    """Console for results."""
    DISPLAY.settle()
    return _SafeConsole(file=sys.stdout, no_color=options.colorless or None, highlight=False)


def make_stderr_console(options: Options) -> Console:
    """Console for progress and errors."""
    return _SafeConsole(file=sys.stderr, no_color=options.colorless or None, highlight=False)


def natural_width(console: Console, table: Table) -> int:
    """Width that a table needs without wrapping."""
    return Measurement.get(console, console.options.update(max_width=10_000), table).maximum


def print_table(console: Console, table: Table, *, shrink: str = "") -> None:
    """Print a table at its natural width: a narrow terminal wraps lines, a pipe gets them whole.

    On a terminal the column with the header `shrink` is narrowed first, down to 16 characters.
    """
    width = natural_width(console, table)
    over = width - console.width if console.is_terminal else 0
    for column in table.columns:
        if over > 0 and shrink and column.header == shrink:
            longest = max(cell_len(str(cell)) for cell in column.cells)
            column.width = max(16, longest - over)
            width -= longest - column.width
    table.width = width
    console.print(table, crop=False, overflow="ignore", no_wrap=True)
