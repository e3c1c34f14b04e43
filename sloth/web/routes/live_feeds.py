"""Serves all live data of a browser tab over one WebSocket. Each feed has at most one unacknowledged frame."""

from __future__ import annotations

import asyncio
from collections.abc import Mapping
from contextlib import aclosing, suppress
from typing import Any

import msgspec
from fastapi import APIRouter, WebSocket, WebSocketDisconnect

from sloth.files.msgspec_thread_safety import prepare
from sloth.web.caller_and_session_types import Caller
from sloth.web.failures import Refusal, serialize_error
from sloth.web.feeds import FEEDS
from sloth.web.live_feed_types import FeedRequest
from sloth.web.route_dependencies import CallerDep, ServerDep, limit_rate
from sloth.web.shared_server_state import Server

MAX_FEEDS = 32
_INVALID_MESSAGE = 1007  # RFC 6455, section 7.4.1
router = APIRouter()


class _Control(msgspec.Struct):
    id: int
    open: str = ""
    drawn: int = 0
    close: bool = False


@router.websocket("/live")
async def live(socket: WebSocket, server: ServerDep, caller: CallerDep) -> None:
    """Subscribe to up to 32 feeds on one connection, with JSON messages.

    You choose each feed's `id`. The server sends the next frame only after your `drawn` message, and builds that frame from the
    latest state.

        → {"id": 7, "open": "rows", …}
        ← {"id": 7, "n": 1, …}
        → {"id": 7, "drawn": 1}
        ← {"id": 7, "n": 2, …}
        → {"id": 7, "close": true}
        ← {"id": 7, "end": null or an error}, if the feed ends by itself
    """
    await socket.accept()
    await _FeedConnection(socket, server, caller).serve()


class _FeedConnection:
    def __init__(self, socket: WebSocket, server: Server, caller: Caller) -> None:
        self._socket, self._server, self._caller = socket, server, caller
        self._open: dict[int, tuple[asyncio.Task[None], asyncio.Event]] = {}

    async def serve(self) -> None:
        async with asyncio.TaskGroup() as tasks:
            try:
                while (received := await self._socket.receive())["type"] == "websocket.receive":
                    self._handle_message(msgspec.json.decode(received.get("text") or received.get("bytes") or ""), tasks)
            except (msgspec.MsgspecError, RecursionError):
                await self._socket.close(_INVALID_MESSAGE, "the message is not valid")
            finally:
                for task, _ in self._open.values():
                    task.cancel()

    def _handle_message(self, message: Any, tasks: asyncio.TaskGroup) -> None:
        control = msgspec.convert(message, prepare(_Control))
        if (control.open or control.close) and control.id in self._open:
            self._open.pop(control.id)[0].cancel()
        if control.open:
            drawn = asyncio.Event()
            self._open[control.id] = tasks.create_task(self._run(control, message, drawn)), drawn
        elif control.drawn and control.id in self._open:
            self._open[control.id][1].set()

    async def _run(self, control: _Control, message: Mapping[str, Any], drawn: asyncio.Event) -> None:
        end = None
        try:
            self._check_feed_request(control.open)
            request, number = FeedRequest(self._server, self._caller, self._socket.state, message), 0
            with self._socket.app.state.metrics.feeds.labels(control.open).track_inprogress():
                async with aclosing(FEEDS[control.open](request)) as frames:
                    async for frame in frames:
                        number += 1
                        drawn.clear()
                        await self._send({**frame, "id": control.id, "n": number})
                        await drawn.wait()
        except Exception as error:
            end = serialize_error(error)
        self._open.pop(control.id, None)
        await self._send({"id": control.id, "end": end})

    def _check_feed_request(self, feed: str) -> None:
        limit_rate(self._socket, self._server.request_rate, "requests", self._caller.name)
        if feed not in FEEDS:
            raise Refusal(404, "web/invalid-request", "no such feed", hint=f"open one of: {', '.join(FEEDS)}")
        if len(self._open) > MAX_FEEDS:
            raise Refusal(429, "web/rate-limit", f"more than {MAX_FEEDS} feeds are open", hint="close one of them")

    async def _send(self, message: Mapping[str, Any]) -> None:
        with suppress(WebSocketDisconnect, RuntimeError):  # the tab is gone; `serve` learns it, too
            await self._socket.send_text(msgspec.json.encode(message).decode())
