"""Keeps the leftovers of a failed program in Pulumi's SDK from affecting later programs or being shown to the user."""

from __future__ import annotations

import logging
import re
import sys
import warnings
from collections.abc import Callable
from contextlib import suppress
from typing import Any, TypeVar

_log = logging.getLogger(__name__)
T = TypeVar("T")


class SdkWarningFilter:
    """Suppresses warnings about the program's coroutine and event loop, which the SDK leaves behind after a failed operation.

    Installed once, before the first operation; everything else is passed on.
    """

    _LITTER = re.compile(r"unclosed event loop|unclosed <socket\.socket .*family=1")
    _NOISE = ("Error in event stream", "coroutine '.*' was never awaited")  # each failure is told by its own error

    def __init__(self) -> None:
        self._before = sys.unraisablehook

    @classmethod
    def install(cls) -> None:
        if not isinstance(getattr(sys.unraisablehook, "__self__", None), cls):
            sys.unraisablehook = cls()._filter_unraisable
        for text in cls._NOISE:
            warnings.filterwarnings("ignore", text)

    def _filter_unraisable(self, what: Any) -> None:
        code = getattr(what.object, "cr_code", None)
        if (code and "/pulumi/" in code.co_filename) or self._LITTER.search(f"{what.object!r} {what.exc_value}"):
            _log.debug("the Pulumi program was cut off: %s", what.exc_value)
        else:
            self._before(what)


def ignore_log_errors(program: Callable[[], T]) -> Callable[[], T]:
    """Wrap `program` so that failed log calls are ignored, which lets the SDK clean up after the Pulumi CLI has exited.

    The SDK's cleanup begins by sending a log message to Pulumi, and is skipped if that call fails (pulumi, automation/_server.py,
    Run). The program then stays suspended until it is garbage-collected. That can happen inside the next program, which then
    receives the old program's errors (runtime/stack.py, run_in_stack: `finally`).
    """
    import grpc
    from pulumi.runtime.settings import get_engine

    def run() -> T:
        stub: Any = get_engine()  # this program's own
        send = stub.Log

        def log(request: object) -> None:
            with suppress(grpc.RpcError):
                send(request)

        stub.Log = log
        return program()

    return run
