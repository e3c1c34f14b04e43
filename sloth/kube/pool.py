"""Pools clients for reuse: one for each combination of cluster and credentials, shared by all threads.

A client is evicted when it has been idle for a while, when the pool is full, or when its requests keep failing. An old client is
evicted too, so that the server's kinds and the TLS settings are read again. An evicted client is closed when its last borrower
returns the client.
"""

from __future__ import annotations

import threading
import time
from collections.abc import Callable, Iterable, Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import contextmanager
from dataclasses import dataclass, field
from typing import Any

from sloth.errors import SlothError
from sloth.kube import Client
from sloth.kube.connection import Connection
from sloth.kube.telemetry.observer import About, Begun, Observer, Outcome

IDLE, AGE = 600.0, 3600.0  # seconds
MOST = 256  # clients
FAILURES = 3  # in a row, without an answer or with 401
_PREFETCH_THREADS = 8  # prefetches side by side


class FailureCounter:
    """An observer that counts one client's consecutive failures that a new connection might avoid."""

    def __init__(self) -> None:
        self.failures = 0

    def waits(self, about: About) -> bool:
        return False

    def begin(self, about: About) -> Begun:
        return Begun(self._end)

    def _end(self, outcome: Outcome) -> None:
        if outcome.status in (0, 401) and (outcome.status or outcome.error):
            self.failures += 1
        elif outcome.status:
            self.failures = 0

    def flush(self) -> None:
        return


@dataclass(slots=True)
class _PooledClient:
    client: Client
    health: FailureCounter
    made: float
    used: float
    users: int = 0
    out: bool = False


@dataclass(slots=True)
class Counts:
    """The pool's statistics: how many clients were reused, created and evicted."""

    hits: int = 0
    made: int = 0
    evicted: dict[str, int] = field(default_factory=dict)


class Clients:
    """A pool of clients. `settings` and `observers` are passed to every client, and identical concurrent reads are shared."""

    def __init__(
        self,
        *,
        idle: float = IDLE,
        age: float = AGE,
        most: int = MOST,
        observers: Iterable[Observer] = (),
        now: Callable[[], float] = time.monotonic,
        make: Callable[..., Client] = Client,
        **settings: Any,
    ) -> None:
        self._idle, self._age, self._most, self._now = idle, age, most, now
        self._make, self._settings, self._observers = make, {"share_reads": True, **settings}, tuple(observers)
        self._lock = threading.Lock()
        self._making: dict[str, threading.Lock] = {}
        self._kept: dict[str, _PooledClient] = {}
        self.counts = Counts()

    @contextmanager
    def use(self, connection: Connection) -> Iterator[Client]:
        """Yield the connection's shared client, which the caller must not close. Raises KubernetesError, CredentialsError."""
        kept = self._acquire_client(connection)
        try:
            yield kept.client
        finally:
            with self._lock:
                kept.users -= 1
                kept.used = self._now()
                done = kept.out and not kept.users
            if done:
                kept.client.close()

    def prefetch(self, connections: Iterable[Connection]) -> dict[str, SlothError]:
        """Connect concurrently and discover each cluster's kinds. Return the failures, keyed by `Connection.key`."""

        def fetch(connection: Connection) -> tuple[str, SlothError | None]:
            try:
                with self.use(connection) as client:
                    client.resources()
            except SlothError as error:
                return connection.key(), error
            return connection.key(), None

        with ThreadPoolExecutor(_PREFETCH_THREADS, "prefetch") as threads:
            return {key: error for key, error in threads.map(fetch, connections) if error}

    def evict(self, connection: Connection) -> None:
        """Remove the connection's client from the pool, for instance because its credentials have changed."""
        self._close(self._remove_from_pool(connection.key(), "asked"))

    def sweep(self) -> None:
        """Remove the clients that are too old, idle for too long, or failing. `use` does this for its own connection."""
        with self._lock:
            keys = list(self._kept)
        for key in keys:
            why = self._find_eviction_reason(key)
            if why:
                self._close(self._remove_from_pool(key, why))

    def close(self) -> None:
        """Remove all clients from the pool. The pool may be used again."""
        with self._lock:
            keys = list(self._kept)
        for key in keys:
            self._close(self._remove_from_pool(key, "closed"))

    def __len__(self) -> int:
        with self._lock:
            return len(self._kept)

    def _acquire_client(self, connection: Connection) -> _PooledClient:
        key = connection.key()
        with self._lock:
            key_lock = self._making.setdefault(key, threading.Lock())
        with key_lock:  # one thread makes it, the others of this key wait; those of other keys do not
            why = self._find_eviction_reason(key)
            if why:
                self._close(self._remove_from_pool(key, why))
            with self._lock:
                kept = self._kept.get(key)
                if kept:
                    self.counts.hits += 1
                    kept.users += 1
                    return kept
            health = FailureCounter()
            client = self._make(connection, observers=(health, *self._observers), **self._settings)
            made = _PooledClient(client, health, self._now(), self._now(), users=1)
            with self._lock:
                self._kept[key] = made
                self.counts.made += 1
                longest = min(self._kept, key=lambda each: (self._kept[each] is made, self._kept[each].used))
                full = len(self._kept) > self._most
            if full:
                self._close(self._remove_from_pool(longest, "full"))
            return made

    def _find_eviction_reason(self, key: str) -> str:
        with self._lock:
            kept, now = self._kept.get(key), self._now()
            if kept is None:
                return ""
            if kept.health.failures >= FAILURES:
                return "failing"
            if now - kept.made >= self._age:
                return "age"
            return "idle" if not kept.users and now - kept.used >= self._idle else ""

    def _remove_from_pool(self, key: str, why: str) -> _PooledClient | None:
        with self._lock:
            kept = self._kept.pop(key, None)
            if kept is None:
                return None
            kept.out = True
            self.counts.evicted[why] = self.counts.evicted.get(why, 0) + 1
            return None if kept.users else kept

    def _close(self, kept: _PooledClient | None) -> None:
        if kept:
            kept.client.close()
