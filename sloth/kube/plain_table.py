"""Tables as plain text, whatever the terminal."""

from __future__ import annotations

from collections.abc import Collection, Sequence

MIN_COLUMN_WIDTH = 3
"""Letters of a column, as at kubectl (cli-runtime: printers/tabwriter.go)."""


def format_cell(value: object) -> str:
    """Format a value as one line without control characters, because anyone who may create objects controls their names."""
    text = "<none>" if value is None else str(value)
    if text.isprintable():
        return text
    from sloth.model.text_formatting import make_printable

    return make_printable(text.replace("\n", " ").replace("\t", " "))


def align_columns(rows: Sequence[Sequence[object]], *, gap: int = 3, right: Collection[int] = ()) -> str:
    """Align the cells in columns that are `gap` spaces apart. The columns with an index in `right` are right-aligned."""
    texts = [[format_cell(value) for value in row] for row in rows]
    widths = [max(MIN_COLUMN_WIDTH, *map(len, column)) for column in zip(*texts, strict=True)]
    pads = [str.rjust if at in right else str.ljust for at in range(len(widths))]
    padded = ([pad(text, width) for pad, text, width in zip(pads, row, widths, strict=True)] for row in texts)
    return "\n".join((" " * gap).join(row).rstrip() for row in padded)
