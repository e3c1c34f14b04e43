"""Sends a request until its response is final, with credentials, rate limit, retries and one renewal after a 401.

If a client has observers or shared reads (`coalesce_reads`), they wrap the whole sequence of attempts.
"""

from __future__ import annotations

import math
import time
from collections.abc import AsyncIterator, Awaitable, Callable, Mapping, Sequence
from contextlib import asynccontextmanager
from functools import partial
from threading import Lock
from typing import TYPE_CHECKING, NoReturn, TypeAlias, TypeVar, cast

from sloth.errors import ConnectError, CredentialsError, SlothError
from sloth.kube.connection import Connection
from sloth.kube.http_async import FAULTS, Connections, Stream, Upgraded
from sloth.kube.request import parse_request_subject
from sloth.kube.retry import PATIENCE, Policy
from sloth.kube.tasks import aside, sleep
from sloth.kube.telemetry.observer import About, Begun, Observer, Outcome
from sloth.kube.wire import Answer, Broken, Request, ok
from sloth.model.secret import Secret

if TYPE_CHECKING:
    from sloth.kube.coalesce_reads import AsyncSharedReads
    from sloth.kube.credentials import Credentials

O = TypeVar("O")  # noqa: E741  what was opened
Send: TypeAlias = Callable[[Request], Awaitable[Answer | Broken]]
# The errors of an SSH route whose node is restarting.
_ROUTE_DOWN = ("connect/lost", "connect/no-banner", "connect/refused", "connect/unreachable", "kube/no-route", "kube/route-lost")


class Tally:
    """Counts the attempts of one request, and the seconds spent waiting between the attempts."""

    attempts = 0
    waited = 0.0


class AsyncTransport:
    """Requests to one API server as one user."""

    def __init__(
        self,
        connection: Connection,
        policy: Policy,
        rate: float,
        burst: int,
        observers: Sequence[Observer] = (),
        *,
        share_reads: bool = False,
        http2: bool = False,
    ) -> None:
        self.connection, self.policy, self.observers = connection, policy, tuple(observers)
        self._of_reads = [each for each in observers if not getattr(each, "only_changes", False)]
        self.observed = False
        """Whether observers were told of a request: then they may hold something back."""
        self._shared = _shared() if share_reads else None
        self._http2 = http2
        changing = connection.plugin or connection.token_file or connection.oidc or connection.username
        self._credentials = _credentials(connection) if changing else None
        self._every, self._burst, self._due = 1 / rate, burst / rate, -math.inf  # seconds
        self._lock = Lock()
        self._connections: Connections | None = None
        self._certificate: tuple[bytes, Secret] | None = None
        self._old: list[Connections] = []
        self._date = ("", 0.0)  # the last header `Date`, and the monotonic time of its arrival

    def read_clock(self) -> float:
        """Return the API server's Unix time without a request. Until the server has responded, return this computer's time."""
        from sloth.kube.workloads.times import read_http_date

        header, arrived = self._date
        date = read_http_date(header)
        return date.timestamp() + time.monotonic() - arrived if date else time.time()

    async def answer(self, request: Request, plan: str = "") -> Answer:
        """Return the final response, whatever its status. `plan` is the digest of the plan that the request belongs to.

        Raises ConnectError, CredentialsError.
        """
        # A GET only reads, unless something in the cluster stands behind it.
        observers = self._of_reads if request.method == "GET" and "/proxy" not in request.path else self.observers
        work: Callable[[], Awaitable[Answer]] = partial(self.attempts, request)
        if observers:
            work = partial(self._observe, observers, request, plan=plan)
        return await (self._shared.carry(request, work) if self._shared else work())

    async def _observe(self, observers: Sequence[Observer], request: Request, send: Send | None = None, plan: str = "") -> Answer:
        """Send a request with retries, and report its start and outcome to the observers. Raises the errors of both."""
        self.observed = True
        about = About(request, parse_request_subject(request), self.connection, plan)
        begun: list[tuple[bool, Begun]] = []
        tally, start = Tally(), time.monotonic()

        def outcome(answer: Answer | None = None, error: SlothError | None = None) -> Outcome:
            status, headers = (answer.status, answer.headers) if answer else (0, {})
            return Outcome(status, time.monotonic() - start, tally.attempts, tally.waited, error, headers)

        try:
            for observer in observers:
                slow = observer.waits(about)
                one = await aside(observer.begin, about) if slow else observer.begin(about)
                if one:
                    begun.append((slow, one))
                    request = request.with_headers(one.headers) if one.headers else request
            answer = await self.attempts(request, send, tally)
        except SlothError as error:
            await _end(begun, outcome(error=error))
            raise
        except BaseException:  # cancelled or interrupted: nothing can be awaited any more
            for _, one in reversed(begun):
                one.end(outcome())
            raise
        await _end(begun, outcome(answer))
        return answer

    async def attempts(self, request: Request, send: Send | None = None, tally: Tally | None = None) -> Answer:
        """Send a request until the response is final. `tally` counts the attempts. Raises ConnectError, CredentialsError."""
        tally = tally or Tally()
        who = await self._authorization()
        renewed, began = False, time.monotonic()
        patience = PATIENCE.get() if self.policy.attempts > 1 else None
        while True:
            with self._lock:  # a bucket of tokens, kept as the time at which it is empty
                now = time.monotonic()
                self._due = max(self._due, now - self._burst) + self._every
                delay: float | None = self._due - now
            if delay and delay > 0:
                tally.waited += delay
                await sleep(delay)
            tally.attempts += 1
            asked = request.with_headers(who) if who else request
            try:
                result = await (send(asked) if send else self._now().send(asked))
            except ConnectError as error:
                result = Broken(error.summary, sent=False)
                delay = patience.delay(request, result, tally.attempts, began) if patience and error.code in _ROUTE_DOWN else None
                if delay is None:
                    raise
                await self._pause(delay, tally)
                continue
            if isinstance(result, Answer) and result.status < 400:
                self._note_success(request, result)
                return result
            if isinstance(result, Answer) and result.status == 401 and not renewed:
                renewed = True
                again = await self._authorization(who)
                if again != who:  # the same credentials would be refused again
                    who = again
                    continue
            delay = patience.delay(request, result, tally.attempts, began) if patience else None
            if delay is None:
                delay = self.policy.delay(request, result, tally.attempts)
            if delay is None:
                return result if isinstance(result, Answer) else no_answer(result, request, self.connection.server)
            await self._pause(delay, tally)

    def _note_success(self, request: Request, answer: Answer) -> None:
        if date := answer.headers.get("date"):
            self._date = date, time.monotonic()
        if patience := PATIENCE.get():
            patience.note_success(request)

    async def _pause(self, seconds: float, tally: Tally) -> None:
        """Wait before the next attempt. Raises what an observer's `before_pause` raises."""
        for observer in self.observers:
            if before_pause := getattr(observer, "before_pause", None):
                before_pause()
        tally.waited += seconds
        await sleep(seconds)

    async def _authorization(self, refused: Mapping[str, str] | None = None) -> Mapping[str, str]:
        """Return the authentication headers. `refused` holds the headers that the server has just rejected with 401."""
        token = self.connection.token
        if self._credentials is None and refused is not None:
            self._credentials = _credentials(self.connection)  # they know what may be wrong with a certificate
        if self._credentials:
            who: Mapping[str, str] = await aside(self._credentials.headers, refused)
        else:
            who = {"Authorization": f"Bearer {token.reveal()}"} if token else {}
        if not all(text.replace("\t", " ").isprintable() for text in who.values()):
            raise CredentialsError(
                "kube/token-broken",
                f"cannot send the credentials for {self.connection.server}: they contain a line break or control character",
                detail="often a token in YAML that was written with `|`, or in a variable with its line end",
                hint="kubectl config view --raw --minify shows them",
            )
        return who

    @asynccontextmanager
    async def stream(self, request: Request, read: float) -> AsyncIterator[Body]:
        """Stream the response body. `read` is the timeout in seconds between bytes. Raises ApiError, ConnectError."""
        opened = _accepted(await self.try_stream(request, read), request)
        try:
            yield Body(opened, request, self.connection.server)
        finally:
            await opened.close()

    async def upgraded(self, request: Request) -> Upgraded:
        """Upgrade a connection and return it. The caller must close the connection. Raises ApiError, ConnectError."""
        return _accepted(await self.try_upgrade(request), request)

    async def try_stream(self, request: Request, read: float) -> Stream | Answer:
        """Open a stream, or return the server's refusal. Raises ConnectError."""
        return await self._opened(request, lambda wanted: self._now().open(wanted, read))

    async def try_upgrade(self, request: Request) -> Upgraded | Answer:
        """Upgrade a connection, or return the server's refusal. Raises ConnectError."""
        return await self._opened(request, lambda wanted: self._now().upgrade(wanted))

    async def _opened(self, request: Request, work: Callable[[Request], Awaitable[O | Answer | Broken]]) -> O | Answer:
        opened: list[O] = []

        async def send(wanted: Request) -> Answer | Broken:
            found = await work(wanted)
            if isinstance(found, (Answer, Broken)):
                return found
            opened.append(found)
            return Answer(200)

        answer = await self._observe(self.observers, request, send) if self.observers else await self.attempts(request, send)
        return opened[0] if opened else answer

    def _now(self) -> Connections:
        """Return the connections for the current client certificate, which a credential plugin may have replaced."""
        certificate = self._credentials.certificate() if self._credentials and self.connection.plugin else None
        with self._lock:
            if self._connections is None or certificate != self._certificate:
                if self._connections:
                    self._old.append(self._connections)  # requests may be under way on them
                self._connections = Connections(self.connection, certificate, http2=self._http2)
                self._certificate = certificate
            return self._connections

    async def close(self) -> None:
        """Close every connection."""
        with self._lock:
            closing = [*self._old, *([self._connections] if self._connections else ())]
            self._old, self._connections = [], None
        for each in closing:
            await each.close()
        for observer in self.observers if self.observed else ():
            await aside(observer.flush)


class Body:
    """A streamed response body; `stream` is its connection. Calling the object ends the stream and wakes a waiting thread."""

    def __init__(self, stream: Stream, request: Request, server: str) -> None:
        self.stream, self._request, self._server = stream, request, server

    def __call__(self) -> None:
        """End the stream."""
        self.stream.shut()

    async def __aiter__(self) -> AsyncIterator[bytes]:
        """Yield the chunks of the body. Raises ConnectError."""
        try:
            async for piece in self.stream:
                yield piece
        except FAULTS as error:
            no_answer(Broken(str(error) or type(error).__name__), self._request, self._server)


def _accepted(result: O | Answer, request: Request) -> O:
    """Return the opened stream or connection. Raises ApiError if the server sent an error response instead."""
    if isinstance(result, Answer):
        ok(result, request)
    return cast(O, result)


def no_answer(result: Broken, request: Request, server: str) -> NoReturn:
    """Raise the ConnectError for a request that got no response."""
    if result.certificate:
        raise ConnectError(
            "kube/certificate",
            f"the certificate of {server} does not match the kubeconfig",
            detail=result.why,
            hint="sloth kubeconfig --merge",
        )
    raise ConnectError(
        "kube/unreachable",
        f"{server} does not respond",
        detail=f"{request.describe()}: {result.why}",
        hint="sloth status",
    )


async def _end(begun: Sequence[tuple[bool, Begun]], outcome: Outcome) -> None:
    for slow, one in reversed(begun):
        if slow:
            await aside(one.end, outcome)
        else:
            one.end(outcome)


def _credentials(connection: Connection) -> Credentials:
    from sloth.kube.credentials import Credentials

    return Credentials(connection)


def _shared() -> AsyncSharedReads:
    from sloth.kube.coalesce_reads import AsyncSharedReads

    return AsyncSharedReads()
