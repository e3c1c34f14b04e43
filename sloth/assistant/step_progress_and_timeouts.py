"""Limits the time of an answer's slow steps, and shows the user which step is running."""

from __future__ import annotations

import asyncio
import time
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from contextvars import ContextVar
from typing import TypeVar

from sloth.errors import ConnectError
from sloth.fleet.run_in_daemon_thread import run_in_daemon_thread
from sloth.model.timeout_factor import stretched

T = TypeVar("T")
# Seconds. The limit leaves time to find out that a node does not answer, which is itself a cause.
MACHINE_SECONDS = 60
NODE_SECONDS = 45  # for each node, so that one that hangs does not cost the answers of the others
QUIET_SECONDS, REPEAT_SECONDS = 2.0, 10.0
_STEPS: ContextVar[list[str]] = ContextVar("steps")


@contextmanager
def show_progress(say: Callable[[str], None]) -> Iterator[None]:
    """Within the block, periodically call `say` with the current step. Needs a running event loop."""
    steps: list[str] = []
    started = time.monotonic()

    async def report() -> None:
        while True:
            await asyncio.sleep(QUIET_SECONDS)
            if steps:
                say(f"{steps[-1]}… ({time.monotonic() - started:.0f} s)")
                await asyncio.sleep(REPEAT_SECONDS - QUIET_SECONDS)

    token = _STEPS.set(steps)
    reporting = asyncio.create_task(report())
    try:
        yield
    finally:
        reporting.cancel()
        _STEPS.reset(token)


@contextmanager
def label_progress_step(title: str) -> Iterator[None]:
    """Name the work of the block for `show_progress`."""
    steps = _STEPS.get([])
    steps.append(title)
    try:
        yield
    finally:
        steps.remove(title)


async def read_machines_with_timeout(read: Callable[[], T]) -> T:
    """Run blocking work that only reads from nodes, and abandon the work at the time limit. Raises SlothError."""
    seconds = stretched(MACHINE_SECONDS)
    try:
        with label_progress_step(f"Checking the machines over SSH, for at most {seconds:g} s"):
            async with asyncio.timeout(seconds):
                return await run_in_daemon_thread(read, "machines")
    except TimeoutError:
        raise ConnectError("fleet/timeout", f"the check over SSH timed out after {seconds:g} s", hint="sloth health") from None
