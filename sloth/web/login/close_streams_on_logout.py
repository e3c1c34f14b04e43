"""Ends WebSockets and streamed responses when the caller's login ends, and when the server stops."""

from __future__ import annotations

import asyncio
import threading
from contextlib import suppress

from starlette.datastructures import Headers
from starlette.requests import HTTPConnection
from starlette.types import ASGIApp, Message, Receive, Scope, Send

from sloth.errors import SlothError
from sloth.web.login.identify_caller import Logins

_INTERVAL = 1.0  # seconds. Commands change the database too, so no event of this process would do.
_POLICY_VIOLATION = 1008  # RFC 6455, section 7.4.1


class StreamExpiryMiddleware:
    """ASGI middleware that ends a stream when its login ends. The checks also keep the ID token of an open stream fresh."""

    def __init__(self, app: ASGIApp, logins: Logins, stopping: threading.Event) -> None:
        self._app, self._logins, self._stopping = app, logins, stopping

    async def __call__(self, scope: Scope, receive: Receive, send: Send) -> None:
        if scope["type"] == "lifespan":
            return await self._app(scope, receive, send)
        limit, watch = asyncio.timeout(None), None

        async def send_watched(message: Message) -> None:
            nonlocal watch
            if watch and _is_stream_end(message):
                watch.cancel()
            elif _is_stream_start(message) and "caller" in scope["state"]:
                watch = asyncio.create_task(self._watch_login(HTTPConnection(scope), limit))
            await send(message)

        try:
            async with limit:
                await self._app(scope, receive, send_watched)
        except TimeoutError:
            if not limit.expired():
                raise
            close = {"type": "websocket.close", "code": _POLICY_VIOLATION, "reason": "the log-in has ended"}
            with suppress(OSError, RuntimeError):  # closed already
                await send(close if scope["type"] == "websocket" else {"type": "http.response.body"})
        finally:
            if watch:
                watch.cancel()

    async def _watch_login(self, connection: HTTPConnection, limit: asyncio.Timeout) -> None:
        with suppress(SlothError):  # nobody can tell who it is
            while not self._stopping.is_set():
                await asyncio.sleep(_INTERVAL)
                if await self._logins.identify(connection) != connection.state.caller:  # also with other groups
                    break
        limit.reschedule(0)


def _is_stream_start(message: Message) -> bool:
    if message["type"] == "http.response.start":
        return "content-length" not in Headers(raw=message.get("headers", []))
    return bool(message["type"] == "websocket.accept")


def _is_stream_end(message: Message) -> bool:
    return bool(
        message["type"] == "websocket.close" or (message["type"] == "http.response.body" and not message.get("more_body"))
    )
