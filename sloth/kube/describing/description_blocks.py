"""Builds a description from blocks of facts, tables and trees, and renders it as text that is safe for terminals."""

from __future__ import annotations

import re
from collections.abc import Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass
from typing import Any

from sloth.kube.plain_table import align_columns, format_cell

_MAX_VALUE_LENGTH = 400  # characters of one value in a terminal
_WORD_START = re.compile(r"(?<=[a-z])(?=[A-Z])")


@dataclass(frozen=True)
class Link:
    """A reference to another object: the plural name of its kind, and its name."""

    resource: str
    name: str


@dataclass(frozen=True)
class Fact:
    """A name and its values. If `resource` is set, the values are names of objects of that kind."""

    name: str
    values: Sequence[str]
    resource: str = ""


@dataclass(frozen=True)
class Block:
    """A section of a description, with either `facts`, the `rows` of a table and its header, the `lines` of a tree, or `blocks`.

    If the section shows a single field of the object, `field` names that field.
    """

    title: str = ""
    field: str = ""
    facts: Sequence[Fact] = ()
    rows: Sequence[Sequence[str]] = ()
    lines: Sequence[str] = ()
    blocks: Sequence[Block] = ()


class Text:
    """Collects the blocks of a description. Empty blocks are left out."""

    def __init__(self) -> None:
        self.blocks: list[Block] = []

    def fields(self, pairs: Iterable[tuple[str, object]]) -> None:
        """Add names and values, except for empty values."""
        facts = [
            Fact(name, [value.name], value.resource) if isinstance(value, Link) else Fact(name, _format_values(value))
            for name, value in pairs
            if value not in (None, "", [], {}, ())
        ]
        if self.blocks and self.blocks[-1].facts:  # so that they are aligned together
            facts = [*self.blocks.pop().facts, *facts]
        if facts:
            self.blocks.append(Block(facts=facts))

    def table(self, title: str, rows: Sequence[Sequence[object]], field: str = "") -> None:
        """Add a table whose first row is its head."""
        if len(rows) > 1:
            self.blocks.append(Block(title, field, rows=[[", ".join(_format_values(each)) for each in row] for row in rows]))

    def part(self, title: str, inner: Text) -> None:
        """Add other blocks below a title."""
        if inner.blocks:
            self.blocks.append(Block(title, blocks=inner.blocks))

    def tree(self, title: str, value: Any, field: str = "") -> None:
        """Add any value as a YAML-like tree."""
        if value not in (None, [], {}):
            self.blocks.append(Block(title, field, lines=list(_format_tree_lines(value))))

    def rest(self, title: str, fields: Mapping[str, Any], *shown: str) -> None:
        """Add the fields that are not shown yet, so that no field is missing, even a field that a later Kubernetes adds."""
        self.tree(title, {key: value for key, value in omit_keys(fields, *shown).items() if value not in (None, "", [], {})})

    @property
    def text(self) -> str:
        return "\n".join(line for block in self.blocks for line in _format_block(block))


def omit_keys(fields: Mapping[str, Any], *names: str) -> dict[str, Any]:
    """Return a copy without these keys."""
    return {key: value for key, value in fields.items() if key not in names}


def flatten(value: Any, path: str = "") -> list[str]:
    """List the leaves of a value as `path=value`."""
    if isinstance(value, Mapping) and value:
        return [leaf for key, inner in value.items() for leaf in flatten(inner, f"{path}.{key}" if path else key)]
    if isinstance(value, list) and any(isinstance(each, Mapping) for each in value):
        return [f"{path}=[{'; '.join(' '.join(flatten(each)) for each in value)}]"]
    text = ",".join(map(_format_scalar, value)) if isinstance(value, list) else _format_scalar(value)
    return [f"{path}={text}"] if path else []


def humanize_field_name(key: str) -> str:
    """Convert a camelCase key to a label: `reclaimPolicy` becomes `Reclaim policy`."""
    first, *others = _WORD_START.split(key)
    return " ".join([first[:1].upper() + first[1:], *(word.lower() if word.istitle() else word for word in others)])


def _format_scalar(value: object) -> str:
    if isinstance(value, bool):
        return "yes" if value else "no"
    return "" if value is None else str(value)


def _format_values(value: object) -> list[str]:
    if isinstance(value, Mapping):
        return flatten(value)
    return [_format_scalar(each) for each in (value if isinstance(value, list | tuple) else [value])]


def _format_tree_lines(value: Any) -> Iterator[str]:
    """Yield a value as YAML-like lines. Empty values are kept, because `namespaceSelector: {}` selects everything."""
    if isinstance(value, Mapping) and value:
        for key, inner in value.items():
            if isinstance(inner, Mapping | list) and inner:
                yield f"{key}:"
                yield from (f"  {line}" for line in _format_tree_lines(inner))
            elif inner is not None:
                yield f"{key}: {next(_format_tree_lines(inner))}"
    elif isinstance(value, list) and value:
        for each in value:
            first, *rest = list(_format_tree_lines(each)) or [""]
            yield f"- {first}"
            yield from (f"  {line}" for line in rest)
    else:
        yield _format_scalar(value) or '""'


def _shorten(value: str) -> str:
    text = format_cell(value)
    return text if len(text) <= _MAX_VALUE_LENGTH else f"{text[:_MAX_VALUE_LENGTH]}… ({len(text)} characters)"


def _format_block(block: Block) -> list[str]:
    width = max((len(fact.name) for fact in block.facts), default=0) + 1
    lines = [f"{format_cell(fact.name + ':').ljust(width)}  {', '.join(map(_shorten, fact.values))}" for fact in block.facts]
    if block.rows:
        lines += align_columns([[_shorten(each) for each in row] for row in block.rows]).splitlines()
    lines += map(_shorten, block.lines)
    lines += [line for inner in block.blocks for line in _format_block(inner)]
    return [f"{format_cell(block.title)}:", *(f"  {line}" for line in lines)] if block.title else lines
