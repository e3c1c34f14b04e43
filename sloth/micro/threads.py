"""Provides the threads in which `def` handlers and providers run.

A request takes its thread before its first provider starts, and keeps the thread until its last provider ends. This prevents a
deadlock in which a request holds a database connection and waits for a thread, while all threads wait for a connection.
"""

from __future__ import annotations

import asyncio
import concurrent.futures
import contextvars
import inspect
import queue
import threading
from collections.abc import Awaitable, Callable, Coroutine
from contextlib import suppress
from typing import Any, TypeVar, cast, overload

T = TypeVar("T")
IDLE_SECONDS = 60
_UNSET = object()
_running = threading.local()  # `job`, in the threads of this module


def is_blocking(function: Any) -> bool:
    """Return whether a function and every function that it wraps are plain `def` functions."""
    return not _is_async(inspect.unwrap(function, stop=_is_async))


def _is_async(function: Any) -> bool:
    return inspect.iscoroutinefunction(function) or inspect.isasyncgenfunction(function)


def is_in_handler_thread() -> bool:
    """Whether the caller is a `def` handler or provider."""
    return getattr(_running, "job", None) is not None


def find_unawaited_calls() -> list[str] | None:
    """Return the error messages for the async calls that the calling `def` has not run yet, or None outside a handler thread.

    A message that remains when the `def` returns is raised.
    """
    return _running.job.unrun_calls if is_in_handler_thread() else None


def find_worker() -> Worker | None:
    """Return the current thread if it runs a `def` handler or provider, or else None."""
    thread = threading.current_thread()
    return thread if isinstance(thread, Worker) else None


@overload
def run_async(call: Awaitable[T]) -> T: ...
@overload
def run_async(call: T) -> T: ...
def run_async(call: Any) -> Any:
    """Await `call` from a `def` handler or provider: `run_async(publish(event))`. A non-awaitable is returned unchanged.

    Raises CancelledError once the request has ended, as `await` would, and RuntimeError in any other thread.
    """
    if not is_in_handler_thread():
        _close_coroutine(call)
        raise RuntimeError(
            "run_async works only in a `def` handler or provider of a Service. In `async def`, write `await`; "
            "in a `def` route of FastAPI or Starlette, `anyio.from_thread.run(function, *arguments)`"
        )
    return _running.job.await_on_loop(call) if inspect.isawaitable(call) else call


def _close_coroutine(call: object) -> None:
    if isinstance(call, Coroutine):
        call.close()


def _copy_context_variables(source: contextvars.Context) -> None:
    for variable, value in source.items():
        if variable.get(_UNSET) is not value:
            variable.set(value)


class _Job:
    """One call in a thread."""

    def __init__(self, function: Callable[[], Any], variables: contextvars.Context) -> None:
        self._function = function
        self._variables = variables
        self._inherited = contextvars.copy_context()
        self._loop = asyncio.get_running_loop()
        self._awaited: asyncio.Task[None] | None = None
        self.ended = asyncio.Event()
        self.is_cancelled = False
        self.unrun_calls: list[str] = []
        self.result: Any = None
        self.error: BaseException | None = None

    def execute(self) -> None:
        _running.job = self
        try:
            self._variables.run(_copy_context_variables, self._inherited)
            self.result = self._variables.run(self._function)
        except SystemExit as error:  # in a task it would end the event loop
            self.error = RuntimeError("the function called exit()").with_traceback(error.__traceback__)
        except BaseException as error:
            self.error = error
        _running.job = None
        with suppress(RuntimeError):  # the loop has closed
            self._loop.call_soon_threadsafe(self.ended.set)

    def cancel(self) -> None:
        self.is_cancelled = True
        if self._awaited:
            self._awaited.cancel()

    def await_on_loop(self, call: Awaitable[T]) -> T:
        outcome = concurrent.futures.Future[T]()

        async def relay() -> None:
            self._awaited = asyncio.current_task()
            try:
                self._raise_if_cancelled(call)
                outcome.set_result(await call)
            except BaseException as error:
                outcome.set_exception(error)

        def release(_: object) -> None:
            if not outcome.done():  # the loop's end cancelled the task before its first step
                outcome.set_exception(asyncio.CancelledError())

        self._raise_if_cancelled(call)
        asyncio.run_coroutine_threadsafe(relay(), self._loop).add_done_callback(release)
        return cast(Worker, find_worker()).wait_for(outcome)

    def _raise_if_cancelled(self, call: object) -> None:
        if self.is_cancelled:
            _close_coroutine(call)
            raise asyncio.CancelledError


class Worker(threading.Thread):
    """A thread that runs jobs in order. It is a daemon, so that a hanging handler cannot keep the process from exiting."""

    def __init__(self, idle: list[Worker]) -> None:
        super().__init__(name="sloth-handler", daemon=True)
        self.jobs = queue.SimpleQueue[_Job | None]()  # None ends the thread
        self._idle = idle
        self._callbacks = queue.SimpleQueue[Callable[[], None]]()

    async def call_back(self, function: Callable[..., T], *arguments: Any) -> T:
        """Call a function in this thread, also while its job waits in `run_async`."""
        outcome = concurrent.futures.Future[T]()

        def call() -> None:
            if outcome.set_running_or_notify_cancel():
                try:
                    outcome.set_result(function(*arguments))
                except BaseException as error:
                    outcome.set_exception(error)

        self._callbacks.put(call)
        self.jobs.put(_Job(self._run_callbacks, contextvars.Context()))  # for a thread that is between two jobs
        return await asyncio.wrap_future(outcome)

    def wait_for(self, outcome: concurrent.futures.Future[T]) -> T:
        """Block this thread until `outcome` is done and return its result, running the thread's callbacks meanwhile."""
        ended = threading.Event()
        outcome.add_done_callback(lambda _: self._callbacks.put(ended.set))
        while not ended.is_set():
            self._callbacks.get()()
        return outcome.result()

    def _run_callbacks(self) -> None:
        while not self._callbacks.empty():
            self._callbacks.get()()

    def run(self) -> None:
        while job := self._take_job():
            job.execute()
            del job  # an idle thread must not keep the last request's data

    def _take_job(self) -> _Job | None:
        while True:
            with suppress(queue.Empty):
                return self.jobs.get(timeout=IDLE_SECONDS)
            with suppress(ValueError):  # a request holds this thread
                self._idle.remove(self)
                return None


class RequestThread:
    """The thread of one request, event or stream."""

    def __init__(self, idle: list[Worker], slots: asyncio.Semaphore) -> None:
        self._idle = idle
        self._slots = slots
        self._variables = contextvars.Context()  # one for all jobs, so that a provider can reset what it has set
        self._job: _Job | None = None
        self._is_abandoned = False
        self.worker: Worker | None = None

    async def acquire(self) -> None:
        """Wait for a free slot, and take an idle or a new thread."""
        await self._slots.acquire()
        try:
            self.worker = self._take_worker()
        except RuntimeError:  # the system has no more threads
            self._slots.release()
            raise

    def _take_worker(self) -> Worker:
        with suppress(IndexError):
            return self._idle.pop()
        worker = Worker(self._idle)
        worker.start()
        return worker

    def release(self) -> None:
        """Return the worker thread to the pool and free its slot, if the thread is still held."""
        if self.worker is None:
            return
        if self._is_abandoned:
            self.worker.jobs.put(None)
        else:
            self._idle.append(self.worker)
        self.worker = None
        self._slots.release()

    def abandon(self) -> None:
        """Stop waiting for the thread. If its job ever returns, the thread still closes its providers."""
        self._is_abandoned = True
        if self._job:
            self._job.cancel()
            self._job.ended.set()

    async def run(self, function: Callable[[], T], *, cancellable: bool = True, await_result: bool = False) -> T:
        """Call a function in the thread. Nothing can interrupt a thread, so a cancellation is raised after its return."""
        job = self._job = _Job(function, self._variables)
        cast(Worker, self.worker).jobs.put(job)
        while not (job.ended.is_set() or self._is_abandoned):
            try:
                await job.ended.wait()
            except asyncio.CancelledError:
                if cancellable:
                    job.cancel()
        if self._is_abandoned:
            raise asyncio.CancelledError
        _copy_context_variables(self._variables)
        if job.error is not None:
            raise job.error
        if job.is_cancelled:
            raise asyncio.CancelledError
        result: T = await job.result if await_result and isinstance(job.result, Coroutine) else job.result
        if job.unrun_calls:
            raise TypeError(job.unrun_calls[0])
        return result
