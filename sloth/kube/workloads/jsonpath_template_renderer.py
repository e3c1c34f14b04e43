r"""kubectl's JSONPath templates: text with expressions in braces, `range` and `end`.

    {range .items[*]}{.metadata.name}{"\t"}{.status.phase}{"\n"}{end}

The dialect: kubernetes.io, "JSONPath Support"; k8s.io/client-go, util/jsonpath (what that page leaves open: what a missing field
is, where an index is out of bounds, what may be compared). It is no other dialect: RFC 9535 differs in unions, filters and text.
"""

from __future__ import annotations

import json
import re
from collections.abc import Iterator, Sequence
from dataclasses import dataclass
from typing import Any, TypeAlias

from sloth.errors import UsageError
from sloth.kube.workloads.evaluate_jsonpath import All, Field, Filter, Index, Path, Recursive, Step, Union, Value, evaluate_path

_STOP = frozenset(" \t\r\n.,[]$@{}")
_NUMBER = re.compile(r"[+-]?\d[\d.]*|[+-]")
_WORD = re.compile(r"\w+")
_COMPARED = re.compile(r"^([^!<>=]+)([!<>=]+)(.+?)$", re.S)
_SLICE = re.compile(r"^(-?\d*)(:-?\d*)?(:-?\d*)?$")
_KEY = re.compile(r"^'([^']*)'$")
_RELAXED = re.compile(r"^\{\.?([^{}]+)\}$|^\.?([^{}]+)$", re.S)
_ESCAPES = {"n": "\n", "t": "\t", "r": "\r", "\\": "\\", "'": "'", '"': '"', "a": "\a", "b": "\b", "f": "\f", "v": "\v"}


@dataclass(frozen=True, slots=True)
class Range:
    """The parts between `range` and `end`, once for each value of the path."""

    over: Path
    parts: tuple[Part, ...]


Part: TypeAlias = "str | Path | Range"


def build_template_error(text: str, why: str) -> UsageError:
    """Build the error for an invalid template."""
    return UsageError(
        "kube/jsonpath", f"invalid JSONPath template: {why}", detail=text, hint="kubernetes.io/docs/reference/kubectl/jsonpath"
    )


def parse(text: str) -> tuple[Part, ...]:
    """Parse a template. Raises UsageError."""
    parts = list(_tokenize_template(text))
    found, rest = _parse_block(parts, 0)
    if rest != len(parts):
        raise build_template_error(text, "`end` without `range`")
    return found


def parse_relaxed_path(text: str) -> tuple[Part, ...]:
    """Parse a single path, in which the braces and the leading dot are optional. Raises UsageError."""
    found = _RELAXED.match(text.strip())
    if not found:
        raise build_template_error(text, "it is not one path")
    return parse(f"{{.{found[1] or found[2]}}}")


@dataclass(frozen=True, slots=True)
class _Keyword:
    """`range` or `end`, and the path that follows it."""

    word: str
    path: Path


def _tokenize_template(text: str) -> Iterator[str | Path | _Keyword]:
    at = 0
    while at < len(text):
        begin = text.find("{", at)
        if begin != at:
            yield text[at : begin if begin >= 0 else len(text)]
        if begin < 0:
            return
        reader = _ExpressionParser(text, begin + 1)
        word, steps = reader.action()
        yield _Keyword(word, steps) if word else steps
        at = reader.at


def _parse_block(pieces: Sequence[str | Path | _Keyword], at: int, *, inside: bool = False) -> tuple[tuple[Part, ...], int]:
    """Parse the parts up to the `end` of this block. Return the parts and the index at which to continue."""
    found: list[Part] = []
    while at < len(pieces):
        piece = pieces[at]
        if not isinstance(piece, _Keyword):
            found.append(piece)
            at += 1
        elif piece.word == "end":
            return tuple(found), at + 1 if inside else at
        else:
            inner, at = _parse_block(pieces, at + 1, inside=True)
            found.append(Range(piece.path, inner))
    return tuple(found), at  # a range that nobody ended goes to the end


class _ExpressionParser:
    """Reads one expression, from after its opening brace to after its closing one."""

    def __init__(self, text: str, at: int) -> None:
        self.text, self.at = text, at

    def action(self, until: str = "}") -> tuple[str, Path]:
        """Parse an expression into its keyword (`range`, `end` or "") and its steps. An empty `until` reads the whole text."""
        word = ""
        steps: list[Step] = []
        while True:
            if self.at >= len(self.text):
                if not until:
                    return word, tuple(steps)
                raise build_template_error(self.text, "a brace is not closed")
            letter = self.text[self.at]
            if letter == until:
                self.at += 1
                return word, tuple(steps)
            found = self._parse_next_step(letter)
            if isinstance(found, str):
                word = found
            elif found:
                if steps and steps[-1] == Recursive() == found[0]:
                    raise build_template_error(self.text, "`..` twice")
                steps += found

    def _parse_next_step(self, letter: str) -> str | list[Step] | None:
        rest = self.text[self.at : self.at + 3]
        if rest == "[?(":
            return [self._parse_filter()]
        if rest.startswith(".."):
            self.at += 2
            follows = self.text[self.at : self.at + 1]
            return [Recursive(), *(self._parse_field(0) if follows.isalnum() or follows == "_" else [])]
        if letter in " @$":
            self.at += 1
            return None
        if letter == "[":
            return self._parse_bracket()
        return self._parse_field(1) if letter == "." else self._parse_literal(letter)

    def _parse_literal(self, letter: str) -> str | list[Step]:
        """Parse a quoted string, a number or an identifier."""
        if letter in "\"'":
            return [Value(self._parse_quoted_string(letter))]
        number = _NUMBER.match(self.text, self.at)
        if not number:
            return self._parse_identifier(letter)
        self.at = number.end()
        try:
            return [Value(float(number[0]) if "." in number[0] else int(number[0]))]
        except ValueError:
            raise build_template_error(self.text, f"`{number[0]}` is not a number") from None

    def _parse_identifier(self, letter: str) -> str | list[Step]:
        word = _WORD.match(self.text, self.at)
        if not word:
            raise build_template_error(self.text, f"`{letter}` is not understood")
        self.at = word.end()
        if word[0] in ("true", "false"):
            return [Value(word[0] == "true")]
        if word[0] in ("range", "end"):
            return word[0]
        raise build_template_error(self.text, f"`{word[0]}` is not understood: a field begins with a dot")

    def _parse_field(self, skip: int) -> list[Step]:
        self.at += skip
        begin = self.at
        while self.at < len(self.text) and self.text[self.at] not in _STOP:
            self.at += 2 if self.text[self.at] == "\\" else 1
        name = self.text[begin : self.at]
        return [All() if name == "*" else Field(name.replace("\\", ""))]

    def _parse_quoted_string(self, quote: str) -> str:
        found, at = [], self.at + 1
        while at < len(self.text) and self.text[at] != quote:
            if self.text[at] == "\\":
                at += 1
                found.append(_ESCAPES.get(self.text[at : at + 1], "\\" + self.text[at : at + 1]))
            else:
                found.append(self.text[at])
            at += 1
        if at >= len(self.text):
            raise build_template_error(self.text, "a quoted text is not closed")
        self.at = at + 1
        return "".join(found)

    def _parse_bracket(self) -> list[Step]:
        end = self.text.find("]", self.at)
        if end < 0:
            raise build_template_error(self.text, "a bracket is not closed")
        inside, self.at = self.text[self.at + 1 : end], end + 1
        return self._parse_bracket_content(inside)

    def _parse_bracket_content(self, inside: str) -> list[Step]:
        if inside == "*":
            return [Index(None, None)]
        several = inside.split(",")
        if len(several) > 1:
            return [Union(tuple(tuple(self._parse_bracket_content(each.strip())) for each in several))]
        key = _KEY.match(inside)
        if key:  # a quoted name is a path of its own: kubectl's union of fields is written so
            return list(_ExpressionParser(f".{key[1]}", 0).action("")[1])
        found = _SLICE.match(inside)
        if not found:
            raise build_template_error(self.text, f"[{inside}] is not an index")
        first, last, step = found[1], found[2], found[3]
        if "-" in (first, (last or ":")[1:], (step or ":")[1:]):
            raise build_template_error(self.text, f"[{inside}] is not an index")
        if last is None:  # `[]` is the first, as at kubectl
            return [Index(int(first or 0), int(first or 0) + 1, single=True)]
        return [Index(_parse_optional_int(first), _parse_optional_int(last[1:]), _parse_optional_int((step or ":")[1:]))]

    def _parse_filter(self) -> Step:
        begin = at = self.at + 3
        quote = ""
        while at < len(self.text):
            letter = self.text[at]
            if quote:
                quote = "" if letter == quote and self.text[at - 1] != "\\" else quote
            elif letter in "\"'":
                quote = letter
            elif letter == ")":
                break
            at += 1
        if self.text[at : at + 2] != ")]":
            raise build_template_error(self.text, "a filter ends with `)]`")
        inside, self.at = self.text[begin:at], at + 2
        found = _COMPARED.match(inside)
        if not found:
            return Filter(_ExpressionParser(inside, 0).action("")[1])
        if found[2] not in ("==", "!=", "<", "<=", ">", ">="):
            raise build_template_error(self.text, f"`{found[2]}` compares nothing")
        return Filter(_ExpressionParser(found[1], 0).action("")[1], found[2], _ExpressionParser(found[3], 0).action("")[1])


def _parse_optional_int(text: str) -> int | None:
    return int(text) if text else None


def render(template: Sequence[Part], data: Any, *, as_json: bool = False, strict: bool = False) -> str:
    """Render the template with `data`. A missing field renders nothing, unless `strict`. Raises UsageError for unfit data."""
    groups = list(_evaluate_parts(template, data, strict))
    if as_json:
        return json.dumps([value for group in groups for value in group], indent=4, ensure_ascii=False)
    return "".join(" ".join(format_value(value) for value in group) for group in groups)


def _evaluate_parts(template: Sequence[Part], data: Any, strict: bool) -> Iterator[list[Any]]:
    for part in template:
        if isinstance(part, str):
            yield [part]
        elif isinstance(part, Range):
            for value in evaluate_path(part.over, [data], strict=strict):
                yield from _evaluate_parts(part.parts, value, strict)
        else:
            yield evaluate_path(part, [data], strict=strict)


def format_value(value: Any) -> str:
    """Format a value as Go's `fmt` prints plain values. Maps and lists are formatted as JSON."""
    if isinstance(value, dict | list):
        # Go's encoder escapes what HTML would act on.
        text = json.dumps(value, separators=(",", ":"), ensure_ascii=False, sort_keys=True)
        return text.replace("&", "\\u0026").replace("<", "\\u003c").replace(">", "\\u003e")
    if value is None:
        return "null"
    if isinstance(value, bool):
        return "true" if value else "false"
    if isinstance(value, float):
        return _format_float(value)
    return str(value)


def _format_float(value: float) -> str:
    """Format a float in its shortest form, with an exponent only below 1e-4 and from 1e21 on."""
    if value == 0 or 1e-4 <= abs(value) < 1e21:
        text = format(value, "f") if value == int(value) else repr(value)
        return text.removesuffix(".000000")
    return re.sub(r"e([+-])(\d)$", r"e\g<1>0\2", repr(value))
