"""Calls an ASGI app in this process: the same bytes, binding and guards as over a network."""

from __future__ import annotations

import asyncio
from collections.abc import Awaitable, Callable
from typing import Any
from urllib.parse import unquote

from sloth.micro.actions import Request
from sloth.micro.client.transport_protocol import Closed, Response, Socket, Transport, TransportError
from sloth.micro.loop_resources import cancel
from sloth.micro.registries import Endpoint

Message = dict[str, Any]
App = Callable[[Any, Any, Any], Awaitable[None]]


class MemoryTransport(Transport):
    """Calls an ASGI app in this process. The app runs in its own task, so its context variables do not reach the caller."""

    def __init__(self, app: App) -> None:
        self._app = app

    async def send(self, endpoint: Endpoint, method: str, request: Request) -> Response:
        incoming, sent = asyncio.Queue[Message](), list[Message]()
        incoming.put_nowait({"type": "http.request", "body": request.body or b""})

        async def collect(message: Message) -> None:
            sent.append(message)

        await asyncio.ensure_future(self._app(_build_scope("http", request) | {"method": method}, incoming.get, collect))
        if not sent:
            raise TransportError("the app sent no response", sent=True)
        headers = {name.decode().lower(): value.decode("latin-1") for name, value in sent[0].get("headers", ())}
        return Response(sent[0]["status"], headers, b"".join(each.get("body", b"") for each in sent[1:]))

    async def connect(self, endpoint: Endpoint, request: Request) -> Socket | Response:
        return _Socket(self._app, _build_scope("websocket", request))


def _build_scope(kind: str, request: Request) -> Message:
    path, _, query = request.target.partition("?")
    headers = request.headers | ({"content-length": str(len(request.body))} if request.body else {})
    return {
        "type": kind,
        "asgi": {"version": "3.0"},
        "http_version": "1.1",
        "scheme": "http" if kind == "http" else "ws",
        "path": unquote(path),
        "raw_path": path.encode(),
        "query_string": query.encode(),
        "headers": [(name.encode(), value.encode()) for name, value in headers.items()],
    }


class _Socket:
    """An in-memory WebSocket. Both queues are short, so that the fast side waits for the slow side, as over a network."""

    def __init__(self, app: App, scope: Message) -> None:
        self._to_app, self._from_app = asyncio.Queue[Message](16), asyncio.Queue[Message](16)
        self._to_app.put_nowait({"type": "websocket.connect"})
        self._task = asyncio.create_task(self._run(app, scope))

    async def _run(self, app: App, scope: Message) -> None:
        try:
            await app(scope, self._to_app.get, self._from_app.put)
        except Exception as error:
            await self._from_app.put({"type": "error", "error": error})
        else:
            await self._from_app.put({"type": "websocket.close", "code": Closed().code})

    async def send(self, frame: bytes | str) -> None:
        await self._to_app.put({"type": "websocket.receive", "text" if isinstance(frame, str) else "bytes": frame})

    async def receive(self) -> bytes | Closed:
        while (message := await self._from_app.get())["type"] == "websocket.accept":
            pass
        if message["type"] == "error":
            raise message["error"]
        if message["type"] == "websocket.send":
            return bytes(message.get("bytes") or (message.get("text") or "").encode())
        return Closed(message.get("code", 1000), message.get("reason") or "")

    async def close(self) -> None:
        await cancel(self._task)
