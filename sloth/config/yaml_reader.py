"""Parses a spec file into a tree with file positions, and refuses YAML features that a spec does not need.

The parser refuses multiple documents, duplicate keys, merge keys, custom tags, alias bombs, and numbers that YAML 1.1 and 1.2
read differently. Each raises a ConfigError with the position in the file.
"""

from __future__ import annotations

import json
import math
import re
import shlex
from typing import Any

import yaml

from sloth.config.yaml_tree_with_positions import Mark, Tree
from sloth.errors import ConfigError
from sloth.files.encoding import decode_file
from sloth.files.explain_yaml_paste_mistakes import explain_pasted_text

MAX_BYTES = 1 << 20  # a spec of 5000 existing hosts is about 400 kB
MAX_NODES = 100_000  # values and keys, aliases counted as often as they are used
MAX_DEPTH = 32
MAX_DIGITS = 18  # more is no number that a spec can mean

_TAG = "tag:yaml.org,2002:"
_DECIMAL = re.compile(r"[-+]?(0|[1-9][0-9]*)\Z")
_NUMBER = re.compile(r"[-+]?(0|[1-9][0-9]*)(\.[0-9]*)?([eE][-+]?[0-9]+)?\Z")
_TRUE = ("true", "yes", "on")

# What PyYAML says (beginning of its words) -> what that means, "" for its own words -> what to do.
# Source: yaml/scanner.py, yaml/parser.py and yaml/composer.py of PyYAML 6.
_ADVICE = (
    (
        "mapping values are not allowed",
        "a `:` in the wrong place",
        "put quotes around a value that contains `: `, or correct the indentation",
    ),
    ("could not find expected ':'", "a key without `:`", "write `key: value`, with a colon and a space"),
    (
        "expected <block end>",
        "this line's indentation does not match any line above",
        "give this line the same indentation as the lines around it",
    ),
    ("expected ',' or", "an open bracket or brace is not closed", "close it, or put a comma between the items"),
    ("found unexpected end of stream", "the text ends inside quotes", "close the quotation mark"),
    ("found undefined alias", "", "replace the alias with its value"),
    ("found unknown escape", "", "use single quotes, or write `\\\\` for a backslash"),
    ("found character", "", "put the value in quotes"),
)
_OTHERWISE = ("", "", "correct the line, then run `sloth validate`")
_ESCAPE = re.compile(r"\\U(?!000|0010)[0-9A-Fa-f]{8}")  # beyond U+10FFFF


class _LimitedLoader(yaml.SafeLoader):
    """SafeLoader with limits for depth and number of nodes."""

    depth = 0
    nodes = 0

    def compose_node(self, parent: yaml.Node | None, index: Any) -> yaml.Node | None:
        """Compose one YAML node. Raises ConfigError if the document is nested too deeply or has too many nodes."""
        self.depth += 1
        self.nodes += 1
        if self.depth > MAX_DEPTH or self.nodes > MAX_NODES:
            raise _build_size_error(_peek_next_mark(self), deep=self.depth > MAX_DEPTH)
        node: yaml.Node | None = super().compose_node(parent, index)
        self.depth -= 1
        return node


def parse_spec_file(text: bytes, file: str, *, strict: bool = False) -> Tree:
    """Parse one spec file. Raises ConfigError. `strict` also refuses a key without `:`, which old exports may hold."""
    document = _decode(text, file)
    try:
        node = _compose_single_document(document, file)
    except yaml.MarkedYAMLError as error:
        raise _build_syntax_error(error, document, file) from None
    except yaml.reader.ReaderError as error:
        raise _build_control_char_error(error, document, file) from None
    except (ValueError, OverflowError):
        # PyYAML lets `chr()` fail on an escape such as "\U00110000".
        raise _build_escape_error(document, file) from None
    return _TreeBuilder(file, strict=strict).tree(node, 0)


def _decode(text: bytes, file: str) -> str:
    if len(text) > MAX_BYTES:
        raise ConfigError(
            "config/too-large",
            f"{file} is larger than 1 MiB",
            where=file,
            hint="pass a cluster spec; `sloth init` prints one",
        )
    try:
        document = decode_file(text)
    except UnicodeDecodeError as error:
        raise _build_encoding_error(text, file, error.start) from None
    if "\0" in document[:2]:  # UTF-32, and UTF-16 without a byte order mark
        raise _build_encoding_error(text, file, text.index(b"\0"))
    return document


def _build_encoding_error(text: bytes, file: str, position: int) -> ConfigError:
    line = text.count(b"\n", 0, position) + 1
    column = position - (text.rfind(b"\n", 0, position) + 1) + 1
    detail, hint = _advise_conversion(text, file)
    summary = f"{file} is not UTF-8 text: byte 0x{text[position]:02x}"
    return ConfigError("config/not-utf8", summary, where=str(Mark(file, line, column)), detail=detail, hint=hint)


def _advise_conversion(text: bytes, file: str) -> tuple[str, str]:
    """Return the detail and the hint for a file that PyYAML cannot decode."""
    if b"\0" not in text:
        detail = "the command assumes the Windows western code page; check accented letters afterwards"
        return detail, format_in_place_command("iconv -f WINDOWS-1252 -t UTF-8", file)
    encoding = json.detect_encoding(text)
    if not encoding.startswith(("utf-16-", "utf-32")) or "\n" not in text.decode(encoding, "ignore"):  # binary data
        return "", "pass a text file; `sloth init` prints one"
    name = encoding.upper().replace("-LE", "LE").replace("-BE", "BE")
    detail = f"the file looks like {name}; sloth reads UTF-8, and UTF-16 with a byte order mark"
    return detail, format_in_place_command(f"iconv -f {name} -t UTF-8", file)


def format_in_place_command(filter_: str, file: str) -> str:
    """A command that filters a file in place; the file is unchanged if the filter fails."""
    old, new = shlex.quote(file), shlex.quote(f"{file}.new")
    return f"{filter_} {old} > {new} && mv {new} {old}"


def _compose_single_document(document: str, file: str) -> yaml.Node:
    loader = _LimitedLoader(document)
    loader.name = file
    try:
        if not loader.check_node():
            hint = f"write settings into {file}, or `{{}}` if it is an overlay without any; `sloth init` prints a first spec"
            raise ConfigError("config/empty", f"{file} is empty", where=f"{file}:1:1", hint=hint)
        node = loader.get_node()
        while loader.check_node():
            where = str(_peek_next_mark(loader))
            other = loader.get_node()
            if isinstance(other, yaml.ScalarNode) and not other.value:
                continue  # a `---` with nothing behind it
            raise ConfigError(
                "config/several-documents",
                f"{file} contains more than one YAML document",
                where=where,
                hint="use one file per cluster: remove everything after the second `---`",
            )
    finally:
        loader.dispose()
    assert node is not None  # noqa: S101  (check_node has just said so)
    return node


def _peek_next_mark(loader: _LimitedLoader) -> Mark:
    event: Any = loader.peek_event()  # type: ignore[no-untyped-call]
    return _convert_mark(loader.name, event.start_mark)


def _convert_mark(file: str, mark: Any) -> Mark:
    return Mark(file, mark.line + 1, mark.column + 1) if mark else Mark(file, 1, 1)


def _build_syntax_error(error: yaml.MarkedYAMLError, document: str, file: str) -> ConfigError:
    mark = _convert_mark(file, error.problem_mark or error.context_mark)
    words = error.problem or error.context or "cannot be read"
    line = document.splitlines()[mark.line - 1].strip() if mark.line <= len(document.splitlines()) else ""
    if "'\\t'" in words:
        return ConfigError(
            "config/tab",
            "a tab is used for indentation, but YAML allows only spaces",
            where=str(mark),
            detail=line,
            hint=format_in_place_command("expand -t 2", file),
        )
    _, meaning, hint = next((entry for entry in _ADVICE if words.startswith(entry[0])), _OTHERWISE)
    meaning, hint = explain_pasted_text(document, mark.line - 1) or (meaning, hint)
    detail = f"{line[:200]}\n{words}"
    return ConfigError("config/syntax", f"not valid YAML: {meaning or words}", where=str(mark), detail=detail, hint=hint)


def _build_escape_error(document: str, file: str) -> ConfigError:
    found = _ESCAPE.search(document)
    mark = _locate_offset(document, found.start() if found else 0, file)
    return ConfigError(
        "config/syntax",
        "not valid YAML: an escape sequence for an invalid character",
        where=str(mark),
        hint="use the character itself",
    )


def _locate_offset(document: str, position: int, file: str) -> Mark:
    before = document[:position]
    return Mark(file, before.count("\n") + 1, position - before.rfind("\n"))


def _build_control_char_error(error: yaml.reader.ReaderError, document: str, file: str) -> ConfigError:
    mark = _locate_offset(document, error.position, file)
    return ConfigError(
        "config/control-character",
        f"{file} contains the control character U+{ord(document[error.position]):04X}",
        where=str(mark),
        hint="delete the character",
    )


def _build_size_error(mark: Mark, *, deep: bool) -> ConfigError:
    what = f"nested deeper than {MAX_DEPTH} levels" if deep else f"larger than {MAX_NODES} values after expanding its aliases"
    return ConfigError(
        "config/bomb", f"the document is {what}", where=str(mark), hint="write the values out without nested aliases"
    )


class _TreeBuilder:
    """Converts nodes to trees and expands aliases."""

    def __init__(self, file: str, *, strict: bool) -> None:
        self._file = file
        self._strict = strict
        self._count = 0

    def tree(self, node: yaml.Node, depth: int, key: Mark | None = None) -> Tree:
        mark = _convert_mark(self._file, node.start_mark)
        self._count += 1
        if depth > MAX_DEPTH or self._count > MAX_NODES:
            raise _build_size_error(mark, deep=depth > MAX_DEPTH)
        if isinstance(node, yaml.MappingNode):
            _require_standard_tag(node, "map", mark)
            return Tree(value=self._build_mapping(node, depth), mark=mark, key=key)
        if isinstance(node, yaml.SequenceNode):
            _require_standard_tag(node, "seq", mark)
            return Tree(value=[self.tree(item, depth + 1) for item in node.value], mark=mark, key=key)
        return Tree(value=_parse_scalar(node, mark), mark=mark, key=key, text=node.value if _is_unquoted_scalar(node) else "")

    def _build_mapping(self, node: yaml.MappingNode, depth: int) -> dict[str, Tree]:
        found: dict[str, Tree] = {}
        for key_node, value_node in node.value:
            mark = _convert_mark(self._file, key_node.start_mark)
            if self._strict:
                _refuse_bare_key(key_node, value_node, mark)
            name = _parse_key(key_node, mark)
            if name in found:
                first = found[name].key
                raise ConfigError(
                    "config/duplicate-key",
                    f"duplicate key `{name}`; it first appears at {first}",
                    where=str(mark),
                    hint=f"remove one `{name}`",
                )
            found[name] = self.tree(value_node, depth + 1, mark)
        return found


def _refuse_bare_key(key: yaml.Node, value: yaml.Node, mark: Mark) -> None:
    """Refuse `{a: b,c}` and `{a:1}`: YAML makes `c` and `a:1` keys of null, which a spec drops."""
    between = (key.end_mark.buffer or "")[key.end_mark.pointer : value.start_mark.pointer]
    is_alias = value.start_mark.pointer < key.end_mark.pointer  # it has the marks of its anchor
    if isinstance(key, yaml.ScalarNode) and not is_alias and not re.search(r"^[^#\n]*:", between, re.MULTILINE):
        raise ConfigError(
            "config/syntax",
            "YAML reads the text here as a key without a value",
            where=str(mark),
            hint="put quotes around a value that contains a comma, or write `key: value` with a space",
        )


def _is_unquoted_scalar(node: yaml.Node) -> bool:
    """Return whether `node` is a scalar without quotes."""
    return isinstance(node, yaml.ScalarNode) and not node.style


def _require_standard_tag(node: yaml.Node, expected: str, mark: Mark) -> None:
    if node.tag != _TAG + expected:
        raise _build_tag_error(node, mark)


def _build_tag_error(node: yaml.Node, mark: Mark) -> ConfigError:
    tag = node.tag.replace(_TAG, "!!")
    return ConfigError("config/tag", f"the YAML tag `{tag}` is not supported", where=str(mark), hint=f"remove `{tag}`")


def _parse_key(node: yaml.Node, mark: Mark) -> str:
    if not isinstance(node, yaml.ScalarNode):
        raise ConfigError(
            "config/key",
            "a key must be text, not a list or a map",
            where=str(mark),
            hint="put quotes around text that begins with { or [",
        )
    if node.tag == _TAG + "merge":
        raise ConfigError(
            "config/merge-key",
            "merge keys (`<<`) are not supported",
            where=str(mark),
            hint="write the values out, or move them to an overlay (a second `-f`)",
        )
    if _is_unquoted_scalar(node) and node.tag in {_TAG + kind for kind in ("bool", "int", "float", "null")}:
        raise ConfigError(
            "config/key",
            f"YAML reads the key `{node.value}` as {_describe_tag(node.tag)}, not as text",
            where=str(mark),
            hint=f'write "{node.value}": …',
        )
    if node.tag not in (_TAG + "str", _TAG + "timestamp", _TAG + "value"):
        raise _build_tag_error(node, mark)
    return _check_text(node.value, mark)


def _describe_tag(tag: str) -> str:
    return {"bool": "true or false", "int": "a number", "float": "a number", "null": "nothing"}[tag.removeprefix(_TAG)]


def _parse_scalar(node: yaml.Node, mark: Mark) -> Any:
    kind = node.tag.removeprefix(_TAG)
    text = str(node.value)
    if kind == "null":
        return None
    if kind == "bool":
        return _parse_bool(text, mark)
    if kind in ("int", "float"):
        return _parse_number(text, mark)
    # A timestamp is text: no field of a spec is a date, and YAML 1.2 has none. `=` alone is YAML 1.1's "value" tag.
    if kind == "str" or (kind in ("timestamp", "value") and _is_unquoted_scalar(node)):
        return _check_text(text, mark)
    raise _build_tag_error(node, mark)


def _parse_bool(text: str, mark: Mark) -> bool:
    if text.lower() not in (*_TRUE, "false", "no", "off"):
        raise ConfigError("config/number", f"`{text[:40]}` is not true or false", where=str(mark), hint="use true or false")
    return text.lower() in _TRUE


def _parse_number(text: str, mark: Mark) -> int | float:
    if len(text) > MAX_DIGITS:
        raise ConfigError(
            "config/number", f"the number `{text[:40]}` is too large or too long", where=str(mark), hint="use a smaller number"
        )
    if _DECIMAL.match(text):
        return int(text)
    value = float(text) if _NUMBER.match(text) else math.inf
    if math.isinf(value):
        raise ConfigError(
            "config/number",
            f"YAML readers interpret `{text}` as different numbers",
            where=str(mark),
            hint=f'use a plain decimal number, or put it in quotes: "{text}"',
        )
    return value


def _check_text(text: str, mark: Mark) -> str:
    bad = next(
        (char for char in text if "\ud800" <= char <= "\udfff" or (char < " " and char not in "\n\t") or char == "\x7f"), ""
    )
    if bad:
        raise ConfigError(
            "config/control-character",
            f"a text contains the control character U+{ord(bad):04X}",
            where=str(mark),
            hint="delete the character",
        )
    return text
