"""Remembers responses while a plan is made, so that independent checks can read the same objects without more round trips."""

from __future__ import annotations

import time
from collections.abc import Callable, Hashable, Iterator
from contextlib import contextmanager
from contextvars import ContextVar

from sloth.errors import SlothError
from sloth.kube.request import is_dry_run, parse_request_subject
from sloth.kube.threads import outcomes
from sloth.kube.wire import Answer, Request

_LIFETIME = 10.0  # seconds; a question or a download may interrupt the planning
_REMEMBERED = {"GET": (200, 403, 404), "PATCH": (200, 201)}


class Snapshot:
    """The responses to reads and dry runs. The first real write ends the snapshot."""

    def __init__(self) -> None:
        self.has_ended = False
        self._answers: dict[Hashable, tuple[float, Answer]] = {}

    def find(self, sender: object, request: Request) -> Answer | None:
        """Return the earlier response to a request that is about to be sent."""
        if request.method != "GET" and not is_dry_run(request):
            self.has_ended = True
        found = None if self.has_ended else self._answers.get(_build_cache_key(sender, request))
        return found[1] if found and time.monotonic() - found[0] < _LIFETIME else None

    def keep(self, sender: object, request: Request, answer: Answer) -> None:
        is_object = not parse_request_subject(request).subresource  # a log or a proxied page is a probe, which callers repeat
        if not self.has_ended and is_object and answer.status in _REMEMBERED.get(request.method, ()):
            self._answers[_build_cache_key(sender, request)] = time.monotonic(), answer


def _build_cache_key(sender: object, request: Request) -> Hashable:
    return sender, request.method, request.target, request.body, frozenset(request.headers.items())


SNAPSHOT: ContextVar[Snapshot | None] = ContextVar("snapshot", default=None)


@contextmanager
def cache_reads() -> Iterator[None]:
    """Send equal reads and dry runs only once, until the block ends or writes. Call `end_snapshot` before polling."""
    outer = SNAPSHOT.get()
    token = SNAPSHOT.set(outer if outer and not outer.has_ended else Snapshot())
    try:
        yield
    finally:
        SNAPSHOT.reset(token)


def end_snapshot() -> None:
    """Send all further requests of the present block to the server."""
    if snapshot := SNAPSHOT.get():
        snapshot.has_ended = True


def read_ahead(*reads: Callable[[], object]) -> None:
    """Fill the snapshot in parallel. An error is left to the code that needs the response."""
    if (snapshot := SNAPSHOT.get()) and not snapshot.has_ended:
        outcomes(reads, SlothError)
