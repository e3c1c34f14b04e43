"""Counts the round trips of a run."""

from __future__ import annotations

import threading
from collections.abc import Callable, Sequence
from dataclasses import dataclass

from sloth.contracts.transport import Session, Transport
from sloth.errors import ConnectError
from sloth.model.node import Login
from sloth.model.node_step_types import Result, Step


@dataclass
class _CountedSession:
    """A session that reports its new round trips after each batch."""

    real: Session
    report: Callable[[int], None]

    def run(self, steps: Sequence[Step]) -> Sequence[Result]:
        before = getattr(self.real, "round_trips", 0)
        try:
            return self.real.run(steps)
        finally:
            self.report(getattr(self.real, "round_trips", 0) - before)

    def close(self) -> None:
        self.real.close()


class CountingTransport:
    """A transport that counts the batches per node. It keeps no session, because a closed one still holds a thread's stack."""

    def __init__(self, real: Transport) -> None:
        self._real = real
        self._lock = threading.Lock()
        self.round_trips: dict[str, int] = {}  # the requests sent to each node that was reached
        self.has_failed = False  # some node did not let it in

    def open(self, login: Login) -> Session:
        """Open a session and count its batches."""
        try:
            session = self._real.open(login)
        except ConnectError:
            self.has_failed = True
            raise
        self._add_round_trips(login.node, 0)
        return _CountedSession(session, lambda count: self._add_round_trips(login.node, count))

    def _add_round_trips(self, node: str, count: int) -> None:
        with self._lock:  # a new mapping, so that a result keeps the numbers of its moment
            self.round_trips = {**self.round_trips, node: self.round_trips.get(node, 0) + count}
