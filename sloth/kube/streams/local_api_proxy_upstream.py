"""Sends another program's requests to the API server, with a client's credentials, route and audit log."""

from __future__ import annotations

import math
import threading
from collections.abc import Callable
from dataclasses import replace

from sloth.kube._sync.transport import Transport
from sloth.kube.connection import Impersonation
from sloth.kube.http_sync import Stream, Upgraded
from sloth.kube.retry import Policy
from sloth.kube.wire import Answer, Broken, Request

_TIMEOUT = 600.0  # seconds; programs have shorter ones of their own
_MAX_SILENCE = 7 * 24 * 3600.0  # seconds; a log may be quiet for days
SendWrite = Callable[[Request], Answer]


class RelayedRequest(Request, frozen=True):
    """A request whose path and query are sent exactly as the program encoded them."""

    encoded: str = ""

    @property
    def target(self) -> str:
        return self.encoded

    @property
    def is_stream(self) -> bool:
        """Whether the response may be endless or large. A false positive costs only an extra connection."""
        segments = set(self.path.split("/"))
        return bool(segments & {"log", "proxy", "watch"}) or "watch" in dict(self.query)


class _ReconnectOnlyPolicy(Policy, frozen=True):
    """A policy that retries only broken connections. The program itself retries after a response such as 429."""

    def delay(self, request: Request, result: Answer | Broken, tried: int) -> float | None:
        return Policy.delay(self, request, result, tried) if isinstance(result, Broken) else None


class Upstream:
    """Keeps a transport for each user that the program impersonates, so that the audit log names that user.

    `send_write` answers every request that does not only read, in place of the server.
    """

    def __init__(self, base: Transport, send_write: SendWrite | None = None) -> None:
        self._send_write = send_write
        self.connection = base.connection
        self._observers = base.observers
        self._policy = _ReconnectOnlyPolicy(attempts=base.policy.attempts)
        self._transports: dict[Impersonation | None, Transport] = {}
        self._lock = threading.Lock()

    def send(self, request: RelayedRequest, acting_as: Impersonation | None) -> Answer | Stream | Upgraded:
        """Return the answer, whatever its status. Raises SlothError."""
        if self._send_write and request.method not in ("GET", "HEAD"):
            # A plain request, so that a changed query, such as a dry run, is really sent.
            return self._send_write(Request(request.method, request.path, request.query, request.headers, request.body))
        transport = self._find_transport(self.connection.acting_as or acting_as)
        if "Upgrade" in request.headers:
            return transport.try_upgrade(request)
        if request.is_stream:
            return transport.try_stream(request, self.connection.patience or _MAX_SILENCE)
        return transport.answer(request)

    def _find_transport(self, acting_as: Impersonation | None) -> Transport:
        with self._lock:
            if acting_as not in self._transports:
                connection = replace(self.connection, acting_as=acting_as, patience=self.connection.patience or _TIMEOUT)
                self._transports[acting_as] = Transport(connection, self._policy, math.inf, 1, self._observers)
            return self._transports[acting_as]

    def close(self) -> None:
        """End all streams, and flush the audit log."""
        with self._lock:
            for transport in self._transports.values():
                transport.close()
