"""Finds the line and column of a field in parsed YAML, from a field path as the API server writes it.

The server names fields in three ways: `spec.containers[0].image` (validation), `.spec.containers[name="app"].image`
(server-side apply) and `data[some.key]` (maps); all of them are read here.
"""

from __future__ import annotations

import json
import re
from collections.abc import Sequence
from dataclasses import dataclass
from typing import Any, TypeAlias

Step: TypeAlias = "str | int | ItemSelector"
_NAME = re.compile(r"\.?([^.\[\]]+)")
_PAIR = re.compile(r"""([A-Za-z0-9_-]+)=("(?:[^"\\]|\\.)*"|'[^']*'|[^,\]]+)""")


@dataclass(frozen=True, slots=True)
class ItemSelector:
    """Selects the item of a list that has the given field values (`[name="app"]`)."""

    pairs: tuple[tuple[str, str], ...]


def parse_field_path(path: str) -> tuple[Step, ...]:
    """Split a field path into steps. Parsing stops at an unreadable part, so that the position found is at least near."""
    found: list[Step] = []
    at = 0
    while at < len(path):
        if path[at] == "[":
            end = path.find("]", at)
            if end < 0:
                break
            found.append(_parse_bracket_step(path[at + 1 : end]))
            at = end + 1
            continue
        name = _NAME.match(path, at)
        if not name:
            break
        found.append(name[1])
        at = name.end()
    return tuple(found)


def _parse_bracket_step(text: str) -> Step:
    """Parse the text between brackets as an index, an item selector or a key."""
    if text.isdigit():
        return int(text)
    pairs = tuple((key, _unquote(value)) for key, value in _PAIR.findall(text))
    return ItemSelector(pairs) if pairs else _unquote(text.removeprefix("="))


def _unquote(text: str) -> str:
    try:
        return str(json.loads(text)) if text[:1] == '"' else text.strip("'")
    except ValueError:
        return text


def locate_field(node: Any, path: Sequence[Step]) -> tuple[int, int]:
    """Return the 1-based line and column of the deepest key or list item of `path` that exists in the YAML node."""
    mark = node.start_mark
    for step in path:
        inner = _find_child_node(node, step)
        if inner is None:
            break
        mark, node = inner
    return mark.line + 1, mark.column + 1


def _find_child_node(node: Any, step: Step) -> tuple[Any, Any] | None:
    """Return the position and the YAML node of the child that `step` selects, or None."""
    if node.id == "mapping" and not isinstance(step, ItemSelector):
        return next(((key.start_mark, value) for key, value in node.value if key.value == str(step)), None)
    if node.id != "sequence":
        return None
    if isinstance(step, int):
        return (node.value[step].start_mark, node.value[step]) if step < len(node.value) else None
    for item in node.value:
        fields = {key.value: value.value for key, value in item.value} if item.id == "mapping" else {}
        wanted = step.pairs if isinstance(step, ItemSelector) else ()
        if wanted and all(fields.get(key) == value for key, value in wanted):
            return item.start_mark, item
        if not wanted and item.value == step:
            return item.start_mark, item
    return None


def find_duplicate_key(node: Any) -> tuple[str, int, int] | None:
    """Return a duplicate mapping key with its line and column. Parsers silently keep the last, so the server never sees both."""
    todo = [node]
    while todo:
        each = todo.pop()
        if each.id == "mapping":
            if again := _find_duplicate_in_mapping(each):
                return again
            todo += [value for _, value in each.value if value.id != "scalar"]
        elif each.id == "sequence":
            todo += [item for item in each.value if item.id != "scalar"]
    return None


def _find_duplicate_in_mapping(node: Any) -> tuple[str, int, int] | None:
    """Return the first repeated key of one mapping, with its line and column, or None."""
    keys = [key.value for key, _ in node.value if key.id == "scalar"]
    if len(set(keys)) == len(keys):
        return None
    seen = set()
    for key, _ in node.value:
        if key.id == "scalar" and key.value in seen and key.value != "<<":
            return str(key.value), key.start_mark.line + 1, key.start_mark.column + 1
        if key.id == "scalar":
            seen.add(key.value)
    return None
