"""Holds the state of the current request: its deadline, its caller, the headers to forward, and the response's headers."""

from __future__ import annotations

import asyncio
import math
import re
import time
from collections.abc import Awaitable, Callable, Iterator, Mapping
from contextlib import contextmanager
from contextvars import ContextVar
from dataclasses import dataclass, field
from typing import Any
from urllib.parse import quote

from sloth.micro.faults import Fault

TIMEOUT_HEADER = "x-sloth-timeout-ms"
DRAINING_HEADER = "x-sloth-draining"  # in the answers of a replica that stops: clients leave it before it closes connections
PARTIAL_HEADER = "x-partial"
# In a 502 or 503 whose cause was retried already. It is the one header that keeps Envoy from retrying; clients obey it too.
NO_RETRY_HEADER = "x-envoy-ratelimited"
RETRIED = "sloth.retried"  # a key of ASGI's scope
PASSED_HEADERS = ("authorization", "x-request-id", "accept-language", "traceparent", "tracestate", "baggage")

_HEADER_NAME = re.compile(r"[\w!#$%&'*+.^`|~-]+", re.ASCII)
_VISIBLE = "".join(map(chr, range(0x20, 0x7F)))


@dataclass(frozen=True, slots=True)
class Caller:
    """The sender of the request, as identified by a guard."""

    subject: str
    roles: frozenset[str] = frozenset()
    claims: Mapping[str, Any] = field(default_factory=dict, repr=False)


@dataclass(frozen=True, slots=True)
class HeldEvent:
    """An event that waits for the end of a transaction."""

    name: str
    send: Callable[[], Awaitable[None]]


@dataclass(slots=True)
class Context:
    """One request or event. `headers` has names in lower case. A handler may set `status`."""

    headers: Mapping[str, str] = field(default_factory=dict, repr=False)
    passed: tuple[str, ...] = PASSED_HEADERS
    caller: Caller | None = None
    status: int = 0
    route: str = ""  # such as `GET /users/{id}`
    arguments: dict[str, Any] = field(default_factory=dict, repr=False)
    answer_headers: list[tuple[bytes, bytes]] = field(default_factory=list, repr=False)
    missing: tuple[str, ...] = ()  # parts that a partial answer lacks
    deadline: float | None = None  # on the clock of `time.monotonic`; lifted by the answer, for tasks that outlive the request
    scope: Mapping[str, Any] = field(default_factory=dict, repr=False)  # ASGI's
    held_events: list[HeldEvent] | None = field(default=None, repr=False)  # until a transaction ends
    timer: asyncio.Timeout | None = field(default=None, repr=False)  # cancels the handler at its deadline
    # Not in `caller`, which guards replace and handlers return.
    token: str = field(default="", repr=False)
    recheck: Callable[[], Awaitable[object]] | None = field(default=None, repr=False)  # raises Fault once the token has ended
    event_id: str = ""  # in an event's handler: the same in each repeat of the event
    dropped_call: str = field(default="", repr=False)  # the error for a call that async code did not await

    def set_header(self, name: str, value: str) -> None:
        """Set a response header. `set-cookie` adds a header; any other name replaces the existing header."""
        key, text = encode_header(name, value)
        if key in (b"content-length", b"content-type", b"transfer-encoding"):
            raise ValueError(f"{name} follows from the response and its codec")
        if key != b"set-cookie":
            self.answer_headers[:] = [header for header in self.answer_headers if header[0] != key]
        self.answer_headers.append((key, text))

    def refuse_dropped_call(self) -> None:
        """Raise TypeError if a call was not awaited, because the call may have been a check of the caller's permissions."""
        if self.dropped_call:
            raise TypeError(self.dropped_call)

    def mark_partial(self, *parts: str) -> None:
        """List these parts as missing in the response's `x-partial` header. A partial response is never cached."""
        self.missing = tuple(sorted({*self.missing, *parts}))


CONTEXT: ContextVar[Context | None] = ContextVar("sloth.micro.context", default=None)
# That of a `deadline` block. Apart from the context, because parallel calls of one request may each have their own.
DEADLINE: ContextVar[float | None] = ContextVar("sloth.micro.deadline", default=None)
# Set by `testing.acting_as` alone. It reaches only calls inside the process: no header stands for it.
ACTING_AS: ContextVar[Caller | None] = ContextVar("sloth.micro.acting_as", default=None)


def current() -> Context:
    """Return the context of the current request, or an empty context outside a request."""
    return CONTEXT.get() or Context()


def forbid_retry() -> None:
    """Tell the gateway and clients not to retry the current request if it fails, as its dependency was already retried."""
    if isinstance(scope := current().scope, dict):
        scope[RETRIED] = True


def remaining_seconds() -> float | None:
    """Seconds until the deadline, 0 when it has passed, None without one."""
    context = CONTEXT.get()
    ends = [end for end in (DEADLINE.get(), context.deadline if context else None) if end is not None]
    return max(0.0, min(ends) - time.monotonic()) if ends else None


@contextmanager
def deadline(seconds: float) -> Iterator[None]:
    """Limit the calls in this block to `seconds` in total, and never to more than the request has left."""
    token = DEADLINE.set(min(time.monotonic() + seconds, DEADLINE.get() or math.inf))
    try:
        yield
    finally:
        DEADLINE.reset(token)


def read_timeout(headers: Mapping[str, str]) -> float | None:
    """The seconds that the caller will wait, at most a day. Raises Fault (400)."""
    text = headers.get(TIMEOUT_HEADER)
    if text is None:
        return None
    if not text.isdecimal():
        raise Fault(400, f"{TIMEOUT_HEADER}: expected a whole number", code="malformed", field=TIMEOUT_HEADER)
    return min(float(text) / 1000, 86_400)


def outgoing_headers() -> dict[str, str]:
    """The headers that a call to another service carries: those passed on, and the time that is left."""
    context, left = CONTEXT.get(), remaining_seconds()
    headers = {name: context.headers[name] for name in context.passed if name in context.headers} if context else {}
    if left is not None:
        headers[TIMEOUT_HEADER] = str(int(left * 1000))
    return headers


def encode_header(name: str, value: str) -> tuple[bytes, bytes]:
    """Line breaks and all that is not ASCII are percent-encoded, so that a value never becomes a second header."""
    if not _HEADER_NAME.fullmatch(name):
        raise ValueError(f"{name!r} is not the name of a header")
    return name.lower().encode(), quote(value, safe=_VISIBLE, errors="replace").strip().encode()
