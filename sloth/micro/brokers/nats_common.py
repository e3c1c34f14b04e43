"""Constants and helpers that are shared by NATS with and without JetStream."""

from __future__ import annotations

from nats import errors
from nats.aio.client import Client

from sloth.micro.brokers.broker_protocol import Message

PREFIX = "sloth.events."
FAILURES = (errors.Error, OSError)
RESPONSE_SECONDS = 5
_HEADER_FRAME = 16  # bytes around the headers, which count towards the server's limit


def check_message_size(client: Client, message: Message, spare: int = 0) -> None:
    """Raise ValueError for a message so large that the server would close the connection.

    The library counts only the data, not the headers.
    """
    size = len(message.data) + _HEADER_FRAME + sum(len(f"{k}: {v}\r\n".encode()) for k, v in message.headers.items())
    if size > client.max_payload - spare:
        raise ValueError(f"it has {size} bytes, and the broker takes {client.max_payload - spare}")


async def flush_to_server(client: Client) -> None:
    """Wait until the server has read everything sent. Flushes twice, as the library sends its PING before queued data."""
    await client.flush(RESPONSE_SECONDS)
    await client.flush(RESPONSE_SECONDS)
    if not client.is_connected:
        raise errors.ConnectionClosedError
