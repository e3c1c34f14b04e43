"""Runs work for many nodes in parallel threads and collects all failures."""

from __future__ import annotations

import math
import threading
import time
from collections import deque
from collections.abc import Callable, Mapping
from contextvars import copy_context
from typing import Generic, TypeVar

from sloth.engine.graceful_stop_on_ctrl_c import Stop
from sloth.errors import Interrupted, StepError, raise_all
from sloth.model.timeout_factor import stretched

T = TypeVar("T")


def fan_out(
    work: Mapping[str, Callable[[], T]],
    *,
    title: str,
    stop: Stop,
    width: int = 64,
    gather: bool = False,
    patience: float | None = None,
) -> dict[str, T | Exception]:
    """Run the jobs in `work`, at most `width` at a time, and return their results in order.

    All jobs finish before a failure is raised. A single failure is raised unchanged, and several are raised as ManyErrors. With
    `gather`, failures are returned among the results instead. After an interruption, no more jobs start, and Interrupted is
    raised once the running jobs finish. Jobs that are unfinished after `patience` seconds count as failed and are abandoned.
    """
    crew = _DaemonThreadPool(work, stop)
    seconds = math.inf if patience is None else stretched(patience)
    answers = crew.run(width, time.monotonic() + seconds)
    errors = {name: answer for name, answer in answers.items() if isinstance(answer, Exception)}
    if stop.requested and (len(answers) < len(work) or any(isinstance(error, Interrupted) for error in errors.values())):
        failed = [f"{name}: {error}" for name, error in errors.items() if not isinstance(error, Interrupted)]
        raise stop.error("\n".join(failed))
    if patience is not None:
        late = {name: _build_timeout_error(name, seconds) for name in work if name not in answers}
        answers.update(late)
        errors.update(late)
    if not gather:
        raise_all(title, list(errors.values()))
    return {name: answers[name] for name in work}


def _build_timeout_error(node: str, seconds: float) -> StepError:
    return StepError("step/overdue", f"{node}: timed out after {seconds:g} s", where=node, hint=f"sloth ssh {node} -- ps axf")


class _DaemonThreadPool(Generic[T]):
    """A pool of daemon threads, which lets a second Ctrl-C exit at once. A ThreadPoolExecutor would join its threads at exit."""

    def __init__(self, work: Mapping[str, Callable[[], T]], stop: Stop) -> None:
        self._work = work
        self._todo = deque(work)
        self._stop = stop
        self._answers: dict[str, T | Exception] = {}
        self._lock = threading.Lock()
        self._at_work = 0
        self._over = threading.Event()

    def run(self, width: int, deadline: float) -> dict[str, T | Exception]:
        if not self._work:
            return {}
        members = max(1, min(width, len(self._work)))
        self._at_work = members
        for number in range(members):
            # Copy the caller's context, because it contains the current tracing span.
            threading.Thread(target=copy_context().run, args=(self._run_worker,), name=f"fan-out-{number}", daemon=True).start()
        while True:
            try:
                # Wait in short intervals so that Ctrl-C works: a signal handler can raise an exception during the wait, and a
                # signal that another thread received is handled at the next interval. The workers store their own results, so an
                # exception here cannot lose any.
                if self._over.wait(0.5):
                    return self._answers
                if time.monotonic() > deadline:
                    self._todo.clear()
                    return dict(self._answers)
            except KeyboardInterrupt:
                if self._stop.requested:
                    raise
                self._stop.request()

    def _run_worker(self) -> None:
        try:
            while not self._stop.requested:
                try:
                    name = self._todo.popleft()
                except IndexError:
                    break
                self._answers[name] = self._run_job(self._work[name])
        finally:
            with self._lock:
                self._at_work -= 1
                if not self._at_work:
                    self._over.set()

    @staticmethod
    def _run_job(job: Callable[[], T]) -> T | Exception:
        try:
            return job()
        except Exception as error:  # `fan_out` raises the error in the main thread
            return error
