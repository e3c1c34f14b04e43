"""Implements kubectl's custom columns, such as `NAME:.metadata.name,IMAGES:.spec.containers[*].image`."""

from __future__ import annotations

import re
from collections.abc import Sequence
from typing import Any

from sloth.errors import UsageError
from sloth.kube.plain_table import align_columns
from sloth.kube.plain_table import format_cell as clean
from sloth.kube.wire import Object
from sloth.kube.workloads.evaluate_jsonpath import evaluate_path
from sloth.kube.workloads.jsonpath_template_renderer import Part, format_value, parse_relaxed_path


def parse_columns(text: str) -> list[tuple[str, tuple[Part, ...]]]:
    """Parse `TITLE:PATH,…` into titles and their paths. Raises UsageError."""
    found = []
    for each in _split_outside_brackets(text):
        title, colon, path = each.partition(":")
        if not colon or not path.strip():
            raise UsageError("kube/columns", f"`{each}` is not a column", hint="-o custom-columns=NAME:.metadata.name,KIND:.kind")
        found.append((title.strip(), parse_relaxed_path(path)))
    return found


def _split_outside_brackets(text: str) -> list[str]:
    """Split `text` at the commas that are not inside brackets."""
    return [each for each in re.split(r",(?![^\[\]]*\])", text) if each]


def parse_columns_file(text: str) -> list[tuple[str, tuple[Part, ...]]]:
    """Parse titles and paths from a file of two lines: the titles, and the paths below them. Raises UsageError."""
    lines = [line.split() for line in text.splitlines() if line.strip()]
    if len(lines) != 2 or len(lines[0]) != len(lines[1]):
        raise UsageError(
            "kube/columns",
            "a column file needs two lines: titles, and one path for each",
            hint="-o custom-columns=NAME:.metadata.name",
        )
    return [(title, parse_relaxed_path(path)) for title, path in zip(*lines, strict=True)]


def format_columns_table(chosen: Sequence[tuple[str, tuple[Part, ...]]], items: Sequence[Object], *, head: bool = True) -> str:
    """Format the objects as a table with the `chosen` columns. Raises UsageError."""
    rows = [list_titles(chosen)] if head else []
    rows += [format_row(chosen, item) for item in items]
    return align_columns(rows) if rows else ""


def list_titles(chosen: Sequence[tuple[str, tuple[Part, ...]]]) -> list[str]:
    """Return the cells of the header row."""
    return [title for title, _ in chosen]


def format_row(chosen: Sequence[tuple[str, tuple[Part, ...]]], item: Object) -> list[str]:
    """Return the cells of one object's row. Raises UsageError."""
    return [format_cell(path, item) for _, path in chosen]


def format_cell(path: Sequence[Part], item: Object) -> str:
    """Return the object's values at `path`, joined by commas, or `<none>` if there is no value."""
    values = [value for part in path if isinstance(part, tuple) for value in evaluate_path(part, [item])]
    return clean(",".join(_format_like_go(value) for value in values) if values else "<none>")


def _format_like_go(value: Any) -> str:
    """Format a value as Go prints it: `map[a:1 b:2]`, `[x y]`."""
    if isinstance(value, dict):
        return f"map[{' '.join(f'{key}:{_format_like_go(value[key])}' for key in sorted(value))}]"
    if isinstance(value, list):
        return f"[{' '.join(map(_format_like_go, value))}]"
    return "<nil>" if value is None else format_value(value)
