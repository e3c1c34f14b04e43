"""Connects to the API directly, and falls back to another route if that fails."""

from __future__ import annotations

import socket
import threading
from collections.abc import Callable
from typing import TYPE_CHECKING

from sloth.errors import SlothError

if TYPE_CHECKING:
    from sloth.ssh.api_tunnel import SshRoute

CONNECT_TIMEOUT = 3.0  # seconds for a connection; a firewall that drops packets costs them once


class DirectFirstRoute:
    """Connects to `host` and `port` directly until a connection fails, then through `detour`.

    `report` is called once with the reason.
    """

    def __init__(self, host: str, port: int, detour: SshRoute, report: Callable[[str], None]) -> None:
        self._host, self._port, self._detour, self._report = host, port, detour, report
        self._lock = threading.Lock()
        self._why = ""  # why not directly

    @property
    def server_name(self) -> str:
        """The API server's name, which is the same on both routes."""
        return self._detour.server_name

    def dial(self, seconds: float) -> socket.socket:
        """Open a connection. If the fallback route fails too, its error is raised with the reason for the fallback."""
        if not self._why:
            try:
                return self._connect_directly(min(seconds, CONNECT_TIMEOUT))
            except OSError as error:
                self._switch_to_fallback(str(error.strerror or error))
        try:
            return self._detour.dial(seconds)
        except SlothError as error:
            if self._why not in error.detail:
                error.detail = f"{error.detail}\n{self._why}".lstrip()
            raise

    def failed(self, why: str) -> None:
        """Treat an open port without a server behind it, such as a load balancer's, as a failed direct route."""
        if self._why:
            self._detour.failed(why)
        else:
            self._switch_to_fallback(why)

    def close(self) -> None:
        self._detour.close()

    def _connect_directly(self, seconds: float) -> socket.socket:
        sock = socket.create_connection((self._host, self._port), timeout=seconds)
        sock.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        sock.settimeout(None)
        return sock

    def _switch_to_fallback(self, why: str) -> None:
        with self._lock:
            if self._why:
                return
            self._why = f"cannot reach {self._host} port {self._port} ({why})"
        self._report(f"{self._why}: connecting through SSH; use --via-ssh to do so at once")
