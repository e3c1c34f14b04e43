"""The one setting that stretches all time limits.

It applies where a limit is enforced, never where a step is written: so stamps, digests and saved plans do not depend on it.
"""

from __future__ import annotations

import math
import os
from collections.abc import Iterator
from contextlib import contextmanager

VARIABLE = "SLOTH_TIMEOUT_FACTOR"
OPTION = "--timeout-factor"
SHELL_FACTOR = f"${{{VARIABLE}:-1}}"  # for `$((30 * …))` in a step: an integer
LARGEST = 100
EXTENSION = 10  # a step that makes progress may take this many times its limit


def parse_factor(text: str) -> float:
    """The factor as users write it; empty means 1. Raises ValueError."""
    try:
        value = float(text.strip() or 1)
    except ValueError:
        value = math.nan
    if not 1 <= value <= LARGEST:
        raise ValueError(f"`{text}` is not a number from 1 to {LARGEST}")
    return value


def factor() -> float:
    """The factor of this process. Commands refuse an invalid one before they start; elsewhere it counts as 1."""
    try:
        return parse_factor(os.environ.get(VARIABLE, ""))
    except ValueError:
        return 1.0


@contextmanager
def factor_of(text: str) -> Iterator[None]:
    """Within the block this is the factor, also for processes that sloth starts; empty = leave it as it is."""
    before = os.environ.get(VARIABLE)
    if text:
        os.environ[VARIABLE] = text
    try:
        yield
    finally:
        if before is None:
            os.environ.pop(VARIABLE, None)
        else:
            os.environ[VARIABLE] = before


def stretched(seconds: float) -> float:
    """A time limit, multiplied by the factor."""
    return seconds * factor()


def with_larger_factor(command: str) -> str:
    """The command to type after a machine was too slow."""
    return f"{command} {OPTION} {min(LARGEST, math.ceil(factor()) * 3)}"
