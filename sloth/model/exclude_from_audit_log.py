"""Marks the requests that sloth sends for itself, so that the audit log does not show them as a person's actions."""

from __future__ import annotations

from collections.abc import Iterator
from contextlib import contextmanager
from contextvars import ContextVar

IS_BOOKKEEPING: ContextVar[bool] = ContextVar("bookkeeping", default=False)
IS_PROBE: ContextVar[bool] = ContextVar("probe", default=False)


@contextmanager
def exclude_from_audit_log() -> Iterator[None]:
    """Keep the requests of this block out of sloth's audit log."""
    token = IS_BOOKKEEPING.set(True)
    try:
        yield
    finally:
        IS_BOOKKEEPING.reset(token)


@contextmanager
def mark_as_probes() -> Iterator[None]:
    """Mark the calls of this block as sloth's own probes, which connect to a pod only to read something."""
    token = IS_PROBE.set(True)
    try:
        yield
    finally:
        IS_PROBE.reset(token)
