"""Makes a type safe for msgspec to decode in several threads."""

from __future__ import annotations

import threading
from typing import TypeVar

import msgspec

_Kind = TypeVar("_Kind")
_LOCK = threading.Lock()


def prepare(kind: _Kind) -> _Kind:
    """Return the type, after msgspec has analysed it.

    msgspec 0.22 shares its description of a dataclass before that is complete, and a second thread that reads it crashes Python.
    """
    with _LOCK:
        msgspec.json.Decoder(kind)
    return kind
