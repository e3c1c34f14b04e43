"""Expands `$` variable references in a text as Docker Compose does, but refuses a reference to an unset variable."""

from __future__ import annotations

import re
from collections.abc import Callable

MAX_VARIABLE_BYTES = 128 << 10  # Linux starts no process with a longer variable or argument, including the final NUL
MAX_VARIABLES_BYTES = 512 << 10  # together, because a Secret or ConfigMap holds 1 MiB
_NAME = "[A-Za-z_][A-Za-z0-9_]*+"
_DEFAULT = r"(?>\$\$|\$\{(?>\$\$|\$\{[^{}\n]*+\}|[^{}\n])*+\}|[^{}\n])*+"  # with two further levels of references
DOLLAR = re.compile(
    rf"\$\$|\$(?P<bare>{_NAME})|\$\{{(?:(?P<name>{_NAME})(?:(?P<operator>:?[-+?])(?P<word>{_DEFAULT}))?\}})?",
)


class TextError(ValueError):
    """Raised for a text that cannot be used. `problem` completes a sentence about the text, and never quotes a value."""

    def __init__(self, problem: str, advice: str) -> None:
        super().__init__(problem)
        self.problem, self.advice = problem, advice


class UnsetError(TextError):
    """A reference to a variable without a value."""


def interpolate(text: str, look_up: Callable[[str], str | None]) -> str:
    """Replace `$$` and the references. `look_up` returns None for a variable that is not set. Raises TextError."""
    size = 0

    def replace(found: re.Match[str]) -> str:
        nonlocal size
        value = _resolve_reference(found, look_up)
        size += len(value)
        check_variable_size(size)  # before the parts are joined, because each line can double a value
        return value

    return DOLLAR.sub(replace, text)


def _resolve_reference(found: re.Match[str], look_up: Callable[[str], str | None]) -> str:
    if found[0] == "$$":
        return "$"
    name, operator = found["bare"] or found["name"], found["operator"] or ""
    if not name:
        raise TextError("has a `${` that starts no valid reference", "write `${NAME}`, or `$$` for a literal `$`")
    value = look_up(name)
    if operator.startswith(":"):
        value = value or None
    if operator.endswith("+"):
        return "" if value is None else interpolate(found["word"], look_up)
    if value is not None:
        return value
    if operator.endswith("-"):
        return interpolate(found["word"], look_up)
    shown = name if found["name"] or name.isupper() else "NAME"  # in `pa$word`, the name is a part of a password
    advice = f"set {shown} in `env`, `secrets` or the `envFile`, or write `$$` for a `$` that the container should get"
    raise UnsetError(f"has a reference ${{{shown}}} to a variable without a value", advice)


def check_variable_size(size: int) -> None:
    """Raise TextError if a variable or an argument of `size` bytes is too large for a process to start."""
    if size >= MAX_VARIABLE_BYTES:
        raise TextError(f"exceeds the limit of {MAX_VARIABLE_BYTES >> 10} KiB", "put the content into one of the `files`")


def add_variable_size(total: int, name: str, value: str) -> int:
    """Add one variable's size to `total`, the size of all secret variables. Raises TextError if a limit is exceeded."""
    size = len(f"{name}={value}".encode())
    check_variable_size(size)
    if total + size > MAX_VARIABLES_BYTES:
        raise TextError(f"exceeds the limit of {MAX_VARIABLES_BYTES >> 10} KiB for all secret variables", "remove variables")
    return total + size
