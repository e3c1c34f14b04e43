"""Parses YAML and JSON like Kubernetes' own programs do: with PyYAML's parser, but with Go's rules for scalar values.

Sources: go.yaml.in/yaml/v2, resolve.go and decode.go (plain words, merge keys, tags); sigs.k8s.io/yaml, yaml.go (keys as
text); k8s.io/apimachinery, pkg/util/yaml/decoder.go (streams of JSON) and pkg/util/json (numbers). Dates are texts there, `y` is
true, `0o17` and `017` are 15, `08` is 8, `3.0` is the whole number 3.
"""

from __future__ import annotations

import base64
import json
import math
import re
import struct
from collections.abc import Iterator
from typing import Any

from sloth.files.compose_limited_yaml import (
    MAX_VALUES,
    PLAIN,
    TAG,
    Budget,
    Composer,
    Mark,
    Node,
    TooLarge,
    UnreadableYaml,
    compose_documents,
    decode_yaml_bytes,
)

__all__ = ["NodeConverter", "UnreadableYaml", "compose_documents", "decode_yaml_bytes", "dump_yaml_safe_json", "parse_documents"]

_YES, _NO, _NULL = (
    {spelled for word in words for spelled in (word, word.capitalize(), word.upper())}
    for words in (("y", "yes", "true", "on"), ("n", "no", "false", "off"), ("", "~", "null"))
)
_NON_FINITE = re.compile(r"[-+]?\.(?:inf|Inf|INF)|\.(?:nan|NaN|NAN)")
_INT = re.compile(r"([-+]?)(?:0[xX]([0-9a-fA-F]+)|0[bB]([01]+)|0[oO]?([0-7]+)|(0|[1-9][0-9]{,19}))")
_FLOAT = re.compile(r"[-+]?(?:\.[0-9]+|[0-9]+(?:\.[0-9]*)?)(?:[eE][-+]?[0-9]+)?")
_BETWEEN = re.compile(r"(?<=[0-9])_(?=[0-9])")
_SPACE = re.compile(r"\s*")
_SURROGATE_ESCAPE = re.compile(r"\\u[dD][89a-fA-F]")


def parse_documents(text: str, budget: Budget | None = None) -> Iterator[tuple[Any, Any]]:
    """Yield the value and the node of each non-empty document. The node is None for JSON that is not valid YAML.

    `budget`: shared by texts whose limits count together. Raises UnreadableYaml.
    """
    budget, at, mark = budget or Budget(), 0, Mark(0, 0)
    if text.startswith("{", _skip_whitespace(text, 0)):
        if sum(map(text.count, ",[{")) > 2 * MAX_VALUES:  # JSON's parser cannot be stopped when the budget is spent
            budget.spend(MAX_VALUES + 1, 0, mark)
        for value, start, end in _parse_json_stream(text):
            mark = _advance_mark(mark, text[at:start])
            yield value, _compose_json(text[start:end], value, mark, budget)
            at, mark = end, _advance_mark(mark, text[start:end])
    # Blanks keep the places. `---` is right behind the brace where the first of files put together has no line end.
    before = "\n" * mark.line + ("" if text.startswith("---", at) else " " * mark.column)
    for node in compose_documents(before + text[at:], budget):
        if node.value or node.id != "scalar":
            yield NodeConverter().of(node), node


def _advance_mark(mark: Mark, text: str) -> Mark:
    """Return the position after `text`, which begins at `mark`."""
    lines = text.count("\n")
    return Mark(mark.line + lines, len(text) - text.rfind("\n") - 1 + (0 if lines else mark.column))


def _compose_json(text: str, value: Any, origin: Mark, budget: Budget) -> Node | None:
    """Return the YAML node of one JSON object, which gives the positions of the object's fields. Raises TooLarge."""
    import yaml

    spent = budget.values, budget.characters
    try:
        return next(Composer(budget, origin).compose(text))
    except TooLarge:
        raise
    except (yaml.YAMLError, ValueError):
        budget.values, budget.characters = spent
        budget.spend_on_value(value, origin)
        return None


def _parse_json_stream(text: str) -> Iterator[tuple[Any, int, int]]:
    """Yield consecutive JSON objects with their start and end offsets. Stops at the first other content, which may be YAML."""
    at = 0
    read = json.JSONDecoder(
        parse_float=_parse_finite_float, parse_int=lambda word: _normalize_number(int(word)), parse_constant=_reject_json_constant
    )
    while (at := _skip_whitespace(text, at)) < len(text) and text[at] == "{":
        try:
            value, end = read.raw_decode(text, at)
        except (ValueError, RecursionError):
            return
        except OverflowError:
            raise UnreadableYaml("it has a number that is too large; put it in quotes", text.count("\n", 0, at) + 1, 1) from None
        if _SURROGATE_ESCAPE.search(text, at, end):  # of a letter that somebody cut in two: Go reads U+FFFD
            whole = json.dumps(value, ensure_ascii=False).encode("utf-16", "surrogatepass")
            value = json.loads(whole.decode("utf-16", "replace"))
        yield value, at, end
        at = end


def _reject_json_constant(word: str) -> None:
    """Raise ValueError for `NaN` and `Infinity`. Python's JSON module accepts these words, but in YAML they are strings."""
    raise ValueError(word)


def _parse_finite_float(word: str) -> Any:
    if math.isinf(float(word)):
        raise OverflowError
    return _normalize_number(float(word))


def _skip_whitespace(text: str, at: int) -> int:
    found = _SPACE.match(text, at)
    return found.end() if found else at


def dump_yaml_safe_json(value: object) -> str:
    """Return JSON that a YAML parser reads as the same value.

    YAML accepts no surrogate pairs, and requires escapes for control characters and line separators.
    """
    text = json.dumps(value, ensure_ascii=False)
    return re.sub("[\x7f-\x9f\u2028\u2029\ufeff\ufffe\uffff]", lambda found: f"\\u{ord(found[0]):04x}", text)


class NodeConverter:
    """Converts YAML nodes to JSON values. An alias gives the same Python object as its anchor."""

    twice = False
    """Whether a key may be there twice. Then the last one counts."""

    def __init__(self) -> None:
        self._made: dict[int, Any] = {}

    def of(self, node: Any) -> Any:
        """The value of a node. Raises UnreadableYaml."""
        if node.id == "scalar":
            return self.word(node)
        if id(node) not in self._made:
            mapping = node.id == "mapping"
            self._made[id(node)] = self._mapping(node) if mapping else [self.of(each) for each in node.value]
        return self._made[id(node)]

    def word(self, node: Any) -> Any:
        """Return the value of a scalar node. Raises UnreadableYaml."""
        found = _parse_scalar(node)
        if isinstance(found, float) and not math.isfinite(found):
            raise _build_node_error(node, "JSON has no such number; put it in quotes")
        return _normalize_number(found)

    def below(self, name: str, node: Any) -> Any:
        """Return the value of `node`, which is stored under the key `name` of a mapping. Raises UnreadableYaml."""
        return self.of(node)

    def _mapping(self, node: Any) -> dict[str, Any]:
        found: dict[str, Any] = {}
        own = set()
        for key, value in node.value:
            if key.value == "<<" and key.tag in (PLAIN, f"{TAG}merge"):
                # In their order: a merge takes the place of what stands before it. Of several the first counts.
                for each in reversed(value.value if value.id == "sequence" else [value]):
                    if each.id != "mapping":
                        raise _build_node_error(each, "`<<` merges mappings only")
                    found |= self.of(each)
                continue
            name = _parse_key(key)
            if name in own and not self.twice:
                alike = "" if key.value == name else f": `{key.value}` without quotes is that, too"
                raise _build_node_error(key, f"`{name}` is there twice{alike}")
            own.add(name)
            found[name] = self.below(name, value)
        return found


def _build_node_error(node: Any, why: str) -> UnreadableYaml:
    return UnreadableYaml(why, node.start_mark.line + 1, node.start_mark.column + 1)


def _parse_scalar(node: Any) -> Any:
    """Resolve a scalar node like Go's YAML reader, to None, a bool, an int, a float or a str. Raises UnreadableYaml."""
    text, kind = str(node.value), node.tag.removeprefix(TAG)
    if kind == "binary":
        try:
            return base64.b64decode("".join(text.split()), validate=True).decode()
        except ValueError:
            raise _build_node_error(node, "`!!binary` that is not text: remove the tag, the API takes base64") from None
    if node.tag == PLAIN:
        return _resolve_plain_scalar(text)
    if kind not in ("bool", "int", "float", "null"):
        return text  # of other tags nothing is known, and they are passed over
    found = _resolve_plain_scalar(text)
    types = {"bool": bool, "int": int, "float": (int, float), "null": type(None)}[kind]
    if not isinstance(found, types) or (isinstance(found, bool) and kind != "bool"):  # type: ignore[arg-type]
        raise _build_node_error(node, f"this is no `!!{kind}`")
    return found


def _resolve_plain_scalar(text: str) -> Any:
    if text in _NULL:
        return None
    if text in _YES or text in _NO:
        return text in _YES
    if _NON_FINITE.fullmatch(text):
        return math.nan if "n" in text[1:2].lower() else -math.inf if text[0] == "-" else math.inf
    plain = _BETWEEN.sub("", text) if text[0] == "." else text.replace("_", "")
    found: int | float | None = _parse_integer(plain) if text[0] in "-+0123456789" else None
    if found is None and text[0] in "-+.0123456789" and _FLOAT.fullmatch(plain) and math.isfinite(float(plain)):
        found = float(plain)
    return text if found is None else found


def _parse_integer(text: str) -> int | None:
    """Parse a decimal, hexadecimal, octal or binary integer. Returns None unless `text` is an integer of at most 64 bits."""
    found = _INT.fullmatch(text)
    if not found:
        return None
    sign, *digits = found.groups()
    value = next(int(each, base) for each, base in zip(digits, (16, 2, 8, 10), strict=True) if each)
    value = -value if sign == "-" else value
    return value if -(2**63) <= value < (2**63 if sign else 2**64) else None


def _normalize_number(value: Any) -> Any:
    """Convert a number to the type in which it is sent: int for a whole number that fits in 64 bits, otherwise float."""
    if isinstance(value, float) and value.is_integer() and -(2**63) <= value < 2**63:
        return int(value)
    return float(value) if isinstance(value, int) and not -(2**63) <= value < 2**63 else value


def _parse_key(node: Any) -> str:
    """Convert a mapping key to a string, because JSON has only string keys. Raises UnreadableYaml."""
    found = _parse_scalar(node) if node.id == "scalar" else None
    if found is None or (isinstance(found, int) and found >= 2**63):
        template = "`{{`: a template that nothing has filled in, or a text that needs quotes"
        raise _build_node_error(node, template if node.id == "mapping" else "a key that is not a string; put it in quotes")
    if isinstance(found, bool):
        return str(found).lower()
    return _format_float_key(found) if isinstance(found, float) else str(found)


def _format_float_key(value: float) -> str:
    """Format a float key such as `1.10` like Go does, as the shortest text that gives the same 32-bit float."""
    if not math.isfinite(value):
        return ".nan" if math.isnan(value) else ".inf" if value > 0 else "-.inf"
    try:
        (near,) = struct.unpack("f", struct.pack("f", value))
    except OverflowError:
        return ".inf" if value > 0 else "-.inf"
    text = next(text for size in range(17) if struct.pack("f", float(text := f"{near:.{size}e}")) == struct.pack("f", value))
    exponent = int(text.partition("e")[2])
    if -4 <= exponent < 6:
        digits = len(text.partition("e")[0].partition(".")[2])
        return f"{float(text):.{max(0, digits - exponent)}f}"
    return text
