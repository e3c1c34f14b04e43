"""Logs where the event loop is blocked. A thread pings the loop twice a second, so requests have no overhead."""

from __future__ import annotations

import asyncio
import inspect
import logging
import math
import sys
import sysconfig
import threading
import time
import traceback
from pathlib import Path
from types import FrameType

from sloth.micro.loop_resources import resources
from sloth.micro.read_and_validate_routes import format_source

BLOCKED_SECONDS = 1.0
REPEAT_SECONDS = 60  # for one place
_ASYNC = inspect.CO_COROUTINE | inspect.CO_ASYNC_GENERATOR
log = logging.getLogger("sloth.micro")


def watch_for_blocked_loop() -> None:
    """Watch the running loop until it ends. Services that share a loop share the thread."""
    resources().share(_Watcher, _Watcher)


def list_frames(thread: int | None) -> list[FrameType]:
    """Return the stack of a thread, innermost first."""
    innermost = sys._current_frames().get(thread or 0)
    return [frame for frame, _ in traceback.walk_stack(innermost)] if innermost else []


def describe_code_location(frames: list[FrameType]) -> str:
    """Describe the innermost frame of the user's own code, or else of a coroutine, or else the innermost frame of all."""
    libraries = (sysconfig.get_path("stdlib"), str(Path(__file__).parent), "<")
    own = [it for it in frames if not it.f_code.co_filename.startswith(libraries) and "-packages" not in it.f_code.co_filename]
    candidates = own or [it for it in frames if it.f_code.co_flags & _ASYNC] or frames
    return _describe_frame(candidates[0]) if candidates else "an unknown location"


def _describe_frame(frame: FrameType) -> str:
    return f"{format_source(frame.f_code.co_filename, frame.f_lineno)} in {frame.f_code.co_qualname}"


class _Watcher:
    def __init__(self) -> None:
        self._loop = asyncio.get_running_loop()
        self._loop_thread = threading.get_ident()
        self._stopped = threading.Event()
        self._logged_at: dict[str, float] = {}
        resources().stack.callback(self._stopped.set)
        threading.Thread(target=self._ping_loop, name="sloth-loop-watcher", daemon=True).start()

    def _ping_loop(self) -> None:
        while not self._stopped.wait(BLOCKED_SECONDS / 2):
            answered = threading.Event()
            try:
                self._loop.call_soon_threadsafe(answered.set)
            except RuntimeError:  # the loop has closed
                return
            if not answered.wait(BLOCKED_SECONDS / 2):
                self._warn_if_blocked(answered)

    def _warn_if_blocked(self, answered: threading.Event) -> None:
        """Warn if the loop is at the same line in two stack samples. A loop that is only busy or short of CPU moves on."""
        before = set(map(_describe_frame, list_frames(self._loop_thread)))
        if answered.wait(BLOCKED_SECONDS / 2):
            return
        frames = list_frames(self._loop_thread)
        coroutine = next((it for it in frames if it.f_code.co_flags & _ASYNC), None)
        if coroutine is None or _describe_frame(coroutine) not in before:
            return
        location, now = describe_code_location(frames), time.monotonic()
        if now - self._logged_at.get(location, -math.inf) < REPEAT_SECONDS:
            return
        self._logged_at[location] = now
        log.warning(
            "the event loop is blocked for over %g s at %s, and all requests wait; use a plain `def`, or asyncio.to_thread",
            BLOCKED_SECONDS,
            location,
            extra={"stack": [_describe_frame(it) for it in frames[:30]]},
        )
