"""The timeout factor, the one setting that multiplies all time limits.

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
MAX_FACTOR = 100
EXTENSION = 10  # a step that makes progress may take this many times its limit


def parse_factor(text: str) -> float:
    """Parse the timeout factor as users write it; an empty text means 1. Raises ValueError."""
    try:
        value = float(text.strip() or 1)
    except ValueError:
        value = math.nan
    if not 1 <= value <= MAX_FACTOR:
        raise ValueError(f"`{text}` is not a number from 1 to {MAX_FACTOR}")
    return value


def get_timeout_factor() -> float:
    """Return this process's timeout factor. Commands reject an invalid factor before they start; elsewhere it counts as 1."""
    try:
        return parse_factor(os.environ.get(VARIABLE, ""))
    except ValueError:
        return 1.0


@contextmanager
def override_timeout_factor(text: str) -> Iterator[None]:
    """Set the timeout factor for the block, and for processes that sloth starts in it. An empty `text` changes nothing."""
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
    """Return a time limit multiplied by the timeout factor."""
    return seconds * get_timeout_factor()


def with_larger_factor(command: str) -> str:
    """Return `command` with a larger timeout factor, as a hint for when a machine was too slow."""
    return f"{command} {OPTION} {min(MAX_FACTOR, math.ceil(get_timeout_factor()) * 3)}"
