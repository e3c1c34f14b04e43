"""Tables as plain text, whatever the terminal."""

from __future__ import annotations

from collections.abc import Sequence

NARROWEST = 3
"""Letters of a column, as at kubectl (cli-runtime: printers/tabwriter.go)."""


def cell(value: object) -> str:
    """One line, without what a terminal would act on: names come from whoever may create objects."""
    text = "<none>" if value is None else str(value)
    if text.isprintable():
        return text
    from sloth.model.words import printable

    return printable(text.replace("\n", " ").replace("\t", " "))


def aligned(rows: Sequence[Sequence[str]]) -> str:
    """Columns of equal width, three spaces apart, nothing after the last one. Cells are what `cell` makes of them."""
    rows = [[cell(value) for value in row] for row in rows]
    widths = [max(NARROWEST, *(len(cell) for cell in column)) for column in zip(*rows, strict=True)]
    return "\n".join("   ".join(cell.ljust(width) for cell, width in zip(row, widths, strict=True)).rstrip() for row in rows)
