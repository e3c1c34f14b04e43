"""Observers of requests: the transport calls them before the first attempt and after the final answer."""

from __future__ import annotations

from collections.abc import Callable, Mapping
from typing import Protocol

import msgspec

from sloth.errors import SlothError
from sloth.kube.connection import Connection
from sloth.kube.request import Subject
from sloth.kube.wire import Request


class About(msgspec.Struct, frozen=True):
    """A request with its subject and connection. `plan` is the digest of the plan that the request belongs to, if any."""

    request: Request
    subject: Subject
    connection: Connection
    plan: str = ""


class Outcome(msgspec.Struct, frozen=True):
    """The result of a request. `status` 0 means no response, and `error` says why. With neither, the request was abandoned."""

    status: int = 0
    seconds: float = 0.0
    attempts: int = 0
    waited: float = 0.0  # seconds of them for the rate limit and between attempts
    error: SlothError | None = None
    headers: Mapping[str, str] = msgspec.field(default_factory=dict)

    @property
    def word(self) -> str:
        """The result in one word: a status, the code of a failure, or `given-up`."""
        return str(self.status) if self.status else self.error.code if self.error else "given-up"


class Begun(msgspec.Struct, frozen=True):
    """A started observation: `end` is called once with the outcome, and `headers` are added to the request."""

    end: Callable[[Outcome], None]
    headers: Mapping[str, str] = msgspec.field(default_factory=dict)


class Observer(Protocol):
    """Observes requests. An observer must be thread-safe, and may be shared by the clients of several clusters.

    An observer whose attribute `only_changes` is true is not called for read-only requests. If an observer has a method
    `before_pause`, that method is called between two attempts, and an exception from the method ends the request.
    """

    def waits(self, about: About) -> bool:
        """Return whether `begin` and `end` may block on a disk. If so, an event loop runs them in a thread."""
        ...

    def begin(self, about: About) -> Begun | None:
        """Start observing a request before it is sent, or return None to ignore it. An exception stops the request."""
        ...

    def flush(self) -> None:
        """Write out buffered data when a client is closed. May block on a disk."""
        ...
