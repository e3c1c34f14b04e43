"""When to send a request again, and how long to wait: full jitter, unless the server says how long (Retry-After)."""

from __future__ import annotations

import math
import random
import re
import time
from collections.abc import Callable, Iterator
from contextlib import AbstractContextManager, contextmanager
from contextvars import ContextVar
from functools import partial

import msgspec

from sloth.kube.request import is_dry_run, parse_request_subject
from sloth.kube.wire import Answer, Broken, Request
from sloth.model.timeout_factor import stretched

_RETRYABLE_STATUSES = frozenset({429, 502, 503, 504})
_NOT_STARTED_STATUSES = frozenset({429, 503})  # the server says that it did not begin: safe for every request
OUTAGE_SECONDS = 300.0  # for which a patient request waits: enough for the reboot of a single server
REFUSAL_SECONDS = 3.0  # for which a refusal is doubted, because a restart may have gone unnoticed
STARTUP_SECONDS = 20.0  # after an outage, in which the API server may still be loading roles and accounts
_BRIEF_SECONDS = 2.0  # a shorter wait is not mentioned
_STARTING = re.compile(rb"not yet ready to handle request")  # admission, until its caches are filled
# The statuses 403 and 500 also report a bad object, or a webhook for which callers have their own wait.
_ABOUT_OBJECT = re.compile(rb"is forbidden: (?![Uu]ser )|denied the request|failed calling webhook|failed to create typed")


class Policy(msgspec.Struct, frozen=True):
    """How often and after what delays a request is retried. Delays are in seconds; `draw(x)` returns a number from 0 to x."""

    attempts: int = 5
    first: float = 0.2
    longest: float = 15.0
    draw: Callable[[float], float] = partial(random.uniform, 0)

    def delay(self, request: Request, result: Answer | Broken, tried: int) -> float | None:
        """Seconds to wait before attempt `tried` + 1, or None: this result is final."""
        if tried >= self.attempts or not _can_retry(request, result):
            return None
        asked = _read_retry_after(result)
        # Full jitter (M. Brooker, "Exponential Backoff And Jitter"): clients that failed together do not come back together.
        return asked if asked is not None else self.backoff(tried)

    def backoff(self, tried: int) -> float:
        """Return a random delay up to the exponential bound for attempt number `tried`, counted from 1."""
        return self.draw(min(self.longest, self.first * 2 ** min(tried - 1, 30)))


DEFAULT = Policy()
_PAUSES = Policy(longest=2.0)


class OutageRetrier:
    """Retries the requests of a block throughout an outage of the API server, in addition to the client's retry policy."""

    def __init__(self, say: Callable[[str], None], seconds: float, repeats_writes: bool) -> None:
        self._say, self._seconds, self._repeats_writes = say, seconds, repeats_writes
        self.namespaces: set[str] = set()  # in which a request has been allowed
        self.lost_seconds = 0.0  # spent in outages
        self._failed_at = self._counted_until = -math.inf
        self._is_exhausted = self._has_told = False

    def note_success(self, request: Request) -> None:
        self.namespaces.add(parse_request_subject(request).namespace)
        self._is_exhausted = self._has_told = False

    def delay(self, request: Request, result: Answer | Broken, tried: int, began: float) -> float | None:
        """Return the seconds before the next attempt, or None to leave the decision to the client's policy."""
        now = time.monotonic()
        limit = self._choose_time_limit(request, result, now, began)
        if not limit or self._is_exhausted or not (self._repeats_writes or request.method == "GET" or is_dry_run(request)):
            return None
        if now - began >= limit:
            self._is_exhausted = True  # the requests of the cleanup must not each wait as long again
            return None
        if now - began > _BRIEF_SECONDS and not self._has_told:
            self._has_told = True
            why = result.why if isinstance(result, Broken) else f"HTTP {result.status}"
            self._say(f"waiting up to {limit:.0f} s for the API server ({why})")
        pause = _read_retry_after(result) or _PAUSES.backoff(tried)
        self.lost_seconds += max(0, now + pause - max(began, self._counted_until))  # parallel requests count once
        self._counted_until = max(now + pause, self._counted_until)
        return pause

    def _choose_time_limit(self, request: Request, result: Answer | Broken, now: float, began: float) -> float:
        subject = parse_request_subject(request)
        if isinstance(result, Broken):
            is_outage = bool(self.namespaces) and not result.certificate  # a server that never responded may not exist
        elif not (subject.kind or request.path in ("/api", "/apis")) or subject.is_connection or subject.subresource == "log":
            return 0  # such a response may come from a node, a pod or an extension
        elif _STARTING.search(result.body):
            is_outage = True
        elif _ABOUT_OBJECT.search(result.body):
            return 0
        else:
            is_outage = result.status in (500, *_RETRYABLE_STATUSES)
        if is_outage:
            self._failed_at = now
            return self._seconds
        is_refusal = isinstance(result, Answer) and result.status in (401, 403)
        if not is_refusal or (subject.namespace not in self.namespaces and self._failed_at < began):
            return 0
        return min(self._seconds, max(REFUSAL_SECONDS, self._failed_at + STARTUP_SECONDS - began))


PATIENCE: ContextVar[OutageRetrier | None] = ContextVar("patience", default=None)


@contextmanager
def retry_through_outages(
    say: Callable[[str], None], namespace: str = "", *, seconds: float | None = None, writes: bool = True
) -> Iterator[None]:
    """Let all requests of the block survive an outage. `namespace` is one in which the caller has just been allowed to read.

    With `writes`, even creations are repeated, so the caller must expect that the first attempt was carried out.
    """
    patience = OutageRetrier(say, stretched(OUTAGE_SECONDS) if seconds is None else seconds, writes)
    patience.namespaces |= {namespace} - {""}
    token = PATIENCE.set(patience)
    try:
        yield
    finally:
        PATIENCE.reset(token)


def retry_reads_briefly() -> AbstractContextManager[None]:
    """Let reads survive a transient error, so that the checks around a change do not fail the command."""
    return retry_through_outages(lambda _: None, seconds=_BRIEF_SECONDS, writes=False)


def suspend_outage_retries() -> AbstractContextManager[None]:
    """Suspend the retries during outages, for requests that may be refused or are not worth a wait."""
    return retry_through_outages(lambda _: None, seconds=0)


def count_outage_seconds() -> float:
    """Return the seconds that the current block has lost to outages. Controllers stall too, so timeouts exclude this time."""
    patience = PATIENCE.get()
    return patience.lost_seconds if patience else 0


def _can_retry(request: Request, result: Answer | Broken) -> bool:
    if isinstance(result, Broken):
        return not result.certificate and (request.repeatable or request.twice or not result.sent)
    return result.status in _RETRYABLE_STATUSES and (
        request.repeatable or (result.status in _NOT_STARTED_STATUSES and _read_retry_after(result) is not None)
    )


def _read_retry_after(result: Answer | Broken) -> float | None:
    """Return the Retry-After header in seconds, at most 60. A date, which API servers do not send, is ignored."""
    text = "" if isinstance(result, Broken) else result.headers.get("retry-after", "")
    return min(float(text), 60.0) if text.isascii() and text.isdigit() else None
