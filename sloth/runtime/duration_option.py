"""The type of every option that takes a length of time. `sloth kube` has its own parser, with the same grammar."""

from __future__ import annotations

import inspect
from dataclasses import KW_ONLY, dataclass
from typing import Annotated, Any

import typer

from sloth.errors import UsageError
from sloth.model.durations import parse_duration


@dataclass(frozen=True)
class DurationOption:
    """Declares an option that takes `30s`, `1h30m` or a number of seconds: `Annotated[float, Duration("--every", …)]`.

    The command gets seconds. `verb` parses the value, not Typer, so that a refusal has its code and obeys `--output`.
    """

    name: str
    _: KW_ONLY
    help: str
    min: str = "0s"
    max: str = ""
    code: str = "usage/duration"
    empty_is_zero: bool = False

    def declare(self, parameter: inspect.Parameter) -> inspect.Parameter:
        """Return the parameter as a Typer option that takes text."""
        option = typer.Option(self.name, metavar="TIME", help=self.help)
        default = None if parameter.default is None else _format_default(parameter.default)
        return parameter.replace(annotation=Annotated[str | None, option], default=default)

    def parse(self, text: str) -> float:
        """Parse the typed duration, and return it in seconds. Raises UsageError."""
        if not text and self.empty_is_zero:
            return 0.0
        try:
            seconds = parse_duration(text.replace("min", "m"))  # `5min` is how services write it
        except ValueError:
            raise self._build_usage_error("a duration such as 90s or 1h30m", text, "30m") from None
        if seconds < parse_duration(self.min):
            raise self._build_usage_error(f"at least {self.min}", text, self.min)
        if self.max and seconds > parse_duration(self.max):
            raise self._build_usage_error(f"at most {self.max}", text, self.max)
        return seconds

    def _build_usage_error(self, wanted: str, text: str, example: str) -> UsageError:
        return UsageError(self.code, f"{self.name} must be {wanted}, not {text[:80]!r}", hint=f"use {self.name} {example}")


def find_durations(hints: dict[str, Any]) -> dict[str, DurationOption]:
    """Return the durations among a function's type hints, by parameter."""
    found = {}
    for name, hint in hints.items():
        for mark in getattr(hint, "__metadata__", ()):
            if isinstance(mark, DurationOption):
                found[name] = mark
    return found


def _format_default(seconds: float) -> str:
    """Format a default for `--help` in the largest unit that divides it evenly: `2m`, `30d`."""
    for unit in "dhm":
        count, rest = divmod(seconds, parse_duration(f"1{unit}"))
        if count and not rest:
            return f"{count:.0f}{unit}"
    return f"{seconds}".removesuffix(".0") + "s"
