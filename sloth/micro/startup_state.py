"""Tracks whether this process's services are starting.

During start-up, an outgoing call waits for the called service, which may also be starting.
"""

from __future__ import annotations

from collections.abc import Iterator
from contextlib import contextmanager

_names: list[str] = []


def is_starting() -> bool:
    return bool(_names)


@contextmanager
def mark_as_starting(name: str) -> Iterator[None]:
    """Mark the service `name` as starting for the duration of the block, in which its start hooks run."""
    _names.append(name)
    try:
        yield
    finally:
        _names.remove(name)
