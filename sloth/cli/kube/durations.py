"""Parses durations in option values, including kubectl's special values `--timeout=-1s` and `--wait=false`."""

from __future__ import annotations

import math
import re
from argparse import ArgumentTypeError

from sloth.cli.kube.declare_subcommands import Option
from sloth.model.durations import parse_duration

WEEK = 7 * 86400.0
DEFAULT_WAIT = 300.0  # seconds, where somebody wants to wait and does not say how long


def parse_seconds(given: str | float) -> float:
    """Read `90`, `90s`, `5m`, `1h30m`; a number is seconds; `-1s` is a week, as in kubectl. Raises ArgumentTypeError."""
    text = str(given)
    if re.fullmatch(r"-\d+(?:s|m|h)", text):
        return WEEK
    try:
        return parse_duration(text)
    except ValueError:
        raise ArgumentTypeError(f"`{text}` is not a duration; use 90, 90s, 5m or 1h30m") from None


def parse_whole_seconds(text: str) -> int:
    """Parse a duration for which kubectl takes an integer. A negative integer means the default. Raises ArgumentTypeError."""
    if re.fullmatch(r"[-+]?[0-9]+", text):
        return int(text)
    if text.startswith("-"):
        raise ArgumentTypeError(f"`{text}` is negative; use -1 for the default")
    return math.ceil(parse_seconds(text))  # up: a grace period of 0 kills at once


def parse_wait_value(given: str | float) -> float:
    """Read the value of `--wait`: a duration, or `true` and `false` as in kubectl. Raises ArgumentTypeError."""
    words = {"true": DEFAULT_WAIT, "false": 0.0}
    return words[str(given)] if str(given) in words else parse_seconds(given)


def build_wait_option(what: str) -> Option:
    """Return the `--wait` option of a subcommand. `what` completes the help text "Wait up to this long until …"."""
    text = f"Wait up to this long until {what}."
    return Option("--wait", read=parse_wait_value, metavar="TIME", help=text)
