"""Implements kubectl's custom columns, such as `NAME:.metadata.name,IMAGES:.spec.containers[*].image`."""

from __future__ import annotations

import re
from collections.abc import Sequence
from typing import Any

from sloth.errors import UsageError
from sloth.kube.plain_table import aligned
from sloth.kube.plain_table import cell as clean
from sloth.kube.wire import Object
from sloth.kube.workloads.jsonpath import Part, relaxed, shown
from sloth.kube.workloads.jsonpath_walk import walk


def columns(text: str) -> list[tuple[str, tuple[Part, ...]]]:
    """Parse `TITLE:PATH,…` into titles and their paths. Raises UsageError."""
    found = []
    for each in _split(text):
        title, colon, path = each.partition(":")
        if not colon or not path.strip():
            raise UsageError("kube/columns", f"`{each}` is not a column", hint="-o custom-columns=NAME:.metadata.name,KIND:.kind")
        found.append((title.strip(), relaxed(path)))
    return found


def _split(text: str) -> list[str]:
    """Split `text` at the commas that are not inside brackets."""
    return [each for each in re.split(r",(?![^\[\]]*\])", text) if each]


def of_file(text: str) -> list[tuple[str, tuple[Part, ...]]]:
    """Parse titles and paths from a file of two lines: the titles, and the paths below them. Raises UsageError."""
    lines = [line.split() for line in text.splitlines() if line.strip()]
    if len(lines) != 2 or len(lines[0]) != len(lines[1]):
        raise UsageError(
            "kube/columns",
            "a column file needs two lines: titles, and one path for each",
            hint="-o custom-columns=NAME:.metadata.name",
        )
    return [(title, relaxed(path)) for title, path in zip(*lines, strict=True)]


def table(chosen: Sequence[tuple[str, tuple[Part, ...]]], items: Sequence[Object], *, head: bool = True) -> str:
    """Format the objects as a table with the `chosen` columns. Raises UsageError."""
    rows = [titles(chosen)] if head else []
    rows += [row(chosen, item) for item in items]
    return aligned(rows) if rows else ""


def titles(chosen: Sequence[tuple[str, tuple[Part, ...]]]) -> list[str]:
    """Return the cells of the header row."""
    return [title for title, _ in chosen]


def row(chosen: Sequence[tuple[str, tuple[Part, ...]]], item: Object) -> list[str]:
    """Return the cells of one object's row. Raises UsageError."""
    return [cell(path, item) for _, path in chosen]


def cell(path: Sequence[Part], item: Object) -> str:
    """Return the object's values at `path`, joined by commas, or `<none>` if there is no value."""
    values = [value for part in path if isinstance(part, tuple) for value in walk(part, [item])]
    return clean(",".join(_go(value) for value in values) if values else "<none>")


def _go(value: Any) -> str:
    """Format a value as Go prints it: `map[a:1 b:2]`, `[x y]`."""
    if isinstance(value, dict):
        return f"map[{' '.join(f'{key}:{_go(value[key])}' for key in sorted(value))}]"
    if isinstance(value, list):
        return f"[{' '.join(map(_go, value))}]"
    return "<nil>" if value is None else shown(value)
