"""The table of large clusters."""

from __future__ import annotations

from collections.abc import Mapping
from typing import Any

SIZES = (100, 1000)
_COLUMNS = {
    "wall": ("time", "{:.1f} s"),
    "cpu": ("CPU", "{:.1f} s"),
    "peak_mb": ("memory", "{:.0f} MB"),
    "round_trips": ("round trips", "{:,}"),
    "ssh_mb": ("over SSH", "{:.1f} MB"),
    "requests": ("API requests", "{:,}"),
}


def tabulate_scale(result: Mapping[str, Any]) -> tuple[list[str], list[tuple[str, list[str]]]]:
    """Return the header and the rows, with the columns that were measured."""
    small = result[str(SIZES[0])]
    columns = {key: column for key, column in _COLUMNS.items() if key in small["plan"]}
    rows = []
    for command in small:
        for size in SIZES:
            cells = [form.format(result[str(size)][command][key]) for key, (_, form) in columns.items()]
            rows.append(("scale", [f"`{command}`", f"{size:,}", *cells]))
    return ["command", "nodes", *(title for title, _ in columns.values())], rows
