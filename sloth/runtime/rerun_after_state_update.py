"""Restarts a command after this computer has fetched a newer state, because the command's plan was based on the old state."""

from __future__ import annotations

from collections.abc import Callable
from typing import TypeVar

from sloth.errors import CaughtUp

T = TypeVar("T")
_MAX_RESTARTS = 3


def restart_after_catch_up(work: Callable[[], T]) -> T:
    """Call `work`, and call it again if the state was updated meanwhile. `work` must load the spec and the record itself."""
    for _ in range(_MAX_RESTARTS):
        try:
            return work()
        except CaughtUp:  # `suppress` would turn ManyErrors into a plain group
            continue
    return work()
