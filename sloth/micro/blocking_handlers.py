"""Runs a handler in a thread if the handler or one of its providers is a plain `def`.

Each call has a task of its own. At a deadline the caller gets its answer at once, while that task waits for the thread and then
rolls the providers back.
"""

from __future__ import annotations

import asyncio
import inspect
import logging
from collections import defaultdict
from collections.abc import AsyncGenerator, AsyncIterator, Awaitable, Callable, Iterator, Mapping
from contextlib import aclosing, asynccontextmanager, suppress
from functools import partial
from typing import Any, TypeVar

from sloth.micro.actions import Action, ServiceLike
from sloth.micro.blocked_loop import describe_code_location, list_frames
from sloth.micro.context import Context, current
from sloth.micro.faults import Fault
from sloth.micro.loop_resources import resources
from sloth.micro.provision import Recipe, open_provided_values, walk_provider_recipes
from sloth.micro.threads import RequestThread, Worker, is_blocking, run_async

T = TypeVar("T")
QUEUE_SECONDS = 30.0
STOP_SECONDS = 5.0
_END = object()
log = logging.getLogger("sloth.micro")


def needs_thread(service: ServiceLike, method: str, recipes: Mapping[str, Recipe]) -> bool:
    """Whether a handler or one of its providers is a plain `def`."""
    return is_blocking(getattr(type(service), method)) or any(recipe.blocks for recipe in walk_provider_recipes(recipes))


def find_threads(service: ServiceLike) -> ServiceThreads:
    """Return the threads of a service on the running loop."""
    return resources().share((ServiceThreads, id(service)), partial(ServiceThreads, service))


async def call_listener(service: ServiceLike, method: str, recipes: Mapping[str, Recipe], event: object) -> None:
    """Call the handler of an event, in a thread if it needs one."""
    handler = partial(getattr(service, method), event)
    if needs_thread(service, method, recipes):
        await find_threads(service).call(method, recipes, handler, lambda _: None)
    else:
        async with open_provided_values(recipes, service, current()) as values:
            await handler(**values)


class ServiceThreads:
    """The threads of one service.

    Each handler has its own limit, so a handler that is slow, or that calls another handler, takes no thread from the others.
    """

    def __init__(self, service: ServiceLike) -> None:
        self._service = service
        self._idle: list[Worker] = []
        self._slots = defaultdict[str, asyncio.Semaphore](lambda: asyncio.Semaphore(service.threads_per_handler))
        self._calls: dict[asyncio.Task[Any], RequestThread] = {}
        resources().stack.callback(self._end_idle_threads)

    async def call(
        self, method: str, recipes: Mapping[str, Recipe], handler: Callable[..., Any], finish: Callable[[Any], T]
    ) -> T:
        """Call a handler with its provided values. `finish` runs in its thread, because an ORM loads fields as they are read."""
        context = current()

        async def work(thread: RequestThread) -> T:
            async with self._provide_values(method, recipes, thread, hold_events=True) as values:
                if self._is_blocking(method):
                    answer = await thread.run(lambda: finish(run_async(handler(**values))))
                else:
                    answer = finish(await handler(**values))
                if context.timer and context.timer.expired():  # the cancellation is on its way, and must not hit the commit
                    raise asyncio.CancelledError
                return answer

        task = self._start(method, work)
        try:
            await asyncio.wait([task])
        except asyncio.CancelledError:
            _cancel_without_waiting(task, method)
            raise
        return task.result()

    async def stream(self, action: Action, context: Context) -> AsyncGenerator[Any]:
        """Yield the messages of a stream. The handler resumes only after its previous message has been sent."""
        outgoing = asyncio.Queue[Any]()

        async def work(thread: RequestThread) -> None:
            async with (
                self._provide_values(action.name, action.recipes, thread, hold_events=False) as values,
                aclosing(self._generate_messages(action, context.arguments | values, thread)) as messages,
            ):
                async for message in messages:
                    context.refuse_dropped_call()
                    outgoing.put_nowait(message)
                    await outgoing.join()

        task = self._start(action.name, work)
        task.add_done_callback(lambda _: outgoing.put_nowait(_END))
        try:
            while (message := await outgoing.get()) is not _END:
                yield message
                outgoing.task_done()
        except BaseException:
            _cancel_without_waiting(task, action.name)
            raise
        task.result()

    async def stop(self) -> None:
        """Wait for the remaining calls, and abandon the calls that take too long."""
        with suppress(TimeoutError):
            async with asyncio.timeout(STOP_SECONDS):
                while self._calls:  # one may start another
                    await asyncio.wait(self._calls)
        for task in self._calls:
            task.cancel()
        if self._calls:  # those that wait in `run_async` end now
            await asyncio.wait(self._calls, timeout=STOP_SECONDS / 5)
        for thread in self._calls.values():
            if thread.worker:
                log.warning(
                    "a thread is still running at %s, and is cut off", describe_code_location(list_frames(thread.worker.ident))
                )
            thread.abandon()

    def _end_idle_threads(self) -> None:
        for worker in self._idle.copy():
            worker.jobs.put(None)
        self._idle.clear()

    def _is_blocking(self, method: str) -> bool:
        return is_blocking(getattr(type(self._service), method))

    def _start(self, method: str, work: Callable[[RequestThread], Awaitable[T]]) -> asyncio.Task[T]:
        thread = RequestThread(self._idle, self._slots[method])

        async def run() -> T:
            try:
                async with asyncio.timeout(QUEUE_SECONDS if current().scope else None):  # an event has no caller who waits
                    await thread.acquire()
            except TimeoutError:
                log.warning("%s: all %d threads are busy (threads_per_handler)", method, self._service.threads_per_handler)
                raise Fault(503, f"timed out after {QUEUE_SECONDS:g} s waiting for a thread", code="busy") from None
            try:
                return await work(thread)
            finally:
                thread.release()

        task = asyncio.create_task(run())
        self._calls[task] = thread
        task.add_done_callback(self._calls.pop)
        return task

    @asynccontextmanager
    async def _provide_values(
        self, method: str, recipes: Mapping[str, Recipe], thread: RequestThread, *, hold_events: bool
    ) -> AsyncIterator[dict[str, Any]]:
        async with open_provided_values(recipes, self._service, current(), hold_events=hold_events, thread=thread) as values:
            if not (self._is_blocking(method) or any(it.blocks and it.yields for it in walk_provider_recipes(recipes))):
                thread.release()  # an async stream may last for hours after a `def` has looked up its user
            yield values

    async def _generate_messages(self, action: Action, arguments: dict[str, Any], thread: RequestThread) -> AsyncGenerator[Any]:
        handler = getattr(self._service, action.name)
        if not self._is_blocking(action.name):
            async with aclosing(handler(**arguments)) as messages:
                async for message in messages:
                    yield action.shape(message)
            return
        if incoming := action.find("messages"):
            arguments[incoming.name] = _receive_in_thread(arguments[incoming.name])
        generator = await thread.run(partial(handler, **arguments))
        shaped = map(action.shape, generator)
        try:
            while (message := await thread.run(lambda: next(shaped, _END))) is not _END:
                yield message
        finally:
            if inspect.isgenerator(generator):
                await thread.run(generator.close)


def _receive_in_thread(messages: AsyncIterator[Any]) -> Iterator[Any]:
    while (message := run_async(anext(messages, _END))) is not _END:
        yield message


def _cancel_without_waiting(task: asyncio.Task[Any], method: str) -> None:
    """Cancel a call without waiting for it."""

    def report(_: object) -> None:
        error = None if task.cancelled() else task.exception()
        if error is not None and not isinstance(error, Fault):
            log.error("%s failed after it was cancelled", method, exc_info=error)

    task.cancel()
    task.add_done_callback(report)
