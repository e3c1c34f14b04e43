"""Ends an ASGI app's server-sent event streams when the service stops. A browser then reconnects to another replica."""

from __future__ import annotations

import asyncio
from functools import partial

from sloth.micro.asgi_types_and_helpers import Message, Scope, Send


class EventStreams:
    """The open event streams of one app. granian reports a response's end as `http.disconnect`, which stops the app's sending."""

    def __init__(self) -> None:
        self.open: set[Send] = set()
        self._closing = False

    def wrap(self, scope: Scope, head: Message, send: Send) -> Send:
        """Return the `send` function for a response, wrapped if the response is an event stream.

        A POST is left to finish, because its events are one response that no client requests again.
        """
        media_type = next((value for name, value in head["headers"] if name.lower() == b"content-type"), b"")
        is_stream = scope.get("method") == "GET" and media_type.startswith(b"text/event-stream")
        return partial(self._send_stream_message, send) if is_stream else send

    async def close(self) -> None:
        """End the open streams, and those that begin later."""
        self._closing = True
        while self.open:
            await self.open.pop()({"type": "http.response.body", "body": b""})

    async def _send_stream_message(self, send: Send, message: Message) -> None:
        if message["type"] == "http.response.start":
            await send(message)
            self.open.add(send)
            if self._closing:
                await self.close()
        elif send in self.open:
            if not message.get("more_body"):
                self.open.remove(send)
            await send(message)
        else:
            await asyncio.sleep(0)  # a generator that never waits must not keep the loop to itself
