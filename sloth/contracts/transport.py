"""Defines the interfaces for sending steps to a node."""

from __future__ import annotations

from collections.abc import Callable, Sequence
from contextvars import ContextVar
from typing import Protocol

from sloth.model.node import Login
from sloth.model.node_step_types import Result, Step

# `Session.run` calls this observer during uploads with the bytes sent so far and the total bytes in the batch. The first call
# reports 0 bytes sent.
upload_observer: ContextVar[Callable[[int, int], None]] = ContextVar("upload_observer", default=lambda sent, due: None)
# `Session.run` calls this observer about once a second with the step that the node is running.
step_observer: ContextVar[Callable[[Step], None]] = ContextVar("step_observer", default=lambda step: None)


class Session(Protocol):
    """A persistent connection to one node."""

    def run(self, steps: Sequence[Step]) -> Sequence[Result]:
        """Run the steps in order in a single round trip, and stop after the first failure.

        Returns a `Result` for each step that started, so the result of a failed step comes last. Raises ConnectError if the node
        is unreachable or has the wrong identity.
        """

    def close(self) -> None:
        """Close the connection. This is safe even if the connection was already lost."""


class Transport(Protocol):
    """Opens connections to nodes."""

    def open(self, login: Login) -> Session:
        """Connect and verify the host key. Raises ConnectError."""
