"""Reads from the Kubernetes API in the background, for a later order of the run."""

from __future__ import annotations

import logging
import threading
from collections.abc import Callable
from contextlib import closing
from contextvars import copy_context
from typing import Any

from sloth.contracts.api import ApiSession
from sloth.model.phase import Api

Connect = Callable[[Callable[[], None]], ApiSession]  # gets what to call before each request
# Each further request at the same time needs an SSH channel and a TLS handshake, which cost more CPU than the request.
_WIDTH = 2
_log = logging.getLogger(__name__)


class Prefetcher:
    """Carries out one order in a thread, with a session of its own.

    It shows nothing. After a failure, a note or a warning it has no answer, so the later order repeats the work and reports them.
    """

    def __init__(self, order: Api, connect: Connect, check_stop: Callable[[], None]) -> None:
        self._order, self._connect, self._check_stop = order, connect, check_stop
        self._answer: Any = None
        self._cancelled = threading.Event()
        self._thread = threading.Thread(target=copy_context().run, args=(self._read,), name="prefetch", daemon=True)
        self._thread.start()

    def take(self, order: Api) -> Any:
        """Wait for the answer if `order` asks the same servers the same. Return None if there is none."""
        if (order.inputs, order.servers) != (self._order.inputs, self._order.servers):
            self.cancel()
            return None
        self._thread.join()
        return self._answer

    def cancel(self) -> None:
        """Send no more requests. Does not wait: the server may hang."""
        self._cancelled.set()

    def _read(self) -> None:
        from sloth.kube.threads import STOP, WIDTH, Stopped  # slow to import, so in this thread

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
                # One request alone: Python's exit would wait for a pool of threads that hang on a silent server.
                client.version()
                answer = self._order.work(client, said.append)
                self._answer = None if said else answer
        except (Exception, Stopped) as error:
            _log.debug("no early answer for “%s”: %s", self._order.title, type(error).__name__)
