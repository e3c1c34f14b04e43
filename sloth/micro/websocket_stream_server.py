"""The server side of a WebSocket stream. One frame is one message; an empty frame means that the client has finished."""

from __future__ import annotations

import asyncio
import time
from collections.abc import AsyncGenerator, AsyncIterator, Awaitable, Callable, Sequence
from contextlib import aclosing
from typing import Any

from sloth.micro.asgi_types_and_helpers import Message, Receive, Scope, Send, respond_fault
from sloth.micro.codecs import JSON, Codec, negotiate_codec
from sloth.micro.context import Context
from sloth.micro.encode_and_parse_arguments import Parameter
from sloth.micro.faults import Fault

RECHECK_SECONDS = 10.0
_WAITING_MESSAGES = 16  # then the client has to wait


class Stream:
    """The server side of one WebSocket connection."""

    def __init__(self, scope: Scope, receive: Receive, send: Send, max_bytes: int) -> None:
        self._scope, self._receive, self._send, self._max_bytes = scope, receive, send, max_bytes
        self._codec = JSON
        self._frames: asyncio.Queue[bytes] | None = None
        self._accepted = self._gone = False

    async def begin(self) -> None:
        """Wait for the handshake."""
        self._gone = (await self._receive())["type"] != "websocket.connect"

    async def accept(self, codecs: Sequence[Codec], accept: str) -> None:
        """Accept the WebSocket.

        The subprotocol (`msgpack`), which a browser can set, selects the codec, or else the Accept header does. Raises Fault
        (406).
        """
        named = {codec.media_type.partition("/")[2]: codec for codec in codecs}
        subprotocol = next((name for name in self._scope.get("subprotocols", ()) if name in named), None)
        self._codec = named[subprotocol] if subprotocol else negotiate_codec(accept, codecs)
        self._accepted = True
        await self._write({"type": "websocket.accept", **({"subprotocol": subprotocol} if subprotocol else {})})

    def read(self, parameter: Parameter) -> AsyncIterator[Any]:
        """Return an iterator over the client's decoded messages. The iterator raises Fault at an invalid message."""
        frames = self._frames = asyncio.Queue(_WAITING_MESSAGES)

        async def decode() -> AsyncIterator[Any]:
            while frame := await frames.get():
                yield parameter.decode(frame, self._codec)

        return decode()

    async def send_until_done(self, values: AsyncGenerator[Any], context: Context) -> None:
        """Send `values` until they end, the client disconnects, or the client's token expires or loses its signing key."""
        expires = context.caller.claims.get("exp") if context.caller else None
        tasks = [asyncio.create_task(self._write_all(values)), asyncio.create_task(self._listen())]
        if context.recheck:
            tasks.append(asyncio.create_task(_recheck_periodically(context.recheck)))
        try:
            timeout = min(expires - time.time(), 1e9) if isinstance(expires, (int, float)) else None
            done, _ = await asyncio.wait(tasks, timeout=timeout, return_when=asyncio.FIRST_COMPLETED)
        finally:
            for task in tasks:
                task.cancel()
            await asyncio.gather(*tasks, return_exceptions=True)
        if not done:
            raise Fault(401, "the token has expired", field="authorization")
        for task in done:
            task.result()

    async def close(self, code: int = 1000, reason: str = "") -> None:
        """Send the close frame."""
        await self._write({"type": "websocket.close", "code": code, "reason": reason})

    async def fail(self, fault: Fault) -> None:
        """Refuse the handshake, or close with the fault."""
        if not self._accepted:
            if "websocket.http.response" in (self._scope.get("extensions") or ()):
                return await respond_fault(self._scope, self._write, fault)
            await self._write({"type": "websocket.accept"})  # a close before it could say only 403
        await self.close(*fault.to_close())

    async def _write_all(self, values: AsyncGenerator[Any]) -> None:
        async with aclosing(values):
            async for value in values:
                data = self._codec.encode(value)
                await self._write(
                    {"type": "websocket.send", **({"bytes": data} if self._codec.binary else {"text": data.decode()})}
                )
                if self._gone:
                    return
                await asyncio.sleep(0)  # a generator that never waits must not keep the loop to itself

    async def _listen(self) -> None:
        while (message := await self._receive())["type"] == "websocket.receive":
            frame = message.get("bytes") or (message.get("text") or "").encode()
            if len(frame) > self._max_bytes:
                raise Fault(413, f"a message is larger than {self._max_bytes} bytes")
            if self._frames is not None:
                await self._frames.put(frame)
        self._gone = True

    async def _write(self, message: Message) -> None:
        if self._gone:
            return
        try:
            await self._send(message)
        except (OSError, RuntimeError):  # ASGI asks for the first, granian raises the second
            self._gone = True


async def _recheck_periodically(check: Callable[[], Awaitable[object]]) -> None:
    while True:
        await asyncio.sleep(RECHECK_SECONDS)
        await check()
