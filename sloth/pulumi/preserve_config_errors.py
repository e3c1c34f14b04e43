"""Lets a Pulumi program reject a spec with a ConfigError. The SDK would pass on only a traceback, without the code and hint."""

from __future__ import annotations

import inspect
from collections.abc import Awaitable, Callable, Iterator
from contextlib import contextmanager
from typing import Any

from sloth.errors import ConfigError, Interrupted, SlothError


@contextmanager
def preserve_config_error(program: Callable[[], Any]) -> Iterator[Callable[[], Any]]:
    """Yield a wrapped `program` to run. If the program raises a ConfigError, that error replaces Pulumi's failure."""
    refusals: list[ConfigError] = []

    @contextmanager
    def noting() -> Iterator[None]:
        try:
            yield
        except ConfigError as error:
            refusals.append(error)
            raise

    async def finish(started: Awaitable[Any]) -> Any:
        with noting():
            return await started

    def run() -> Any:
        with noting():
            result = program()
        return finish(result) if inspect.isawaitable(result) else result

    try:
        yield run
    except SlothError as failure:
        if refusals and not isinstance(failure, Interrupted):
            raise refusals[-1] from None
        raise
