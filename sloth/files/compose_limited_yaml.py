"""Builds YAML's nodes from the events of PyYAML's parser, within limits on depth and size.

PyYAML's own composer has no limits, recurses in C, and refuses an anchor that is defined twice, which Go accepts.
Every `sloth kube` command imports this module for its kubeconfig, so the classes are structs, which are quick to define.
"""

from __future__ import annotations

import re
from collections.abc import Iterator
from typing import Any

from msgspec import Struct

TAG = "tag:yaml.org,2002:"
PLAIN = "plain"  # the tag of a word without quotes and without a tag
MAX_BYTES = 64 << 20
MAX_VALUES = 2_000_000  # keys, values, maps and lists: about 0.5 GB of memory
MAX_DEPTH = 200  # what works with objects recurses, in up to three of Python's 1,000 frames for each level
_CONTROL = "[^\t\n\r\x20-\x7e\x85\xa0-\ud7ff\ue000-\ufffd\U00010000-\U0010ffff]"  # compiled when it is needed: that takes 9 ms
# What the parser says (a part of it) -> what that means. Of libyaml: scanner.c, parser.c; of PyYAML: scanner.py, parser.py.
_MEANING = (
    (
        "mapping values are not allowed",
        "a `:` where none can be: put a value with `: ` in it in quotes, or the indentation is wrong",
    ),
    ("expected ':'", "a key without its `:`, or the indentation is wrong"),
    ("',' or '}'", "a `{` is not closed"),
    ("',' or ']'", "a `[` is not closed"),
    ("expected node content", "a `[` or `{` is not closed, or a value is missing"),
    ("end of stream", "a quotation mark is not closed"),
    ("alphabetic or numeric", "a value that begins with `*` or `&` needs quotes"),
    ("escape code", "an escape that stands for no character: write the character itself"),
    ("unknown escape", "a backslash before a letter that it means nothing with: use single quotes"),
    ("cannot start any token", "a value that begins with this character needs quotes"),
    ("<document start>", "something stands behind the end of an object: a `---` is missing before it"),
    ("document indicator", "a `---` within quotes that are not closed"),
    ("", "the indentation of this line fits none of the lines above, or something above is not closed"),
)


class UnreadableYaml(ValueError):
    """A YAML error with its line and column, counted from 1. The message quotes no value, because it may belong to a Secret."""

    def __init__(self, why: str, line: int, column: int) -> None:
        super().__init__(why)
        self.why, self.line, self.column = why, line, column


class TooLarge(UnreadableYaml):
    """Raised if the input exceeds a size or depth limit, even though it may be valid YAML."""


class Mark(Struct, frozen=True):
    """Line and column from 0, as in PyYAML."""

    line: int
    column: int


class Node(Struct, eq=False):
    """A YAML node like PyYAML's, in a third of the memory.

    `value` is a string, a list of nodes, or a list of pairs for a mapping.
    """

    id: str
    tag: str
    value: Any
    start_mark: Any

    @property
    def style(self) -> bool:
        """Whether a scalar has quotes or a tag."""
        return self.tag != PLAIN


class Budget(Struct):
    """Counts the values and characters read from all texts that are in memory together. An alias counts as its full expansion."""

    values: int = 0
    characters: int = 0

    def spend(self, values: int, characters: int, mark: Any) -> None:
        """Add `values` and `characters` to the totals. Raises TooLarge if a total exceeds its limit."""
        self.values += values
        self.characters += characters
        if self.values > MAX_VALUES or self.characters > MAX_BYTES:
            amount = f"{MAX_VALUES:,} keys and values" if self.values > MAX_VALUES else f"{MAX_BYTES >> 20} MiB of text"
            raise TooLarge(f"there are more than {amount}, with aliases unfolded", mark.line + 1, mark.column + 1)

    def spend_on_value(self, value: Any, mark: Any) -> None:
        """Count a value that was read without nodes. Raises TooLarge."""
        level = [value]
        for _ in range(MAX_DEPTH + 1):
            self.spend(len(level), 0, mark)
            nested = [each for each in level if isinstance(each, (dict, list))]
            if not nested:
                return
            level = [inner for each in nested for inner in (each.values() if isinstance(each, dict) else each)]
        raise _build_depth_error(mark)


class _Extent(Struct, frozen=True):
    """The values, characters and depth of an anchored node, which each alias of that node adds to the document."""

    values: int
    characters: int
    depth: int


class _Open(Struct):
    """A mapping or sequence whose end has not been parsed yet, with the size budget at its start."""

    node: Node
    values: int
    characters: int
    depth: int = 1  # of its deepest part so far


def decode_yaml_bytes(text: bytes, errors: str = "strict") -> str:
    """Return the text of a file in UTF-8 or UTF-16. Raises UnreadableYaml."""
    from sloth.files.encoding import decode_file  # imports PyYAML

    try:
        return decode_file(text, errors).replace("\n\ufeff", "\n")  # files put together have marks in the middle
    except UnicodeDecodeError as error:
        before = text[: error.start]
        why = f"this is no {error.encoding.upper()}: the byte 0x{text[error.start]:02x}; save the file as UTF-8"
        raise UnreadableYaml(why, before.count(b"\n") + 1, error.start - before.rfind(b"\n")) from None


def compose_documents(text: str, budget: Budget | None = None) -> Iterator[Node]:
    """Yield the root node of each YAML document in `text`. Raises UnreadableYaml."""
    import yaml

    try:
        yield from Composer(budget or Budget()).compose(text)
    except UnreadableYaml:
        raise
    except (yaml.YAMLError, ValueError) as error:
        raise _explain_parser_error(error, text) from None


def _explain_parser_error(error: Exception, text: str) -> UnreadableYaml:
    """Convert a parser error to UnreadableYaml with sloth's own wording, because the parser's message may quote the line."""
    from sloth.files.explain_yaml_paste_mistakes import explain_pasted_text

    mark = getattr(error, "problem_mark", None) or getattr(error, "context_mark", None)
    control = re.search(_CONTROL, text) if mark is None else None
    if control:
        at, why = control.start(), f"the control character U+{ord(control[0]):04X}: delete it"
        return UnreadableYaml(why, text.count("\n", 0, at) + 1, at - text.rfind("\n", 0, at))
    if mark is None:
        return UnreadableYaml("an escape stands for no character", 1, 1)
    lines = text.split("\n")
    line = lines[mark.line] if mark.line < len(lines) else ""
    said = str(getattr(error, "problem", "") or getattr(error, "context", ""))
    if "\t" in line[: len(line) - len(line.lstrip())] or "tab character" in said:
        return UnreadableYaml("a tab: YAML is indented with spaces", mark.line + 1, mark.column + 1)
    strange = explain_pasted_text(text, mark.line)
    why = ": ".join(strange) if strange else next(meaning for part, meaning in _MEANING if part in said)
    return UnreadableYaml(why, mark.line + 1, mark.column + 1)


class Composer:
    """Builds the node trees of the YAML documents in one text. `origin` is where the text begins in its file."""

    def __init__(self, budget: Budget, origin: Mark | None = None) -> None:
        self._budget, self._origin = budget, origin
        self._open: list[_Open] = []
        self._anchors: dict[str, Node] = {}
        self._extents: dict[Node, _Extent | None] = {}  # of nodes with an anchor; None until their end

    def compose(self, text: str) -> Iterator[Node]:
        """Yield the root of each document. Raises UnreadableYaml, and PyYAML's errors."""
        import yaml

        handlers = {
            yaml.ScalarEvent: self._add_scalar,
            yaml.AliasEvent: self._add_alias,
            yaml.MappingStartEvent: lambda event: self._start(event, "mapping"),
            yaml.SequenceStartEvent: lambda event: self._start(event, "sequence"),
            yaml.MappingEndEvent: self._end,
            yaml.SequenceEndEvent: self._end,
        }
        parser = getattr(yaml, "CBaseLoader", yaml.BaseLoader)(text)
        root: Any = None
        try:
            while event := parser.get_event():
                if handle := handlers.get(type(event)):
                    node = handle(event)
                    if node and self._open:
                        self._open[-1].node.value.append(node)
                    root = node
                elif isinstance(event, yaml.DocumentEndEvent):
                    self._anchors, self._extents = {}, {}
                    yield root
        except yaml.MarkedYAMLError as error:
            # From 0.2.6 on libyaml has a limit too, which its scanner reaches first while it looks ahead for a key's `:`.
            if error.problem == "exceeded maximum nesting depth":
                raise _build_depth_error(self._offset_mark(error.problem_mark)) from None
            raise
        finally:
            parser.dispose()

    def _locate_event(self, event: Any) -> Any:
        return self._offset_mark(event.start_mark)

    def _offset_mark(self, mark: Any) -> Any:
        origin = self._origin
        return Mark(origin.line + mark.line, mark.column + (0 if mark.line else origin.column)) if origin else mark

    def _add_scalar(self, event: Any) -> Node:
        tag = event.tag if event.tag not in (None, "!") else PLAIN if event.implicit[0] else f"{TAG}str"
        node = Node("scalar", tag, event.value, self._locate_event(event))
        self._budget.spend(1, len(node.value), node.start_mark)
        if event.anchor:
            self._anchors[event.anchor], self._extents[node] = node, _Extent(1, len(node.value), 0)
        return node

    def _add_alias(self, event: Any) -> Node:
        mark, node = self._locate_event(event), self._anchors.get(event.anchor)
        if node is None:
            raise UnreadableYaml("an alias (`*name`) without its anchor (`&name`)", mark.line + 1, mark.column + 1)
        if (extent := self._extents[node]) is None:
            raise UnreadableYaml("an anchor that contains itself", node.start_mark.line + 1, node.start_mark.column + 1)
        self._budget.spend(extent.values, extent.characters, mark)
        self._record_depth(extent.depth, mark)
        return node

    def _start(self, event: Any, kind: str) -> None:
        node = Node(kind, "", [], self._locate_event(event))
        self._record_depth(1, node.start_mark)
        self._open.append(_Open(node, self._budget.values, self._budget.characters))
        self._budget.spend(1, 0, node.start_mark)
        if event.anchor:
            self._anchors[event.anchor], self._extents[node] = node, None

    def _end(self, _event: Any) -> Node:
        done, budget = self._open.pop(), self._budget
        node = done.node
        if node.id == "mapping":
            node.value = list(zip(node.value[::2], node.value[1::2], strict=True))
        if node in self._extents:
            self._extents[node] = _Extent(budget.values - done.values, budget.characters - done.characters, done.depth)
        self._record_depth(done.depth, node.start_mark)
        return node

    def _record_depth(self, depth: int, mark: Any) -> None:
        """Record that the innermost open collection has a child that is `depth` levels deep. Raises TooLarge."""
        if len(self._open) + depth > MAX_DEPTH:
            raise _build_depth_error(mark)
        if self._open:
            self._open[-1].depth = max(self._open[-1].depth, depth + 1)


def _build_depth_error(mark: Any) -> TooLarge:
    return TooLarge(f"it is nested too deeply: more than {MAX_DEPTH} levels", mark.line + 1, mark.column + 1)
