"""Lets a handler send a partial response when an optional call fails."""

from __future__ import annotations

import asyncio
import logging
from collections.abc import Awaitable
from contextlib import nullcontext
from typing import TypeVar

from sloth.micro.context import current, deadline, remaining_seconds
from sloth.micro.faults import Fault

T = TypeVar("T")
D = TypeVar("D")
_DEADLINE_SHARE = 0.9  # of the time that is left; the rest is for sending the partial answer
log = logging.getLogger("sloth.micro")


async def optional(name: str, call: Awaitable[T], *, default: D, timeout: float | None = None) -> T | D:
    """Return the result of `call`. If the call fails or times out, return `default` and add `name` to `x-partial`."""
    left = remaining_seconds()
    seconds = min((it for it in (timeout, left and left * _DEADLINE_SHARE) if it is not None), default=None)
    try:
        with nullcontext() if seconds is None else deadline(seconds):
            async with asyncio.timeout(seconds):
                return await call
    except Exception as error:
        log.warning("the response lacks %s: %r", name, error, exc_info=not isinstance(error, (Fault, TimeoutError)))
        current().mark_partial(name)
        return default
