"""Wraps an upgraded socket for the sync client. One thread at a time sends and receives, and any thread may wake that thread.

Only one thread does the I/O, because two threads must not read and write a TLS connection at once. The socket is non-blocking,
because a peer that cannot write also stops reading.
"""

from __future__ import annotations

import select
import socket
import ssl
import sys
from contextlib import suppress
from typing import TYPE_CHECKING

if TYPE_CHECKING:
    from sloth.kube.http_sync import Upgraded

CHUNK = 64 * 1024  # bytes at a time; why not more: `channels.FRAME_SIZE`
_WOULD_BLOCK_ERRORS = (BlockingIOError, ssl.SSLWantReadError, ssl.SSLWantWriteError)
_KEEPALIVE_OPTIONS = (
    ("TCP_KEEPIDLE", 15),
    ("TCP_KEEPINTVL", 10),
    ("TCP_KEEPCNT", 4),
)  # seconds, seconds, times: a silent peer is dead then


class UpgradedSocket:
    """The socket of an upgraded connection."""

    def __init__(self, upgraded: Upgraded) -> None:
        self._upgraded, self._early, self._sock = upgraded, upgraded.early, upgraded.sock
        self._sock.setblocking(False)
        enable_keepalive(self._sock)
        self._wake_reader, self._wake_writer = socket.socketpair()
        for each in (self._wake_reader, self._wake_writer):
            each.setblocking(False)
        self._half_sent = b""
        self.over = False

    def send(self, out: bytearray) -> None:
        """Send as many bytes as possible without blocking, and remove the sent bytes from `out`."""
        while (self._half_sent or out) and not self.over:
            if not self._half_sent:
                # TLS wants the very same bytes again after it could not send them.
                with memoryview(out) as view:
                    self._half_sent = bytes(view[:CHUNK])
                del out[:CHUNK]
            try:
                sent = self._sock.send(self._half_sent)
            except _WOULD_BLOCK_ERRORS:
                return
            except OSError:
                self._half_sent = b""
                return  # the other side went; what it said before is still to be read
            self._half_sent = self._half_sent[sent:]

    def receive(self) -> bytes | None:
        """Return the received bytes: empty at the end of the connection (`over`), or None if nothing has arrived yet."""
        if self._early:
            early, self._early = self._early, b""
            return early
        if self.over:
            return b""
        found: list[bytes] = []
        size = 0
        while size < CHUNK:  # TLS gives a record at a time, 16 KiB at most
            try:
                data = self._sock.recv(CHUNK)
            except _WOULD_BLOCK_ERRORS:
                break
            except OSError:
                data = b""
            if not data:
                self.over = True
                break
            found.append(data)
            size += len(data)
        return b"".join(found) if found or self.over else None

    @property
    def waiting(self) -> int:
        """The number of bytes that were accepted but not sent yet."""
        return len(self._half_sent)

    def wait(self, seconds: float | None, *, writing: bool) -> None:
        """Block until data may have arrived, `wake` is called, or pending data can be sent. With None, there is no timeout."""
        if self.over:
            return
        poll = select.poll()
        poll.register(self._sock, select.POLLIN | (select.POLLOUT if writing or self._half_sent else 0))
        poll.register(self._wake_reader, select.POLLIN)
        for handle, _ in poll.poll(None if seconds is None else seconds * 1000):
            if handle == self._wake_reader.fileno():
                with suppress(BlockingIOError):
                    self._wake_reader.recv(4096)

    @property
    def bell(self) -> int:
        """A file descriptor: a byte written to it does what `wake` does."""
        return self._wake_writer.fileno()

    def wake(self) -> None:
        """Interrupt the current `wait` in another thread, or the next `wait` if no thread is waiting."""
        with suppress(OSError):  # full: it is awake already; closed: nobody waits any more
            self._wake_writer.send(b"\0")

    def close(self) -> None:
        """End the connection. No other thread may be in `wait`."""
        self.over = True
        self._upgraded.close()
        self._wake_reader.close()
        self._wake_writer.close()


def enable_keepalive(sock: socket.socket) -> None:
    """Enable TCP keepalive, so that the system detects a dead peer on a connection that may be idle for hours.

    A Unix socket, which a `Route` may return, is skipped, because such a socket detects a dead peer by itself.
    """
    if sock.family == getattr(socket, "AF_UNIX", None):
        return
    sock.setsockopt(socket.SOL_SOCKET, socket.SO_KEEPALIVE, 1)
    if sys.platform == "linux":
        for name, value in _KEEPALIVE_OPTIONS:
            sock.setsockopt(socket.IPPROTO_TCP, getattr(socket, name), value)
