"""Defines routes that reach the API server other than through this machine's own network, such as through SSH."""

from __future__ import annotations

import socket
import ssl
import threading
from contextlib import suppress
from typing import Protocol


class Route(Protocol):
    """Provides connected sockets, over which TLS runs directly to the API server. Several threads may dial at once."""

    @property
    def server_name(self) -> str:
        """The name that the API server's certificate must have, where the connection itself names none."""

    def dial(self, seconds: float) -> socket.socket:
        """Return a blocking stream socket of any family, which the caller closes. `seconds` is the timeout of one attempt.

        Raises SlothError if there is no route to the server, so that an immediate retry is useless. Raises OSError if the attempt
        failed and may be retried.
        """

    def failed(self, why: str) -> None:
        """Handle a TLS failure on one of the route's sockets: an intermediary accepted the connection but led nowhere."""


def no_tls(route: Route | None, error: BaseException | None) -> None:
    """Report a failed TLS handshake to the route, unless the failure is a certificate verification error."""
    if route and error and not isinstance(error, ssl.SSLCertVerificationError):
        route.failed(str(error) or type(error).__name__)


def shut(sock: socket.socket) -> None:
    """End a connection: a thread that waits for bytes wakes up. Closing the socket would not wake it."""
    with suppress(OSError):
        socket.socket.shutdown(sock, socket.SHUT_RDWR)  # not that of SSLSocket, which the reader would go on without


async def dialled(route: Route, seconds: float) -> socket.socket:
    """Dial the route in a thread, so that the event loop is not blocked, and return the socket. Raises the route's errors."""
    import asyncio

    dial = _CancellableDial(route)
    try:
        return await asyncio.to_thread(dial.work, seconds)
    except asyncio.CancelledError:
        dial.give_up()
        raise


class _CancellableDial:
    """A dial in a thread that cannot be interrupted. If the caller has given up, the socket is closed when it arrives."""

    def __init__(self, route: Route) -> None:
        self._route = route
        self._lock = threading.Lock()
        self._made: socket.socket | None = None
        self._wanted = True

    def work(self, seconds: float) -> socket.socket:
        made = self._route.dial(seconds)
        with self._lock:
            self._made = made
            if not self._wanted:
                made.close()
        return made

    def give_up(self) -> None:
        with self._lock:
            self._wanted = False
            if self._made is not None:
                self._made.close()
