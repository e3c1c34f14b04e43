"""Reads from the Kubernetes API in the background, so that the result is ready when a later phase requests it."""

from __future__ import annotations

import logging
import threading
from collections.abc import Callable
from contextlib import closing
from contextvars import copy_context
from typing import Any

from sloth.contracts.kubernetes_api_protocol import ApiSession
from sloth.model.phase_and_request_types import Api

Connect = Callable[[Callable[[], None]], ApiSession]  # the argument is a check to call before each request
# Each additional concurrent request needs an SSH channel and a TLS handshake, which cost more CPU than the request itself.
_WIDTH = 2
_log = logging.getLogger(__name__)


class Prefetcher:
    """Runs a Kubernetes API request ahead of time, in a background thread with its own connection.

    The prefetcher displays nothing. If the request produces a failure, note or warning, its result is discarded, so that the
    phase that needs the result repeats the request and reports the message.
    """

    def __init__(self, order: Api, connect: Connect, check_stop: Callable[[], None]) -> None:
        self._order, self._connect, self._check_stop = order, connect, check_stop
        self._answer: Any = None
        self._cancelled = threading.Event()
        self._thread = threading.Thread(target=copy_context().run, args=(self._read,), name="prefetch", daemon=True)
        self._thread.start()

    def take(self, order: Api) -> Any:
        """Wait for the prefetched result if `order` has the same inputs and servers. Return None if there is no usable result."""
        if (order.inputs, order.servers) != (self._order.inputs, self._order.servers):
            self.cancel()
            return None
        self._thread.join()
        return self._answer

    def cancel(self) -> None:
        """Stop sending requests. This does not wait for the thread, because the server may hang."""
        self._cancelled.set()

    def _read(self) -> None:
        from sloth.kube.threads import STOP, WIDTH, Stopped  # imported in this thread because the import is slow

        def check() -> None:
            self._check_stop()
            if self._cancelled.is_set():
                raise Stopped

        STOP.set(self._cancelled)
        WIDTH.set(_WIDTH)
        said: list[str] = []
        try:
            with closing(self._connect(check)) as session:
                client = session.client.with_warnings(said.append)
                # Send a single request first. If the server is unresponsive, a pool of hanging threads would block Python's exit.
                client.version()
                answer = self._order.work(client, said.append)
                self._answer = None if said else answer
        except (Exception, Stopped) as error:
            _log.debug("no early answer for “%s”: %s", self._order.title, type(error).__name__)
