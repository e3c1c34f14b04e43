"""The syntax of Go's text/template, as far as templates for objects use it (pkg.go.dev/text/template).

There is no `define`, `template` or `block`: a template here is one text.
"""

from __future__ import annotations

import re
from collections.abc import Iterator
from dataclasses import dataclass, field
from typing import Any

from sloth.errors import UsageError

_ACTION = re.compile(r"\{\{(-\s)?(/\*.*?\*/|(?:\"(?:\\.|[^\"\\])*\"|`[^`]*`|'(?:\\.|[^'\\])*'|(?!\}\}).)*?)(\s-)?\}\}", re.S)
_TOKEN = re.compile(
    r"""\s*(?:(?P<string>"(?:\\.|[^"\\])*"|`[^`]*`)|(?P<char>'(?:\\.|[^'\\])')|(?P<number>[-+]?\d+(?:\.\d+)?(?:[eE][-+]?\d+)?)
    |(?P<name>\$?\w*(?:\.\w+)+|\$\w*|\w+|\.)|(?P<sign>:=|[=|(),]))""",
    re.X,
)
_CONSTANT_KEYWORDS = {"true": True, "false": False, "nil": None}
_ESCAPES = {"n": "\n", "t": "\t", "r": "\r", "a": "\a", "b": "\b", "f": "\f", "v": "\v"}
_ESCAPE = re.compile(r"\\(x[0-9a-fA-F]{2}|u[0-9a-fA-F]{4}|U[0-9a-fA-F]{8}|[0-7]{3}|.)", re.S)


@dataclass(frozen=True)
class Literal:
    """A constant."""

    value: Any


@dataclass(frozen=True)
class Path:
    """A chain of fields below `base`. An empty `base` means `.`, and `$name` and `$` are variables."""

    base: Any
    fields: tuple[str, ...]


@dataclass(frozen=True)
class Call:
    """A function with its arguments, or one value alone."""

    function: str
    arguments: tuple[Any, ...]


@dataclass(frozen=True)
class Pipeline:
    """A sequence of commands, each of which gets the previous result as its last argument. The result may go into variables."""

    commands: tuple[Any, ...]
    variables: tuple[str, ...] = ()
    declared: bool = True


@dataclass
class Block:
    """An `if`, `with` or `range` block, with its body and its `else` branch."""

    word: str
    pipeline: Pipeline
    body: list[Any] = field(default_factory=list)
    other: list[Any] = field(default_factory=list)


def build_template_error(text: str, detail: str = "") -> UsageError:
    """Return the UsageError for an invalid or failing template."""
    return UsageError("kube/template", text, detail=detail, hint="sloth kube get pods -o go-template='{{len .items}}'")


def parse(text: str) -> list[Any]:
    """Parse a template into a list of texts, pipelines and blocks. Raises UsageError."""
    try:
        body, end = _parse_body(_split_text_and_actions(text))
    except RecursionError:
        raise build_template_error("the template is nested too deep") from None
    if end:
        raise build_template_error(f"unexpected {{{{{end}}}}}")
    return body


def _split_text_and_actions(text: str) -> Iterator[tuple[bool, str]]:
    """Yield each text and each action's content, with whether it is an action.

    A `-` in an action trims the adjacent whitespace.
    """
    at, trim = 0, False
    for found in _ACTION.finditer(text):
        before = text[at : found.start()]
        before = before.lstrip() if trim else before
        yield False, before.rstrip() if found[1] else before
        if not found[2].startswith("/*"):
            yield True, found[2].strip()
        at, trim = found.end(), bool(found[3])
    rest = text[at:]
    if "{{" in rest:
        raise build_template_error("an action is not closed", detail=rest[rest.index("{{") :][:60])
    yield False, rest.lstrip() if trim else rest


def _parse_body(pieces: Iterator[tuple[bool, str]]) -> tuple[list[Any], str]:
    """Parse the nodes up to `end` or `else`. Return the nodes and the action that ended them."""
    found: list[Any] = []
    for action, text in pieces:
        word, rest = _split_keyword(text)
        if not action:
            found += [text] if text else []
        elif word in ("end", "else"):
            return found, text
        elif word in ("if", "with", "range"):
            found.append(_parse_block(word, rest, pieces))
        elif word in ("break", "continue"):
            found.append(Call(word, ()))
        elif word in ("define", "template", "block"):
            raise build_template_error(f"`{word}` is not supported")
        else:
            found.append(_ActionParser(text).pipeline())
    return found, ""


def _split_keyword(text: str) -> tuple[str, str]:
    """Split an action into its first word and the rest. No space is needed between them: `range.items`, `if(eq .a 1)`."""
    word = re.split(r"\W", text, maxsplit=1)[0]
    return word, text.removeprefix(word).strip()


def _parse_block(word: str, text: str, pieces: Iterator[tuple[bool, str]]) -> Block:
    block = Block(word, _ActionParser(text).pipeline())
    block.body, end = _parse_body(pieces)
    if end.startswith("else"):
        following, rest = _split_keyword(end.removeprefix("else").strip())
        if following in ("if", "with"):
            block.other = [_parse_block(following, rest, pieces)]
            return block
        block.other, end = _parse_body(pieces)
    if end != "end":
        raise build_template_error(f"{{{{{word}}}}} has no {{{{end}}}}")
    return block


class _ActionParser:
    """Tokenizes and parses the content of one action."""

    def __init__(self, text: str) -> None:
        self.text = text
        self.found: list[tuple[str, str, bool]] = []
        at = 0
        while text[at:].strip():
            match = _TOKEN.match(text, at)
            if not match or not match.lastgroup:
                raise build_template_error(f"cannot read `{text[at:].strip()}`", detail=text)
            close = match[0] == match[match.lastgroup]  # no space before: `(…).name` is a field, `(…) .name` two arguments
            self.found.append((match.lastgroup, match[match.lastgroup], close))
            at = match.end()
        self.found.reverse()

    def pipeline(self, end: str = "") -> Pipeline:
        """Parse a pipeline up to the end of the action, or up to a closing parenthesis."""
        variables, declared = self._parse_variables()
        commands = [self._parse_command(end)]
        while self.found and self.found[-1][1] == "|":
            self.found.pop()
            commands.append(self._parse_command(end))
        if end and (not self.found or self.found.pop()[1] != end):
            raise build_template_error("a parenthesis is not closed", detail=self.text)
        if self.found and not end:
            raise build_template_error(f"unexpected `{self.found[-1][1]}`", detail=self.text)
        return Pipeline(tuple(commands), variables, declared)

    def _parse_variables(self) -> tuple[tuple[str, ...], bool]:
        """Parse a leading `$x :=`, `$i, $x :=` or `$x =`. Return the names, and whether they are newly declared."""
        words = [word for _, word, _ in reversed(self.found[-4:])]
        for size, names in ((1, words[:1]), (3, words[:3:2])):
            sign = words[size] if len(words) > size else ""
            if sign in (":=", "=") and all(name.startswith("$") for name in names) and (size == 1 or words[1] == ","):
                del self.found[-size - 1 :]
                return tuple(names), sign == ":="
        return (), True

    def _parse_command(self, end: str) -> Call:
        values: list[Any] = []
        while self.found and self.found[-1][1] not in ("|", end or "|"):
            values.append(self._parse_operand())
        if not values:
            raise build_template_error("a command is missing", detail=self.text)
        first, *arguments = values
        if isinstance(first, Call) and not first.arguments:
            return Call(first.function, tuple(arguments))
        if arguments:
            raise build_template_error("only functions take arguments", detail=self.text)
        return Call("", (first,))

    def _parse_operand(self) -> Any:
        kind, word, _ = self.found.pop()
        if word == "(":
            inner = self.pipeline(")")
            if self.found and self.found[-1][2] and self.found[-1][1].startswith(".") and len(self.found[-1][1]) > 1:
                return Path(inner, tuple(self.found.pop()[1][1:].split(".")))
            return inner
        if kind == "sign":
            raise build_template_error(f"unexpected `{word}`", detail=self.text)
        if kind != "name" or word in _CONSTANT_KEYWORDS:
            return Literal(_parse_constant(kind, word))
        name, *fields = word.split(".")
        if name and not name.startswith("$"):
            return Call(word, ())
        return Path(name, tuple(each for each in fields if each))


def _parse_constant(kind: str, word: str) -> Any:
    if kind == "string":
        return word[1:-1] if word[0] == "`" else unescape_go_string(word[1:-1])
    if kind == "char":
        return ord(unescape_go_string(word[1:-1]))
    if kind == "number":
        return float(word) if re.search(r"[.eE]", word) else int(word)
    return _CONSTANT_KEYWORDS[word]


def unescape_go_string(text: str) -> str:
    """Decode the escape sequences in a Go string literal."""

    def decode_escape(found: re.Match[str]) -> str:
        word = found[1]
        if len(word) == 1:
            return _ESCAPES.get(word, word)
        return chr(int(word[1:], 16) if word[0] in "xuU" else int(word, 8))

    return _ESCAPE.sub(decode_escape, text)
