"""Allows the request that records an interruption. After Ctrl-C, a run sends no other request."""

from __future__ import annotations

from collections.abc import Iterator
from contextlib import contextmanager
from contextvars import ContextVar

IS_LAST_WRITE: ContextVar[bool] = ContextVar("last_write", default=False)


@contextmanager
def allow_after_interrupt() -> Iterator[None]:
    """Send the requests of this block even after Ctrl-C. A second Ctrl-C still cancels them."""
    token = IS_LAST_WRITE.set(True)
    try:
        yield
    finally:
        IS_LAST_WRITE.reset(token)
