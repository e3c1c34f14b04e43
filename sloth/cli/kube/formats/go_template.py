"""Renders objects with a Go text/template, as `kubectl get -o go-template` does.

A field that is missing is printed as `<no value>`. kubectl adds the functions `exists` and `base64decode` (cli-runtime:
pkg/printers/template.go).
"""

from __future__ import annotations

import base64
import json
import re
from collections.abc import Callable, Iterator, Mapping, Sequence
from decimal import Decimal
from typing import Any

from sloth.cli.kube.formats.go_template_parser import Block, Call, Literal, Path, Pipeline, build_template_error, parse

__all__ = ["parse", "render"]

_VERB = re.compile(r"%(?P<flags>[-+# 0]*)(?P<width>\d*)(?:\.(?P<size>\d+))?(?P<verb>[a-zA-Z%])")
_TYPES = {str: "string", bool: "bool", int: "int", float: "float64", dict: "map[string]interface {}", list: "[]interface {}"}


class _Break(Exception):
    pass


class _Continue(Exception):
    pass


def render(template: Sequence[Any], item: Mapping[str, Any], *, strict: bool = False) -> str:
    """Render a parsed template for one object. With `strict`, a missing field is an error. Raises UsageError."""
    run = _Evaluator(item, strict)
    try:
        run.body(template, item)
    except RecursionError:
        raise build_template_error("the template is nested too deep") from None
    return "".join(run.written)


class _Evaluator:
    """Evaluates a template once. Holds the variable scopes, innermost last, and the output so far."""

    def __init__(self, root: Any, strict: bool) -> None:
        self.strict = strict
        self.scopes: list[dict[str, Any]] = [{"$": root}]
        self.written: list[str] = []

    def body(self, nodes: Sequence[Any], dot: Any) -> None:
        """Evaluate `nodes` in their own scope, with `dot` as the value of `.`."""
        self.scopes.append({})
        try:
            for node in nodes:
                if isinstance(node, str):
                    self.written.append(node)
                elif isinstance(node, Block):
                    self.block(node, dot)
                elif isinstance(node, Call):
                    raise _Break if node.function == "break" else _Continue
                else:
                    value = self.pipeline(node, dot)
                    self.written += [] if node.variables else ["<no value>" if value is None else format_go_value(value)]
        finally:
            self.scopes.pop()

    def block(self, node: Block, dot: Any) -> None:
        """Evaluate an `if`, `with` or `range` block."""
        self.scopes.append({})
        try:
            if node.word == "range":
                self.loop(node, dot)
                return
            value = self.pipeline(node.pipeline, dot)
            inner = value if node.word == "with" else dot
            self.body(node.body, inner) if _is_truthy(value) else self.body(node.other, dot)
        finally:
            self.scopes.pop()

    def loop(self, node: Block, dot: Any) -> None:
        """Evaluate a `range` block for each item of a list, or for each value of a map in the order of its keys."""
        names = node.pipeline.variables
        pairs = list(_iterate_range(self.pipeline(Pipeline(node.pipeline.commands), dot)))
        for key, value in pairs:
            self.scopes[-1].update(zip(names, (key, value) if len(names) > 1 else (value,), strict=False))
            try:
                self.body(node.body, value)
            except _Continue:
                continue
            except _Break:
                break
        if not pairs:
            self.body(node.other, dot)

    def pipeline(self, node: Pipeline, dot: Any) -> Any:
        """Return the value of a pipeline, and assign the value to the pipeline's variables."""
        value: Any = None
        for at, command in enumerate(node.commands):
            value = self.call(command, dot, (value,) if at else ())
        for name in node.variables:
            scope = self.scopes[-1] if node.declared else next((each for each in reversed(self.scopes) if name in each), None)
            if scope is None:
                raise build_template_error(f"undefined variable {name}")
            scope[name] = value
        return value

    def call(self, node: Call, dot: Any, last: tuple[Any, ...]) -> Any:
        """The value of a command."""
        if not node.function:
            if last:
                raise build_template_error("only functions can stand behind a `|`")
            return self.value(node.arguments[0], dot)
        if node.function in ("and", "or"):  # the others are not looked at once it is decided
            value: Any = None
            for each in (*node.arguments, *map(Literal, last)):
                value = self.value(each, dot)
                if _is_truthy(value) == (node.function == "or"):
                    break
            return value
        function = FUNCTIONS.get(node.function)
        if function is None:
            raise build_template_error(
                f"there is no function {node.function}", detail=f"known: and, or, {', '.join(sorted(FUNCTIONS))}"
            )
        arguments = [self.value(each, dot) for each in node.arguments]
        try:
            return function(*arguments, *last)
        except (TypeError, IndexError, ValueError) as error:
            raise build_template_error(f"{node.function}: {error}") from error

    def value(self, node: Any, dot: Any) -> Any:
        """The value of an argument."""
        if isinstance(node, Literal):
            return node.value
        if isinstance(node, Pipeline):
            return self.pipeline(node, dot)
        if isinstance(node, Call):
            return self.call(node, dot, ())
        found = dot
        if isinstance(node.base, Pipeline):
            found = self.pipeline(node.base, dot)
        elif node.base:
            scope = next((each for each in reversed(self.scopes) if node.base in each), None)
            if scope is None:
                raise build_template_error(f"undefined variable {node.base}")
            found = scope[node.base]
        return _resolve_field_path(found, node, self.strict)


def _resolve_field_path(value: Any, path: Path, strict: bool) -> Any:
    for name in path.fields:
        if strict and (value is None or (isinstance(value, dict) and name not in value)):
            raise build_template_error(f'map has no entry for key "{name}"')
        if value is None:
            return None
        if not isinstance(value, dict):
            raise build_template_error(f"can't evaluate field {name} in type {_TYPES[type(value)]}")
        value = value.get(name)
    return value


def _iterate_range(value: Any) -> Iterator[tuple[Any, Any]]:
    if isinstance(value, dict):
        yield from sorted(value.items())
    elif isinstance(value, list):
        yield from enumerate(value)
    elif isinstance(value, int) and not isinstance(value, bool):
        yield from ((each, each) for each in range(value))
    elif value is not None:
        raise build_template_error(f"range can't iterate over {format_go_value(value)}")


def _is_truthy(value: Any) -> bool:
    return bool(value)


def format_go_value(value: Any) -> str:
    """A value as Go's %v prints it."""
    if value is None:
        return "<nil>"
    if isinstance(value, bool):
        return str(value).lower()
    if isinstance(value, float):
        return _format_float(value)
    if isinstance(value, dict):
        return f"map[{' '.join(f'{key}:{format_go_value(each)}' for key, each in sorted(value.items()))}]"
    return f"[{' '.join(map(format_go_value, value))}]" if isinstance(value, list) else str(value)


def _format_float(value: float) -> str:
    """Format a float as its shortest exact text, with an exponent from 1e+06 up and below 1e-04 (strconv: %g)."""
    number = Decimal(repr(value)).normalize()
    sign, digits, exponent = number.as_tuple()
    scale = len(digits) - 1 + int(exponent)
    if not number or -4 <= scale < 6:
        return f"{number:f}"
    first, *rest = map(str, digits)
    mantissa = f"{first}.{''.join(rest)}" if rest else first
    return f"{'-' if sign else ''}{mantissa}e{scale:+03}"


def _go_sprint(*values: Any) -> str:
    """Join values like fmt.Sprint, with a space between two values if neither is a string."""
    found = ""
    for at, value in enumerate(values):
        found += " " if at and not isinstance(value, str) and not isinstance(values[at - 1], str) else ""
        found += format_go_value(value)
    return found


def _go_sprintf(text: str, *values: Any) -> str:
    """fmt.Sprintf, with the verbs that make sense for objects."""
    rest = list(values)

    def format_directive(found: re.Match[str]) -> str:
        verb = found["verb"]
        if verb == "%":
            return "%"
        if not rest:
            return f"%!{verb}(MISSING)"
        value = rest.pop(0)
        piece = _format_printf_verb(verb, value, found["size"])
        width, flags = int(found["width"] or 0), found["flags"]
        return (
            piece.ljust(width)
            if "-" in flags
            else piece.rjust(width, "0" if "0" in flags and not isinstance(value, str) else " ")
        )

    made = _VERB.sub(format_directive, text)
    extra = ", ".join(f"{_TYPES.get(type(each), 'nil')}={format_go_value(each)}" for each in rest)
    return f"{made}%!(EXTRA {extra})" if rest else made


def _format_printf_verb(verb: str, value: Any, size: str | None) -> str:
    number = isinstance(value, (int, float)) and not isinstance(value, bool)
    if verb == "v" or (verb == "s" and isinstance(value, (str, list, dict))):
        return format_go_value(value)[: int(size) if size and isinstance(value, str) else None]
    if verb == "q" and isinstance(value, str):
        return json.dumps(value, ensure_ascii=False)
    if verb == "t" and isinstance(value, bool):
        return format_go_value(value)
    if verb in "dxXob" and isinstance(value, int) and number:
        return f"{value:{verb}}"
    if verb in "feEgG" and isinstance(value, float):
        return _format_float(value) if verb == "g" and not size else f"{value:.{size or 6}{verb}}"
    return f"%!{verb}({_TYPES.get(type(value), 'nil')}={format_go_value(value)})"


def _index(value: Any, *keys: Any) -> Any:
    for key in keys:
        if isinstance(value, dict) and isinstance(key, str):
            value = value.get(key)
        elif isinstance(value, (list, str)) and isinstance(key, int):
            if not 0 <= key < len(value):
                raise build_template_error(f"index out of range: {key}")
            value = value[key]
        else:
            raise build_template_error(f"cannot index {_TYPES.get(type(value), 'nil')} with {_TYPES.get(type(key), 'nil')}")
    return value


def _exists(value: Any, *keys: Any) -> bool:
    """Whether `index` would find something (kubectl)."""
    for key in keys:
        there = (
            key in value
            if isinstance(value, dict)
            else isinstance(value, list) and isinstance(key, int) and 0 <= key < len(value)
        )
        if not there:
            return False
        value = value[key]
    return True


def _is_equal(one: Any, other: Any) -> bool:
    """Compare two values like Go's `eq`. Values of different types are an error, unless one of them is nil."""
    if one is not None and other is not None and type(one) is not type(other):
        raise build_template_error(
            "incompatible types for comparison", detail=f"{_TYPES.get(type(one))} and {_TYPES.get(type(other))}"
        )
    return bool(one == other)


def _is_less(one: Any, other: Any) -> bool:
    if type(one) is not type(other) or not isinstance(one, (str, int, float)):
        raise build_template_error(
            "incompatible types for comparison", detail=f"{_TYPES.get(type(one))} and {_TYPES.get(type(other))}"
        )
    return bool(one < other)


def _length(value: Any) -> int:
    return len(value.encode()) if isinstance(value, str) else len(value)


def _slice(value: Any, *ends: int) -> Any:
    return value[slice(*ends)] if len(ends) > 1 else value[ends[0] if ends else 0 :]


def _escape_html(*values: Any) -> str:
    import html

    return html.escape(_go_sprint(*values)).replace("&quot;", "&#34;").replace("&#x27;", "&#39;")


def _escape_url_query(*values: Any) -> str:
    from urllib.parse import quote_plus

    return quote_plus(_go_sprint(*values))


FUNCTIONS: Mapping[str, Callable[..., Any]] = {
    "not": lambda value: not _is_truthy(value),
    "eq": lambda one, *others: any(_is_equal(one, each) for each in others),
    "ne": lambda one, other: not _is_equal(one, other),
    "lt": _is_less,
    "ge": lambda one, other: not _is_less(one, other),
    "gt": lambda one, other: _is_less(other, one),
    "le": lambda one, other: not _is_less(other, one),
    "len": _length,
    "index": _index,
    "slice": _slice,
    "print": _go_sprint,
    "println": lambda *values: " ".join(map(format_go_value, values)) + "\n",
    "printf": _go_sprintf,
    "html": _escape_html,
    "js": lambda *values: json.dumps(_go_sprint(*values))[1:-1],
    "urlquery": _escape_url_query,
    "exists": _exists,
    "base64decode": lambda text: base64.b64decode(text, validate=True).decode(errors="replace"),
}
