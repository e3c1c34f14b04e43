"""Reads files with lines of NAME=VALUE."""

from __future__ import annotations

import io
import re
from collections.abc import Mapping
from pathlib import Path

from dotenv.parser import Binding, parse_stream
from dotenv.variables import Variable, parse_variables

from sloth.errors import ConfigError
from sloth.files.expand_dollar_variables import (
    MAX_VARIABLES_BYTES,
    TextError,
    UnsetError,
    add_variable_size,
    check_variable_size,
    interpolate,
)

_SINGLE_QUOTED = re.compile(r"[^=]*=\s*'((?>\\.|[^'\\])*+)'", re.DOTALL)
# Shells, Compose and dotenv libraries read the following forms differently.
_UNCLEAR_DOLLAR = re.compile(r"\\\$|\$[$(]")
_UNCLEAR_ESCAPE = re.compile(r"""[^=]*=\s*"(?>\\[^'0]|[^"\\])*+\\""")
_UNCLEAR_COMMENT = re.compile(r"""[^=]*=(?:[ \t]++#|[ \t]*+(?!["'])(?:(?! #).)*?\t#)""")
_QUOTE_DOLLAR = "put a value with a literal `$` into single quotes, and write one `$` there for each `$$` of a Compose file"


def read_secret_file(file: Path, *, strict: bool = False) -> dict[str, str]:
    """Read a `.env` file without using the shell's variables, which describe only this machine. Raises ConfigError.

    `strict` is for a file that another tool may have read so far: each value is the same as in Compose, or is refused.
    """
    values: dict[str, str] = {}
    total = 0
    for binding in parse_stream(io.StringIO(read_valid_env_text(file))):
        if binding.key is None:  # a comment
            continue
        if binding.value is None or not re.fullmatch(r"[\w.-]+", binding.key, re.ASCII):
            raise _build_env_error(f"{_format_location(file, binding)}: expected NAME=VALUE")
        try:
            value = _read_as_compose(binding, values) if strict else _read_as_dotenv(binding.value, values)
            total = add_variable_size(total, binding.key, value)
        except UnsetError:  # its message has a part of the value
            advice = f"; {_QUOTE_DOLLAR}" if strict else ""
            raise _build_env_error(
                f"{_format_location(file, binding)}: ${{...}} names a variable that no line above sets{advice}"
            ) from None
        except TextError as error:
            raise _build_env_error(f"{_format_location(file, binding)}: {binding.key} {error.problem}; {error.advice}") from None
        values[binding.key] = value
    if not values:
        raise _build_env_error(f"{file} has no variables")
    return values


def _read_as_compose(binding: Binding, values: Mapping[str, str]) -> str:
    written, value = binding.original.string, binding.value or ""
    if quoted := _SINGLE_QUOTED.match(written):
        return re.sub(r"\\(')|(\\.)", r"\1\2", quoted[1], flags=re.DOTALL)
    if _UNCLEAR_DOLLAR.search(value):
        raise TextError("has a `$` that programs read differently", _QUOTE_DOLLAR)
    if _UNCLEAR_ESCAPE.match(written):
        raise TextError("has a backslash that programs read differently", "remove it, or put the value into single quotes")
    if _UNCLEAR_COMMENT.match(written):
        raise TextError("has a comment that Compose takes for a part of the value", "move the comment to a line of its own")
    return interpolate(value, values.get)


def _read_as_dotenv(value: str, values: Mapping[str, str]) -> str:
    parts = list(parse_variables(value))
    if any(isinstance(part, Variable) and part.default is None and part.name not in values for part in parts):
        raise UnsetError("", "")
    pieces = [part.resolve(values) for part in parts]
    check_variable_size(sum(map(len, pieces)))
    return "".join(pieces)


def read_valid_env_text(file: Path) -> str:
    """Return the text of an env file after checking that every line parses. Raises ConfigError, which never quotes the text."""
    try:
        with file.open("rb") as stream:
            content = stream.read(MAX_VARIABLES_BYTES + 1)
        if len(content) > MAX_VARIABLES_BYTES:
            raise _build_env_error(f"{file} exceeds the limit of {MAX_VARIABLES_BYTES >> 10} KiB")
        text = io.TextIOWrapper(io.BytesIO(content), encoding="utf-8-sig").read()
    except UnicodeDecodeError:
        raise _build_env_error(f"{file} is not UTF-8") from None
    except OSError as error:
        raise _build_env_error(f"cannot read {file}: {error.strerror}") from None
    for binding in parse_stream(io.StringIO(text)):
        written = binding.original.string
        if binding.error or "\0" in written or {"=", ":"} & set(binding.key or ""):
            raise _build_env_error(f"{_format_location(file, binding)}: expected NAME=VALUE")
    return text


def _format_location(file: Path, binding: Binding) -> str:
    written = binding.original.string
    blank_lines = written.removesuffix(written.lstrip()).count("\n")
    return f"{file}:{binding.original.line + blank_lines}"


def _build_env_error(summary: str) -> ConfigError:
    return ConfigError("micro/invalid-env", summary, hint="sloth explain micro/invalid-env")
