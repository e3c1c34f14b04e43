"""Serves a service as an ASGI app: routes a request, runs the guards, binds arguments, calls the handler, encodes the result."""

from __future__ import annotations

import asyncio
import logging
import time
from collections.abc import AsyncGenerator, AsyncIterator, Awaitable, Callable
from contextlib import AsyncExitStack, aclosing, asynccontextmanager
from functools import partial
from typing import Any, TypeVar
from urllib.parse import parse_qs, quote

from sloth.micro.actions import Action, Guard, ServiceLike
from sloth.micro.asgi_types_and_helpers import ROUTE, Receive, Scope, Send, read_headers, respond
from sloth.micro.blocking_handlers import find_threads, needs_thread
from sloth.micro.codecs import negotiate_codec
from sloth.micro.context import (
    ACTING_AS,
    CONTEXT,
    PASSED_HEADERS,
    Context,
    read_timeout,
    remaining_seconds,
)
from sloth.micro.events import subscribe_all
from sloth.micro.faults import Fault
from sloth.micro.files import File
from sloth.micro.find_ignored_declarations import check_attribute
from sloth.micro.find_invalid_fields import create_fields_fault
from sloth.micro.guard_results import list_service_guards, make_guards_fail_closed
from sloth.micro.provision import open_provided_values
from sloth.micro.read_and_validate_routes import build_mistakes_error, locate_class
from sloth.micro.responses import Content, ErrorWriter, add_context_headers, encode_response
from sloth.micro.route_access_guards import build_rule_guards
from sloth.micro.router import Router
from sloth.micro.websocket_stream_server import Stream

T = TypeVar("T")
BODY_SECONDS = 60
log = logging.getLogger("sloth.micro")


class App:
    """The ASGI app of a service, for any ASGI server. Raises ConfigError that lists the mistakes in the service class."""

    def __init__(self, service: ServiceLike) -> None:
        self.service = service
        actions = service.actions()
        self._router = Router(actions)
        self._codecs = service.service_codecs
        self._passed = (*PASSED_HEADERS, *(name.lower() for name in service.pass_headers))
        self._threaded = {it.name for it in actions if needs_thread(service, it.name, it.recipes)}
        self._errors = ErrorWriter(service)
        self._guards = self._collect_guards()

    def _collect_guards(self) -> dict[str, list[Guard]]:
        """Map each action to its guards. Raises ConfigError for guards on the instance that would not run."""
        kind, own = type(self.service), vars(self.service)
        for name in own.keys() & {"guards", "service_guards"}:
            if reason := check_attribute(name, own[name], ["service_guards"]):
                raise build_mistakes_error(kind.__name__, [(locate_class(kind), f"{kind.__name__}: self.{name} {reason}")])
        shared = make_guards_fail_closed(list_service_guards(self.service))
        return {it.name: [*build_rule_guards(it.rules), *shared, *make_guards_fail_closed(it.guards)] for it in kind.actions()}

    async def __call__(self, scope: Scope, receive: Receive, send: Send) -> None:
        if scope["type"] == "lifespan":
            return await self._live(receive, send)
        context = Context(read_headers(scope), self._passed, ACTING_AS.get(), scope=scope)
        token = CONTEXT.set(context)
        try:
            if scope["type"] == "http":
                await self._serve_request(context, scope, receive, send)
            else:
                await self._serve_stream(context, scope, Stream(scope, receive, send, self.service.max_body_bytes))
        finally:
            CONTEXT.reset(token)

    @asynccontextmanager
    async def running(self) -> AsyncIterator[None]:
        """Run the service's start and stop hooks around the block, and keep its subscriptions active between them."""
        async with AsyncExitStack() as stack:
            await self.service.on_start()
            stack.push_async_callback(self.service.on_stop)
            stack.push_async_callback(find_threads(self.service).stop)
            self._guards = self._collect_guards()  # `on_start` may have set some
            await stack.enter_async_context(subscribe_all(self.service))
            yield

    async def _live(self, receive: Receive, send: Send) -> None:
        phase = "startup"
        await receive()
        try:
            async with self.running():
                await send({"type": "lifespan.startup.complete"})
                phase = "shutdown"
                await receive()
        except Exception:
            log.exception("%s failed in its %s", self.service.service_name(), phase)
            await send({"type": f"lifespan.{phase}.failed"})
        else:
            await send({"type": "lifespan.shutdown.complete"})

    def _match_route(self, context: Context, scope: Scope) -> tuple[Action, list[str]]:
        action, segments = self._router.find(scope.get("method", "GET"), scope.get("raw_path") or quote(scope["path"]).encode())
        scope[ROUTE], context.route, context.status = action.path, f"{action.method} {action.path}", action.status
        if action.websocket and scope["type"] == "http":
            raise Fault(426, "this route is a WebSocket", headers={"upgrade": "websocket"})
        if not action.websocket and scope["type"] != "http":
            raise Fault(400, "this route is not a WebSocket", field="upgrade")
        return action, segments

    async def _serve_request(self, context: Context, scope: Scope, receive: Receive, send: Send) -> None:
        try:
            action, segments = self._match_route(context, scope)
            seconds = _find_timeout(action, context)
            work = partial(self._build_response, action, segments, context, receive)
            headers, body = await (work() if seconds is None else _run_with_deadline(seconds, context, work))
            context.refuse_dropped_call()
        except (Exception, asyncio.CancelledError) as error:
            await self._errors.send(context, scope, send, _to_fault(error, context))
        else:
            await respond(scope, send, context.status, add_context_headers(headers, context), body)

    async def _build_response(self, action: Action, segments: list[str], context: Context, receive: Receive) -> Content:
        for guard in self._guards[action.name]:
            await guard(context)
        codec = self._codecs[0] if action.returns is File else negotiate_codec(context.headers.get("accept", ""), self._codecs)
        if action.body or action.form:
            context.arguments = await self._bind_with_body(action, segments, context, receive)
        else:
            context.arguments = action.read_arguments(segments, context.scope["query_string"], context.headers)
        encode = partial(encode_response, action, context, codec)
        if action.use:  # it may catch a failure or call twice, so each call has its own transaction
            return encode(
                await _run_middleware_chain(action, context, partial(self._call_handler, action, context, lambda value: value))
            )
        return await self._call_handler(action, context, encode)

    async def _call_handler(self, action: Action, context: Context, finish: Callable[[Any], T]) -> T:
        """Run the handler, then `finish` while the provided values are open, so that an unsendable response is rolled back."""
        handler = getattr(self.service, action.name)
        if action.name in self._threaded:
            bound = partial(handler, **context.arguments)
            return await find_threads(self.service).call(action.name, action.recipes, bound, finish)
        if not action.recipes:
            return finish(await handler(**context.arguments))
        async with open_provided_values(action.recipes, self.service, context) as values:
            return finish(await handler(**context.arguments | values))

    async def _call_stream(self, action: Action, context: Context) -> AsyncGenerator[Any]:
        handler = getattr(self.service, action.name)
        async with (
            open_provided_values(action.recipes, self.service, context, hold_events=False) as values,
            aclosing(handler(**context.arguments | values)) as messages,
        ):
            async for message in messages:
                context.refuse_dropped_call()
                yield action.shape(message)

    async def _bind_with_body(self, action: Action, segments: list[str], context: Context, receive: Receive) -> dict[str, Any]:
        """Read the arguments from the head and the body. Raises Fault; a 422 names the invalid fields of both together."""
        arguments, errors = {}, []
        try:
            arguments = action.read_arguments(segments, context.scope["query_string"], context.headers)
        except Fault as fault:
            if fault.status != 422:
                raise
            errors = fault.errors
        try:
            arguments |= action.read_body(await self._read_body(action, context, receive), context.headers, self._codecs)
        except Fault as fault:
            if not errors:
                raise
            errors += fault.errors
        if errors:
            raise create_fields_fault(errors)
        return arguments

    async def _read_body(self, action: Action, context: Context, receive: Receive) -> bytes:
        field = action.body.key if action.body else "form"
        limit, declared = action.max_body_bytes or self.service.max_body_bytes, context.headers.get("content-length", "")
        length = int(declared[:20]) if declared.isdecimal() else None
        parts, size, more = [], 0, True
        try:
            async with asyncio.timeout(BODY_SECONDS):
                while more and size != length and max(size, length or 0) <= limit:
                    message = await receive()
                    if message["type"] == "http.disconnect":
                        raise Fault(400, "the body was cut off", code="malformed", field=field)
                    parts.append(message.get("body", b""))
                    size, more = size + len(parts[-1]), message.get("more_body", False)
        except TimeoutError:
            raise Fault(408, f"the body timed out after {BODY_SECONDS} s", field=field) from None
        if max(size, length or 0) > limit:
            raise Fault(413, f"the body is larger than {limit} bytes", field=field)
        return b"".join(parts)

    async def _serve_stream(self, context: Context, scope: Scope, stream: Stream) -> None:
        await stream.begin()
        if tokens := parse_qs(scope["query_string"].decode("latin-1")).get("access_token"):  # a browser cannot set headers
            context.headers = {"authorization": f"Bearer {quote(tokens[0])}", **context.headers}
        try:
            action, segments = self._match_route(context, scope)
            for guard in self._guards[action.name]:
                await guard(context)
            await stream.accept(self._codecs, context.headers.get("accept", ""))
            context.arguments = action.read_arguments(segments, scope["query_string"], context.headers)
            if messages := action.find("messages"):
                context.arguments[messages.name] = stream.read(messages)
            seconds = _find_timeout(action, context)
            call = find_threads(self.service).stream if action.name in self._threaded else self._call_stream
            work = partial(_run_middleware_chain, action, context, lambda: stream.send_until_done(call(action, context), context))
            await (work() if seconds is None else _run_with_deadline(seconds, context, work))
        except (Exception, asyncio.CancelledError) as error:
            await stream.fail(_to_fault(error, context))
        else:
            await stream.close()


def _find_timeout(action: Action, context: Context) -> float | None:
    limits = [it for it in (action.timeout, read_timeout(context.headers), remaining_seconds()) if it is not None]
    return min(limits) if limits else None


async def _run_with_deadline(seconds: float, context: Context, work: Callable[[], Awaitable[Any]]) -> Any:
    """Cancel the work at its deadline, and never begin work whose caller has given up."""
    if seconds <= 0:
        raise Fault(504, "the deadline had passed before the request was handled")
    context.deadline, timeout = time.monotonic() + seconds, asyncio.timeout(seconds)
    try:
        async with timeout:
            context.timer = timeout
            return await work()
    except TimeoutError:
        if timeout.expired():
            raise Fault(504, f"timed out after {seconds:.3g} s") from None
        raise
    finally:
        context.timer = None
        if not timeout.expired():
            context.deadline = None


def _run_middleware_chain(action: Action, context: Context, call: Callable[[], Awaitable[Any]]) -> Awaitable[Any]:
    for middleware in reversed(action.use):
        call = partial(middleware, context, call)
    return call()


def _to_fault(error: BaseException, context: Context) -> Fault:
    """Convert an error to the Fault for the caller. Any error that is not a Fault is logged and becomes status 500."""
    if isinstance(error, asyncio.CancelledError) and (task := asyncio.current_task()) and task.cancelling():
        raise error  # else the handler awaited something that was cancelled
    cause = error
    if isinstance(error, BaseExceptionGroup) and error.split(Fault)[1] is None:  # of a TaskGroup
        while isinstance(cause, BaseExceptionGroup):
            cause = cause.exceptions[0]
    if isinstance(cause, Fault) and 300 <= cause.status <= 599:
        if cause.public:
            log.error("%s failed", context.route, exc_info=error)
        return cause.public or cause
    log.error("%s failed", context.route, exc_info=error)
    context.answer_headers.clear()  # they were meant for a success
    return Fault(500, "the service failed; its log says why")
