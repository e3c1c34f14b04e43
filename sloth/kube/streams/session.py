"""Carries a state machine's bytes over a socket for the sync client. Thread-safe: whichever thread waits does the I/O."""

from __future__ import annotations

import threading
import time
from collections import deque
from collections.abc import Callable, Iterator
from typing import TYPE_CHECKING, Protocol, TypeVar

from sloth.errors import ConnectError
from sloth.kube.streams.upgraded_socket import UpgradedSocket
from sloth.kube.streams.websocket_channels import Channels, Piece
from sloth.kube.streams.websocket_handshake import Upgrade, verify_handshake

if TYPE_CHECKING:
    import httpx2

    from sloth.kube._sync.transport import Transport

HIGH = 1024 * 1024  # bytes on their way out; more make the writer wait
CLOSE_SECONDS = 1.0  # seconds for what is still to be sent when a stream is closed


class Machine(Protocol):
    """The interface of the protocol state machines for exec and for port forwarding."""

    channels: Channels
    outgoing: bytearray
    what: str

    @property
    def over(self) -> bool:
        """Whether no more data will arrive."""

    def feed(self, data: bytes) -> list[Piece]:
        """Parse received bytes and return the pieces in them."""

    def close(self) -> None:
        """Queue the closing of the connection."""


M = TypeVar("M", bound=Machine)


class Session:
    """Runs one protocol state machine over one socket. Iterating yields the received pieces until the stream ends."""

    def __init__(self, machine: Machine, line: UpgradedSocket) -> None:
        self.machine, self.line = machine, line
        self._turn = threading.Lock()  # held by the thread that drives
        self._orders: deque[tuple[Callable[[], None], int]] = deque()
        self._count = threading.Lock()
        self._ordered = 0  # bytes of data in the orders
        self._received: deque[Piece] = deque()
        self._closed = False

    def order(self, work: Callable[[], None], size: int = 0) -> None:
        """Queue `work` for the thread that does the I/O, because only that thread may use the state machine.

        Blocks while much data is unsent. Without a `size`, this method never blocks, and may be called from a signal handler.
        """
        if size:
            with self._count:
                self._ordered += size
        self._orders.append((work, size))
        if self._turn.acquire(blocking=False):
            try:
                self._send()
            finally:
                self._turn.release()
        else:
            self.line.wake()
        while size and self.waiting > HIGH and not self.over:
            self._exchange_data(0.05, lambda: self.waiting <= HIGH)

    @property
    def waiting(self) -> int:
        """Bytes that were not sent yet."""
        return self._ordered + len(self.machine.outgoing) + self.line.waiting

    @property
    def over(self) -> bool:
        """Whether no more data will arrive. Buffered pieces may remain."""
        return self.machine.over or self._closed

    def take(self, seconds: float | None = None, low: int = -1) -> Piece | None:
        """The next piece; None at the end, when none came in that time, or when no more than `low` bytes wait to be sent."""
        deadline = None if seconds is None else time.monotonic() + seconds
        while not self._received and not self.over and self.waiting > low:
            left = None if deadline is None else deadline - time.monotonic()
            if left is not None and left <= 0:
                return None
            self._exchange_data(left, lambda: bool(self._received))
        try:
            return self._received.popleft()
        except IndexError:
            return None

    def __iter__(self) -> Iterator[Piece]:
        while (piece := self.take()) is not None:
            yield piece

    def _exchange_data(self, seconds: float | None, enough: Callable[[], bool]) -> None:
        """Send and receive once, and wait if nothing arrived. If another thread is doing the I/O, wait for that thread."""
        if not self._turn.acquire(timeout=-1 if seconds is None else seconds):
            return
        try:
            if enough() or self.over:
                return
            self._send()
            data = self.line.receive()
            if data is None:
                self.line.wait(seconds, writing=bool(self.machine.outgoing))
                self._send()
                data = self.line.receive()
            if data:
                self._received.extend(self.machine.feed(data))
            if self.line.over:
                self._received.extend(self.machine.feed(b""))
        finally:
            self._turn.release()

    def _send(self) -> None:
        while self._orders:
            work, size = self._orders.popleft()
            work()
            if size:
                with self._count:
                    self._ordered -= size
        self.line.send(self.machine.outgoing)

    def close(self) -> None:
        """Close the connection after the queued data has been sent, provided that the peer accepts the data."""
        if self._closed:
            return
        if not self.machine.over:
            self.order(self.machine.close)
            deadline = time.monotonic() + CLOSE_SECONDS
            while self.waiting and not self.over and time.monotonic() < deadline:
                self._exchange_data(0.05, lambda: not self.waiting)
        self._closed = True
        self.line.wake()
        with self._turn:
            self.line.close()


def opened(transport: Transport, request: Upgrade, make: Callable[[str], M]) -> tuple[Session, M]:
    """Upgrade a connection, and return a session and the state machine for the agreed protocol. Raises ApiError, ConnectError."""
    upgraded = transport.upgraded(request)
    try:
        machine = make(verify_handshake(request, upgraded.status, upgraded.headers))
        machine.channels.inside_tls = transport.connection.server.startswith("https:")
        return Session(machine, UpgradedSocket(upgraded)), machine
    except ConnectError:
        upgraded.close()
        raise


def protocol_of(request: Upgrade, response: httpx2.Response) -> str:
    """The protocol that was agreed on. Raises ConnectError."""
    return verify_handshake(request, response.status_code, {key.lower(): value for key, value in response.headers.items()})
