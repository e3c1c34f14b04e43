"""Combines output lines that many nodes have in common. JSON, the log and `--debug` keep all lines."""

from __future__ import annotations

import re
from collections import Counter
from collections.abc import Callable, Hashable, Iterable, Sequence
from typing import Any, TypeVar

from sloth.model.text_formatting import format_short_list, sort_node_names

MANY = 20  # up to so many lines that are alike are shown one by one
_NUMBER = re.compile(r"(?P<version>\bv\d+\.[\w.+]+)|\d+")
_WORD = re.compile(r"[\w-]+")
_LONG_LIST = re.compile(rf"(?<![\w.-])[\w.-]+(?:, [\w.-]+){{{MANY},}}")
_OWN_COLUMNS = ("name", "address", "mesh", "pods", "port")  # differ for each node

T = TypeVar("T")
Row = dict[str, Any]


def group_similar_items(items: Sequence[T], key: Callable[[T], Hashable]) -> list[list[T]]:
    """Group the items if more than MANY share a key, at the position of the first. Every other item forms its own group."""
    keys = [key(item) for item in items]
    counts = Counter(keys)
    groups: dict[Hashable, list[T]] = {}
    for position, (item, shared) in enumerate(zip(items, keys, strict=True)):
        groups.setdefault((shared,) if counts[shared] > MANY else position, []).append(item)
    return list(groups.values())


def strip_names_and_numbers(text: str, names: Iterable[str]) -> str:
    """Return the text without these names and without numbers, such as addresses and seconds. Versions stay."""
    own = set(names)
    return _NUMBER.sub(r"\g<version>", _WORD.sub(lambda word: "" if word[0] in own else word[0], text))


def merge_similar_nodes(rows: Sequence[Row]) -> list[Row]:
    """Combine rows of nodes that differ only in their names and addresses."""
    groups = group_similar_items(
        rows, lambda row: tuple(str(value) for column, value in row.items() if column not in _OWN_COLUMNS)
    )
    return [_combine_nodes(group) for group in groups]


def _combine_nodes(group: Sequence[Row]) -> Row:
    if len(group) == 1:
        return group[0]
    shared = {column: "" if column in _OWN_COLUMNS else value for column, value in group[0].items()}
    return {**shared, "name": format_short_list([row["name"] for row in group], "nodes")}


def merge_similar_findings(rows: Sequence[Row]) -> list[Row]:
    """Combine findings of one area and severity that differ only in their subjects and in numbers."""
    groups = group_similar_items(
        rows, lambda row: (row["area"], row["severity"], strip_names_and_numbers(row["summary"], row["subject"].split()))
    )
    combined = map(_combine_findings, groups)
    return [{**row, "summary": shorten_lists(row["summary"])} for row in combined]


def shorten_lists(text: str) -> str:
    """Shorten each list of more than MANY names in a text."""
    return _LONG_LIST.sub(lambda found: format_short_list(sort_node_names(found[0].split(", ")), "in all"), text)


def _combine_findings(group: Sequence[Row]) -> Row:
    first = group[0]
    if len(group) == 1:
        return first
    summary = first["summary"]
    if any(row["summary"] != summary for row in group):
        summary += f" (the first of {len(group)})"
    return {**first, "subject": format_short_list([row["subject"] for row in group], "in all"), "summary": summary}
