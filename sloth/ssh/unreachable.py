"""Remembers the nodes that timed out during a command, so that the command's next check does not wait for them again."""

from __future__ import annotations

import time
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from dataclasses import replace
from typing import NamedTuple

from sloth.errors import SlothError, is_silence
from sloth.model.node import Login
from sloth.model.timeout_factor import stretched

_FAILURE_LIFETIME = 300.0  # seconds; in a long command the node may have been repaired since
_HUNG = 30.0  # seconds; a connection that is lost sooner has broken, and is worth another try


class _Failure(NamedTuple):
    way: Login
    at: float
    error: SlothError


class UnreachableNodes:
    """The nodes that have timed out. Thread-safe if each node is used by one thread at a time.

    A node that has answered once is never given up: it may be restarting, or have work that must be undone.
    """

    def __init__(self, clock: Callable[[], float] = time.monotonic) -> None:
        self._clock = clock
        self._answered: set[str] = set()
        self._failures: dict[str, _Failure] = {}

    def note_answer(self, login: Login) -> None:
        """Record that a node has responded.

        If the node was unreachable, forget all failures, because the same fix, such as a firewall rule, may have fixed the other
        nodes too.
        """
        if login.node in self._failures:
            self._failures.clear()
        self._answered.add(login.node)

    @contextmanager
    def attempt(self, login: Login) -> Iterator[None]:
        """Remember a timeout that the block raises. For a login that `waits_once`, raise an earlier timeout instead."""
        way = replace(login, patience=0.0, waits_once=False)  # another address, host key or relay is worth a new try
        began = self._clock()
        earlier = self._failures.get(login.node)
        if login.waits_once and earlier and earlier.way == way and began - earlier.at < stretched(_FAILURE_LIFETIME):
            raise earlier.error
        try:
            yield
        except SlothError as error:
            has_broken = error.code == "connect/lost" and self._clock() - began < stretched(_HUNG)
            if is_silence(error) and not has_broken and login.node not in self._answered:
                self._failures[login.node] = _Failure(way, self._clock(), error)
            raise
