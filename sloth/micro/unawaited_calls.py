"""Detects calls that are never awaited. A coroutine is truthy, so `if not permissions.is_admin():` would allow everybody."""

from __future__ import annotations

import asyncio
import logging
from collections.abc import Callable, Coroutine, Generator
from functools import cached_property, partial, update_wrapper
from types import FunctionType, MethodType
from typing import Any, NoReturn, TypeVar, cast

from sloth.micro.context import current
from sloth.micro.threads import find_unawaited_calls

F = TypeVar("F", bound=Callable[..., Any])
log = logging.getLogger("sloth.micro")


class PendingCall(Coroutine[Any, Any, Any]):
    """A coroutine that raises if it is used like its result, and that fails its request if it is never awaited."""

    def __init__(
        self, start: Callable[[], Coroutine[Any, Any, Any]], name: str, on_discard: Callable[[], None] | None = None
    ) -> None:
        self._start = start
        self._on_discard = on_discard
        self._is_taken = False
        self._mistake = f"{name}(...) was never run: write `await` in async code, and run_async({name}(...)) in a `def` handler"
        self._context = current()
        self._unrun = find_unawaited_calls()
        if self._unrun is not None:
            self._unrun.append(self._mistake)

    @cached_property
    def _call(self) -> Coroutine[Any, Any, Any]:
        return self._start()

    def _take(self) -> Coroutine[Any, Any, Any]:
        if self._unrun and not self._is_taken:
            self._unrun.remove(self._mistake)
        self._is_taken = True
        return self._call

    def __await__(self) -> Generator[Any, None, Any]:
        return self._take().__await__()

    def send(self, value: Any) -> Any:
        return self._take().send(value)

    def throw(self, *error: Any) -> Any:
        return self._take().throw(*error)

    def close(self) -> None:
        if self._on_discard and not self._is_taken:
            self._on_discard()
        self._take().close()

    def __getattr__(self, name: str) -> Any:
        if name.startswith(("cr_", "__")):  # asyncio and anyio inspect the coroutine of a task
            return getattr(self._call, name)
        raise AttributeError(self._mistake)

    def __bool__(self) -> NoReturn:
        raise TypeError(self._mistake)

    def __eq__(self, other: object) -> NoReturn:
        raise TypeError(self._mistake)

    def __hash__(self) -> int:  # for `asyncio.gather`
        return id(self)

    def __del__(self) -> None:
        # Async code may give a call to a task that starts after the request, so only its deletion shows that it was dropped.
        if self._unrun is None and not self._is_taken:
            self._context.dropped_call = self._mistake
            log.error("%s", self._mistake)


def detect_missing_await(function: F) -> F:
    """Make an `async def` return a PendingCall in threads without an event loop."""
    return cast(F, _WatchedFunction(function))


def detect_missing_await_with(on_discard: Callable[..., None]) -> Callable[[F], F]:
    """Return a `detect_missing_await` that gives `on_discard` the arguments of each call that `run_async` refuses."""

    def watch(function: F) -> F:
        return cast(F, _WatchedFunction(function, on_discard))

    return watch


class _WatchedFunction:
    """A wrapper that poses as the `async def` it wraps.

    Mocks and background tasks check for an `async def`, and Python 3.11 cannot mark a plain `def` as one.
    """

    def __init__(self, function: Callable[..., Any], on_discard: Callable[..., None] | None = None) -> None:
        self._function = function
        self._on_discard = on_discard
        update_wrapper(self, function)

    def __call__(self, /, *args: Any, **kwargs: Any) -> Any:
        try:
            asyncio.get_running_loop()
        except RuntimeError:
            on_discard = partial(self._on_discard, *args, **kwargs) if self._on_discard else None
            return PendingCall(partial(self._function, *args, **kwargs), self._function.__name__, on_discard)
        return self._function(*args, **kwargs)

    def __get__(self, instance: object, owner: type | None = None) -> Any:
        return self if instance is None else MethodType(self, instance)

    def __getattr__(self, name: str) -> Any:
        return getattr(self._function, name)

    def __reduce__(self) -> str:  # copied and pickled by name, like a function
        return self._function.__qualname__

    @property  # type: ignore[misc]
    def __class__(self) -> Any:
        return FunctionType
