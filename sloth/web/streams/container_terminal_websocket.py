"""A process in a container on a WebSocket. Binary messages are its input and output, text messages are JSON.

← {"open": {"stdin": true, "tty": true}}    → {"resize": [80, 24]}    → {"eof": true}    ← {"end": null or an error, "exit": 0}

A browser reads its socket however far its terminal is behind, so the page asks for a `window`: no more output is sent until
{"drawn": BYTES} has confirmed the last. In turn each message for the process is confirmed by {"taken": 1}; a client that keeps
at most `MAX_UNCONFIRMED_INPUTS` of them unconfirmed never has its `drawn` stuck behind input that the process does not read.
"""

from __future__ import annotations

import asyncio
from typing import TYPE_CHECKING, Annotated

import msgspec
from fastapi import WebSocket, WebSocketDisconnect

from sloth.files.msgspec_thread_safety import prepare
from sloth.web.failures import Refusal
from sloth.web.streams.run_until_first_done import run_until_first_done

if TYPE_CHECKING:
    from sloth.kube.streams.process_async import AsyncProcess

MAX_UNCONFIRMED_INPUTS = 8  # static/streams/session.js has the same number
# Without a locale, bash takes each byte of a UTF-8 character for a key.
SHELL = (
    "sh",
    "-c",
    'export TERM=xterm-256color COLORTERM=truecolor LANG="${LANG:-C.UTF-8}"; command -v bash >/dev/null && exec bash; exec sh',
)
_Cells = Annotated[int, msgspec.Meta(ge=1, le=0xFFFF)]


class _Control(msgspec.Struct):
    resize: tuple[_Cells, _Cells] | None = None
    drawn: Annotated[int, msgspec.Meta(ge=0)] = 0
    eof: bool = False


class Terminal:
    """Relays input and output between a WebSocket and a process. With a `window` of 0, only TCP slows the output."""

    def __init__(self, socket: WebSocket, process: AsyncProcess, window: int) -> None:
        self._socket, self._process, self._window = socket, process, window
        self._input: asyncio.Queue[bytes | _Control] = asyncio.Queue(MAX_UNCONFIRMED_INPUTS)
        self._undrawn, self._drawn = 0, asyncio.Event()

    async def run(self) -> int:
        """Relay data until the process ends, and return the exit code. Raises SlothError or WebSocketDisconnect."""
        await run_until_first_done(self._send_output(), self._receive_messages(), self._write_input())
        return await self._process.wait()

    async def _send_output(self) -> None:
        async for piece in self._process:
            self._undrawn += len(piece.data)
            await self._socket.send_bytes(piece.data)
            while self._window and self._undrawn >= self._window:
                self._drawn.clear()
                await self._drawn.wait()

    async def _receive_messages(self) -> None:
        while (message := await self._socket.receive())["type"] == "websocket.receive":
            if message.get("bytes") is not None:
                await self._input.put(message["bytes"])
            elif (control := _parse_control_message(message["text"])).drawn:
                self._undrawn = max(0, self._undrawn - control.drawn)
                self._drawn.set()
            else:
                await self._input.put(control)
        raise WebSocketDisconnect

    async def _write_input(self) -> None:
        while True:
            item = await self._input.get()
            if isinstance(item, bytes):
                await self._process.write(item)
            elif item.resize:
                await self._process.resize(*item.resize)
            elif item.eof:
                await self._process.close_stdin()
            if self._window:
                await self._socket.send_json({"taken": 1})


def _parse_control_message(text: str) -> _Control:
    try:
        return msgspec.json.decode(text, type=prepare(_Control))
    except (msgspec.MsgspecError, RecursionError) as error:
        hint = "send input as binary messages"
        raise Refusal(422, "web/invalid-request", "the message is not valid", detail=str(error), hint=hint) from None
