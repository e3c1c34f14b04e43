"""Combines identical concurrent reads into one request.

A read joins a running read only if this client has completed no change since the running read began. A caller that has just
changed something therefore never gets a response from before the change. The response may miss changes that other clients made
while the request was running.
"""

from __future__ import annotations

import asyncio
import threading
from collections.abc import Awaitable, Callable
from concurrent.futures import CancelledError, Future
from typing import TypeAlias

from sloth.kube.wire import Answer, Request

Key: TypeAlias = tuple[int, str, tuple[tuple[str, str], ...]]


def _build_read_key(epoch: int, request: Request) -> Key:
    return epoch, request.target, tuple(sorted(request.headers.items()))


class SharedReads:
    """Shares identical concurrent reads between threads. `saved` counts the requests that were avoided."""

    def __init__(self) -> None:
        self._lock = threading.Lock()
        self._epoch = self.saved = 0
        self._under_way: dict[Key, Future[Answer]] = {}

    def carry(self, request: Request, make: Callable[[], Answer]) -> Answer:
        """Return the response of an identical running read, or else of `make`. Raises the errors of that read."""
        if request.method != "GET":
            try:
                return make()
            finally:
                with self._lock:
                    self._epoch += 1
        with self._lock:
            key = _build_read_key(self._epoch, request)
            joined = self._under_way.get(key)
            if joined:
                self.saved += 1
            else:
                mine = self._under_way[key] = Future[Answer]()
        if not joined:
            return self._run_shared_read(key, mine, make)
        try:
            return joined.result()
        except CancelledError:  # whose it was has been interrupted
            return make()

    def _run_shared_read(self, key: Key, mine: Future[Answer], make: Callable[[], Answer]) -> Answer:
        try:
            answer = make()
        except Exception as error:
            self._forget_read(key)
            mine.set_exception(error)
            raise
        except BaseException:
            self._forget_read(key)
            mine.cancel()
            raise
        self._forget_read(key)
        mine.set_result(answer)
        return answer

    def _forget_read(self, key: Key) -> None:
        with self._lock:
            del self._under_way[key]


class AsyncSharedReads:
    """Shares identical reads between the tasks of one event loop. Cancelling one task does not cancel the others."""

    def __init__(self) -> None:
        self._epoch = self.saved = 0
        self._under_way: dict[Key, asyncio.Task[Answer]] = {}

    async def carry(self, request: Request, make: Callable[[], Awaitable[Answer]]) -> Answer:
        """Return the response of an identical running read, or else of `make`. Raises the errors of that read."""
        if request.method != "GET":
            try:
                return await make()
            finally:
                self._epoch += 1
        key = _build_read_key(self._epoch, request)
        task = self._under_way.get(key)
        if task:
            self.saved += 1
        else:
            task = self._under_way[key] = asyncio.create_task(self._landing(key, make))
            task.add_done_callback(_retrieve_exception)
        return await asyncio.shield(task)

    async def _landing(self, key: Key, make: Callable[[], Awaitable[Answer]]) -> Answer:
        try:
            return await make()
        finally:
            self._under_way.pop(key, None)


def _retrieve_exception(task: asyncio.Task[Answer]) -> None:
    """Mark the task's exception as retrieved: a failure that no caller waits for any more is not a bug."""
    if not task.cancelled():
        task.exception()
