"""Provides a plain socket that leads to an HTTPS proxy, so that TLS to the API server can run inside the proxy's TLS."""

from __future__ import annotations

import asyncio
import socket
import threading
from concurrent.futures import Future
from contextlib import suppress

from sloth.net.tls_trust import create_tls_context

_SIZE = 64 * 1024


def dial_tls_proxy(address: tuple[str, int], seconds: float) -> socket.socket:
    """Return one end of a socket pair, whose other end a thread relays to the proxy over TLS. Raises OSError."""
    near, far = socket.socketpair()
    ready: Future[None] = Future()
    threading.Thread(target=lambda: asyncio.run(_relay_to_proxy(far, address, ready)), name="kube proxy", daemon=True).start()
    try:
        ready.result(seconds)
    except BaseException:
        near.close()
        raise
    return near


async def _relay_to_proxy(far: socket.socket, address: tuple[str, int], ready: Future[None]) -> None:
    try:
        there = await asyncio.open_connection(*address, ssl=create_tls_context())
        here = await asyncio.open_connection(sock=far)
    except Exception as error:
        far.close()
        ready.set_exception(error)
        return
    ready.set_result(None)
    await asyncio.gather(_copy_stream(here[0], there[1]), _copy_stream(there[0], here[1]))


async def _copy_stream(reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
    with suppress(OSError):
        while data := await reader.read(_SIZE):
            writer.write(data)
            await writer.drain()
    writer.close()
