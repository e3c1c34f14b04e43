"""Performs one client call, with its headers, deadline, circuit breaker and retries."""

from __future__ import annotations

import asyncio
import time
from collections.abc import Awaitable, Callable, Mapping
from typing import Any, TypeVar

from sloth.kube.retry import Policy
from sloth.micro.actions import Action, Request
from sloth.micro.client import metrics
from sloth.micro.client.circuit_breaker import Breaker, Circuit
from sloth.micro.client.endpoint_pool import Pool
from sloth.micro.client.options import ClientOptions
from sloth.micro.client.resolve_endpoint_pool import Target
from sloth.micro.client.transport_protocol import Response, Socket, TransportError
from sloth.micro.codecs import CODECS, JSON, find_body_codec
from sloth.micro.context import (
    DRAINING_HEADER,
    NO_RETRY_HEADER,
    PARTIAL_HEADER,
    TIMEOUT_HEADER,
    current,
    forbid_retry,
    outgoing_headers,
    remaining_seconds,
)
from sloth.micro.faults import Fault
from sloth.micro.files import File, parse_file_body
from sloth.micro.loop_resources import resources
from sloth.micro.registries import Endpoint
from sloth.micro.route_types_and_checks import parse_duration
from sloth.micro.startup_state import is_starting
from sloth.micro.tracing import inject, span

T = TypeVar("T")
TIMEOUT, RETRIES = 30.0, 2
_IDEMPOTENT = frozenset({"GET", "PUT", "DELETE"})
# What a foreign API still gets. `pass_headers` may name cookies or API keys, and baggage may say who the user is.
_NON_PERSONAL_HEADERS = frozenset({"x-request-id", "accept-language", "traceparent", "tracestate", TIMEOUT_HEADER})
_UNAVAILABLE = (502, 503)
_REFUSED = "call-refused"
_TIMED_OUT_SHARE = 0.9  # of its deadline: a call that is cancelled so late has timed out
_BACKOFF = Policy(first=0.1, longest=2)
_BREAKER = Breaker()


class Method:
    """One method of one client."""

    def __init__(self, target: Target, action: Action, options: ClientOptions, *, forward_token: bool) -> None:
        self.action, self.codec = action, options.get("codec", JSON)
        self._target, self._forward_token, self._token = target, forward_token, options.get("token")
        self._headers = {name.lower(): _check_header(name, text) for name, text in options.get("headers", {}).items()}
        self._breaker = options.get("breaker", _BREAKER)
        self._timeout = options.get("timeout") or (parse_duration(action.rules.timeout) if action.rules.timeout else TIMEOUT)
        self._retries = options.get("retries", RETRIES if action.rules.retries is None else action.rules.retries)
        sends_headers = self._headers or any(each.place == "header" for each in action.parameters)
        self._speaks_for_caller = forward_token and not (self._token or "authorization" in self._headers)
        self._may_have_key = bool(sends_headers) or not self._speaks_for_caller
        self._labels = target.name, action.name
        self._title = ".".join(self._labels)

    def write_request(self, args: tuple[Any, ...], kwargs: Mapping[str, Any]) -> Request:
        """The request for a call. Raises Fault (422), also if `remove("all")` would reach the route `/notes/all`."""
        request = self.action.to_request(args, kwargs, self.codec)
        if parameter := self.action.find("path"):
            reached, _ = self._target.router.find(self.action.method, request.target.partition("?")[0].encode())
            if reached is not self.action:
                raise parameter.refuse(f"this value leads to the route {reached.path}")
        return request

    async def call(self, args: tuple[Any, ...], kwargs: Mapping[str, Any]) -> Any:
        """Call the method and return its result. Raises Fault."""
        request = self.write_request(args, kwargs)

        def send(pool: Pool, endpoint: Endpoint, left: float) -> Awaitable[Response]:
            request.headers[TIMEOUT_HEADER] = str(int(left * 1000))
            return pool.transport.send(endpoint, self.action.method, request)

        response = await self._run(request, send)
        if missing := response.headers.get(PARTIAL_HEADER):
            current().mark_partial(*(part.strip() for part in missing.split(",")))
        if self.action.returns is type(None):
            return None
        if self.action.returns is File:
            return parse_file_body(response.body, response.headers)
        if not response.body:
            return self.decode(b"null", JSON.media_type)
        return self.decode(response.body, response.headers.get("content-type", ""))

    async def connect(self, request: Request) -> Socket:
        """Open a stream. The client's timeout applies only to opening the stream. Raises Fault."""
        opened = await self._run(request, lambda pool, endpoint, _: pool.transport.connect(endpoint, request))
        if isinstance(opened, Response):
            raise Fault(502, f"{self._title}: expected a WebSocket, got the status {opened.status}", code="bad-answer")
        return opened

    def decode(self, data: bytes, content_type: str) -> Any:
        """Decode a response. Raises Fault (502), since a response of the wrong type is not the mistake of our own caller."""
        try:
            if field := self.action.unreadable_field:
                raise TypeError(f"{field} is written under a name that it does not read; add that name with AliasChoices")
            return find_body_codec(content_type, (self.codec, *CODECS)).decode(data, self.action.returns)
        except (Fault, ValueError, ArithmeticError, RecursionError, TypeError) as error:
            reason = f"its type is {content_type[:100]!r}" if isinstance(error, Fault) else str(error)[:300]
            forbid_retry()
            raise Fault(502, f"{self._title}: the response cannot be read: {reason}", code="bad-answer") from None

    async def _run(self, request: Request, send: Callable[[Pool, Endpoint, float], Awaitable[T]]) -> T:
        start, status = time.monotonic(), "cancelled"
        attributes = {"peer.service": self._target.name, "http.request.method": self.action.method}
        try:
            with span(self._title, kind="client", attributes=attributes):
                self._add_headers(request.headers)
                result = await self._send_with_breaker(send)
            status = str(result.status) if isinstance(result, Response) else "101"
            return result
        except Exception as error:
            status = str(error.status) if isinstance(error, Fault) else "error"
            if isinstance(error, Fault) and self._was_this_service_refused(error):
                error.public = Fault(502, "a service that this one calls has refused it; the log says why", code=_REFUSED)
                forbid_retry()
            raise
        finally:
            metrics.CALLS.labels(*self._labels, status).inc()
            metrics.SECONDS.labels(*self._labels).observe(time.monotonic() - start)

    def _was_this_service_refused(self, fault: Fault) -> bool:
        """Return whether the callee refused this service rather than our caller, who would needlessly be told to log in again."""
        if fault.status == 401:
            return not (self._speaks_for_caller and fault.field == "authorization")
        return fault.status == 407 or (fault.status == 403 and self._may_have_key)

    def _add_headers(self, headers: dict[str, str]) -> None:
        """Add the outgoing headers. Arguments override the client's options, which override the forwarded headers."""
        passed = outgoing_headers()
        inject(passed)
        if token := current().token:  # wherever the login had it
            passed["authorization"] = f"Bearer {token}"
        if not self._forward_token:
            passed = {name: value for name, value in passed.items() if name in _NON_PERSONAL_HEADERS}
        passed.update(self._headers)
        if self._token:
            token = self._token() if callable(self._token) else self._token
            passed["authorization"] = _check_header("authorization", f"Bearer {token.strip()}")
        headers.update(passed | headers)

    async def _send_with_breaker(self, send: Callable[[Pool, Endpoint, float], Awaitable[T]]) -> T:
        """Apply the deadline and the circuit breaker."""
        inherited = remaining_seconds()
        seconds = self._timeout if inherited is None else min(inherited, self._timeout)
        if seconds <= 0:
            raise Fault(504, f"{self._title}: the deadline passed before the call")
        pool = self._target.find_pool()
        circuit = self._find_circuit(pool)
        if circuit and not circuit.admit():
            forbid_retry()
            raise Fault(503, f"{self._title}: not called, because its last calls failed", code="circuit-open")
        start = time.monotonic()
        # One impatient caller must not open the circuit for all.
        is_patient = seconds >= min(self._timeout, (self._breaker or _BREAKER).patience)
        try:
            try:
                async with asyncio.timeout(seconds):
                    result = await self._send_with_retries(pool, send, start + seconds)
            except TimeoutError:
                raise Fault(504, f"{self._title}: timed out after {seconds:.3g} s") from None
        except asyncio.CancelledError:  # the request's own deadline ends a hanging call first
            if is_patient and time.monotonic() - start >= _TIMED_OUT_SHARE * seconds:
                self._record_circuit_result(circuit, failed=True)
            raise
        except Fault as fault:
            if fault.status in _UNAVAILABLE:
                forbid_retry()
            # Without endpoints there is nobody to protect. Any caller's input may cause a 500 or a refusal.
            if fault.code != "no-endpoint" and (fault.status != 504 or is_patient):
                self._record_circuit_result(circuit, failed=502 <= fault.status <= 504 and fault.code != _REFUSED)
            raise
        self._record_circuit_result(circuit, failed=False)
        return result

    def _find_circuit(self, pool: Pool) -> Circuit | None:
        breaker = self._breaker
        return resources().share((pool, self.action.name, breaker), lambda: Circuit(breaker)) if breaker else None

    def _record_circuit_result(self, circuit: Circuit | None, *, failed: bool) -> None:
        if circuit and (failed or circuit.has_failures):
            circuit.record(failed=failed)
            metrics.CIRCUIT_OPEN.labels(*self._labels).set(circuit.is_open)

    async def _send_with_retries(self, pool: Pool, send: Callable[[Pool, Endpoint, float], Awaitable[T]], end: float) -> T:
        await pool.asked.wait()
        tried: list[Endpoint] = []
        retries = 0
        while True:
            endpoint = pool.choose(tried) or pool.choose()
            try:
                return await self._send_once(pool, endpoint, send, end)
            except _Unavailable as failure:
                fault, sent = failure.fault, failure.sent
            tried += [endpoint] if endpoint else []
            if sent and self.action.method not in _IDEMPOTENT:
                raise fault
            if is_starting() and not (sent or pool.has_untried_endpoint(tried)) and time.monotonic() + 1 < end:
                await asyncio.sleep(_BACKOFF.first)
                continue
            if sent or not pool.has_untried_endpoint(
                tried
            ):  # an endpoint that cannot be reached costs no retry while there are others
                retries += 1
                pause = _BACKOFF.backoff(retries) + float(fault.headers.get("retry-after", 0))
                if retries > self._retries or time.monotonic() + pause >= end:
                    raise fault
                await asyncio.sleep(pause)
            metrics.RETRIES.labels(*self._labels).inc()

    async def _send_once(
        self, pool: Pool, endpoint: Endpoint | None, send: Callable[[Pool, Endpoint, float], Awaitable[T]], end: float
    ) -> T:
        if endpoint is None:
            reason = "the registry cannot be read" if pool.problem else "the registry lists no endpoint"
            raise _Unavailable(Fault(503, f"{pool.name}: {reason}", code="no-endpoint"), pool.problem, sent=False)
        try:
            result = await send(pool, endpoint, max(0.0, end - time.monotonic()))
        except TransportError as error:
            pool.report(endpoint, healthy=False)
            fault = Fault(503, f"{self._title}: {'the connection was lost' if error.sent else 'cannot connect'}")
            raise _Unavailable(fault, f"{endpoint.url}: {error}", sent=error.sent) from None
        if isinstance(result, Response) and DRAINING_HEADER in result.headers:
            pool.report(endpoint, healthy=False)
        if not isinstance(result, Response) or result.status < 300 or result.status == self.action.status:
            return result
        fault = _read_fault(result)
        if fault.status in _UNAVAILABLE and not _was_retried(result):
            raise _Unavailable(fault, "", sent=True)
        raise fault


class _Unavailable(Exception):
    """A failed attempt that a retry may fix. `evidence` becomes a note, shown in tracebacks but never to the caller's caller."""

    def __init__(self, fault: Fault, evidence: str, *, sent: bool) -> None:
        self.fault, self.sent = fault, sent
        if evidence:
            fault.add_note(evidence)


def _was_retried(response: Response) -> bool:
    """Whether the callee or a gateway has tried again already. Only the layer next to a failure retries."""
    return NO_RETRY_HEADER in response.headers or response.headers.get("x-envoy-attempt-count", "1") != "1"


def _read_fault(response: Response) -> Fault:
    if response.status < 400:
        return Fault(502, f"the response is a redirect ({response.status}), which clients do not follow", code="bad-answer")
    fault = Fault.decode(response.status, response.body)
    wait = response.headers.get("retry-after", "")
    if wait.isascii() and wait.isdigit():
        fault.headers["retry-after"] = wait
    return fault


def _check_header(name: str, text: str) -> str:
    if not (name + text).isascii() or not (name + text).isprintable():
        raise ValueError(f"the header {name!r} takes printable ASCII only")
    return text
