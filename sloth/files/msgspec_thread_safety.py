"""Makes a type safe for msgspec to decode in several threads."""

from __future__ import annotations

import threading
from typing import TypeVar

import msgspec

_Kind = TypeVar("_Kind")
_LOCK = threading.Lock()


def prepare(kind: _Kind) -> _Kind:
    """Let msgspec analyse a type under a lock, so that several threads can decode the type safely. Return the type.

    msgspec 0.22 shares its description of a dataclass before the description is complete, and a second thread that reads the
    incomplete description crashes Python.
    """
    with _LOCK:
        msgspec.json.Decoder(kind)
    return kind
