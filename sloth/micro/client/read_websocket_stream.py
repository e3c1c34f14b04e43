"""A WebSocket as an async iterator."""

from __future__ import annotations

import asyncio
from collections.abc import AsyncGenerator, AsyncIterator, Mapping
from typing import Any

from sloth.micro.client.call_with_retries import Method
from sloth.micro.client.transport_protocol import Closed, Socket
from sloth.micro.codecs import Codec
from sloth.micro.context import remaining_seconds
from sloth.micro.encode_and_parse_arguments import Parameter
from sloth.micro.faults import Fault
from sloth.micro.loop_resources import cancel


async def read_stream(method: Method, args: tuple[Any, ...], kwargs: Mapping[str, Any]) -> AsyncGenerator[Any, None]:
    """Yield the server's messages. Raises Fault, also if the connection is lost, so a cut stream never looks complete."""
    request = method.write_request(args, kwargs)
    socket = await method.connect(request)
    sender, parameter = None, method.action.find("messages")
    if parameter and request.messages is not None:
        sender = asyncio.create_task(_send_all(socket, parameter, request.messages, method.codec))
    try:
        while True:
            try:
                async with asyncio.timeout(remaining_seconds()):
                    frame = await _receive_frame(socket, sender)
            except TimeoutError:
                raise Fault(504, f"{method.action.name}: the deadline passed during the stream") from None
            if isinstance(frame, Closed):
                break
            yield method.decode(frame, method.codec.media_type)
        if frame.code != 1000:
            raise Fault.from_close(*frame)
    finally:
        if sender:
            await cancel(sender)
        await socket.close()


async def _receive_frame(socket: Socket, sender: asyncio.Task[None] | None) -> bytes | Closed:
    """Receive the next frame. Re-raises an error of the caller's iterator, or the server would wait forever for a message."""
    if sender is None or sender.done():
        if sender:
            sender.result()
        return await socket.receive()
    receiver = asyncio.create_task(socket.receive())
    try:
        await asyncio.wait([receiver, sender], return_when=asyncio.FIRST_COMPLETED)
        if not receiver.done():
            sender.result()
        return await receiver
    finally:
        receiver.cancel()


async def _send_all(socket: Socket, parameter: Parameter, messages: AsyncIterator[Any], codec: Codec) -> None:
    async for message in messages:
        data = parameter.encode(message, codec)
        await socket.send(data if codec.binary else data.decode())
        await asyncio.sleep(0)  # an iterator that never waits must not keep the answers from being read
    await socket.send(b"" if codec.binary else "")  # an empty frame says that no more come
