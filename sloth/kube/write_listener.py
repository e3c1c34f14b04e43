"""Notifies a caller of each object that the called code writes, whichever client that code uses."""

from __future__ import annotations

from collections.abc import Callable
from contextvars import ContextVar
from typing import Any

from sloth.kube.wire import Object

WRITE_LISTENER: ContextVar[Callable[[Any, Object], None] | None] = ContextVar("sloth.kube.write_listener", default=None)
"""Gets the object or patch that was sent, and the server's answer."""
