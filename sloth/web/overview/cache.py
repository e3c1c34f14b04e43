"""Caches results that are expensive to load. Each result is loaded by one task at a time, and only on request."""

from __future__ import annotations

import asyncio
import time
from collections import OrderedDict
from collections.abc import Awaitable, Callable, Hashable
from dataclasses import dataclass
from typing import Generic, TypeVar

from sloth.errors import ManyErrors, SlothError
from sloth.web.failures import convert_exception

T = TypeVar("T")
MAX_KEYS = 128
_REST = 5  # a load that took a second is not repeated for so many, up to a minute
_MAX_STALE_SECONDS = 120.0  # seconds; an older answer is not shown while the next is loaded


@dataclass(frozen=True)
class Answer(Generic[T]):
    """The result of a load: a value or an error, or neither while the first load runs."""

    value: T | None = None
    error: SlothError | ManyErrors | None = None

    def unwrap(self) -> T:
        """Return the value of a finished load, or raise the load's error."""
        if self.error:
            raise self.error.with_traceback(None)
        assert self.value is not None  # noqa: S101
        return self.value


class LruCache(Generic[T]):
    """A cache that creates values on first use, and evicts the least recently used value when full."""

    def __init__(self, create: Callable[[], T], most: int | None = None) -> None:
        self._create, self._most = create, most
        self.kept: OrderedDict[Hashable, T] = OrderedDict()

    def __getitem__(self, key: Hashable) -> T:
        if key not in self.kept:
            self.kept[key] = self._create()
        self.kept.move_to_end(key)
        if len(self.kept) > (self._most or MAX_KEYS):
            self.kept.popitem(last=False)
        return self.kept[key]


class CachedResult(Generic[T]):
    """One cached result, which is reloaded in a background task."""

    def __init__(self) -> None:
        self._answer: Answer[T] = Answer()
        self._loaded, self._rest = float("-inf"), 0.0
        self._version: object = None
        self._expired = False
        self.task: asyncio.Task[None] | None = None

    @property
    def has_failed(self) -> bool:
        return self._answer.error is not None

    def expire_on_change(self, version: object) -> None:
        """Expire the result if `version` has changed, so that the next `get` after the cooldown reloads the result."""
        self._expired = self._expired or version != self._version
        self._version = version

    async def get(
        self, load: Callable[[], Awaitable[T]], *, age: float, patience: float | None, urgent: bool = False
    ) -> Answer[T]:
        """Return the result, and reload it if it is older than `age` seconds.

        If the load takes longer than `patience`, the previous result is returned.
        """
        old = time.monotonic() - self._loaded
        if self.task is None and old >= max(0 if self._expired else age, 0 if urgent else self._rest):
            self._expired = False
            self.task = asyncio.create_task(self._load(load))
        if self.task:
            if old > _MAX_STALE_SECONDS:
                self._answer = Answer()
            await asyncio.wait([self.task], timeout=patience)
        return self._answer

    async def _load(self, load: Callable[[], Awaitable[T]]) -> None:
        started = time.monotonic()
        try:
            self._answer = Answer(await load())
            self._rest = min(60, _REST * (time.monotonic() - started))
        except Exception as error:
            self._answer, self._rest = Answer(error=convert_exception(error)), 0
        finally:
            self._loaded, self.task = time.monotonic(), None
