"""Copies bytes both ways between two sockets. One thread does it, because a TLS socket cannot be shared by two."""

from __future__ import annotations

import select
import socket
import ssl
from contextlib import suppress
from dataclasses import dataclass

_SIZE = 64 * 1024
_NOT_READY = (BlockingIOError, ssl.SSLWantReadError, ssl.SSLWantWriteError)


@dataclass
class _Direction:
    source: socket.socket
    target: socket.socket
    unsent: bytes = b""
    ended: bool = False

    def advance(self) -> bool:
        """Read or write once, and return whether anything happened."""
        try:
            if self.unsent:
                sent = self.target.send(self.unsent)
                self.unsent = self.unsent[sent:]
            else:
                self.unsent = self.source.recv(_SIZE)
                self.ended = not self.unsent
        except _NOT_READY:
            return False
        except OSError:
            # After a failed write, the other direction still has the target's last bytes to read, such as an exit code.
            self.ended = not self.unsent
            self.unsent = b""
        return True


def splice_sockets(client: socket.socket, server: socket.socket, early: bytes) -> None:
    """Copy until one side has closed and all its bytes are sent on. `early` was read from the server already."""
    directions = (_Direction(server, client, early), _Direction(client, server))
    client.setblocking(False)
    server.setblocking(False)
    while not any(direction.ended for direction in directions):
        progress = [direction.advance() for direction in directions]
        if not any(progress):
            _wait_until_ready(directions)
    _wait_for_client_close(client)


def _wait_for_client_close(client: socket.socket) -> None:
    """Wait until the client closes the connection.

    A ping to a closed socket would reset the connection, and discard the data that a slow client has not read yet.
    """
    with suppress(OSError):
        client.setblocking(True)
        client.shutdown(socket.SHUT_WR)
        while client.recv(_SIZE):
            pass


def _wait_until_ready(directions: tuple[_Direction, ...]) -> None:
    events: dict[socket.socket, int] = {}
    for direction in directions:
        sock, event = (direction.target, select.POLLOUT) if direction.unsent else (direction.source, select.POLLIN)
        events[sock] = events.get(sock, 0) | event
    poll = select.poll()
    for sock, event in events.items():
        poll.register(sock, event)
    poll.poll()
