"""Injects per-request values, such as a transaction or a user, into handlers: `db: Connection = provided(transaction)`."""

from __future__ import annotations

import asyncio
import inspect
import logging
from collections.abc import AsyncIterator, Awaitable, Callable, Iterator, Mapping
from contextlib import AbstractAsyncContextManager, AsyncExitStack, asynccontextmanager, contextmanager
from dataclasses import dataclass
from functools import partial
from typing import TYPE_CHECKING, Any, TypeVar, overload

from sloth.micro.context import Context, HeldEvent
from sloth.micro.dropped_events import report_unsent
from sloth.micro.faults import Fault
from sloth.micro.handler_signature_checks import check_unawaited_calls, read_signature
from sloth.micro.threads import RequestThread, is_blocking

if TYPE_CHECKING:
    from contextlib import _GeneratorContextManager

T = TypeVar("T")
COMMIT_SECONDS = 10


@dataclass(frozen=True)
class Provided:
    """The default value that marks a parameter as injected, so that no caller can pass it."""

    function: Any


@overload
def provided(function: Callable[..., AsyncIterator[T] | AbstractAsyncContextManager[T] | Awaitable[T]]) -> T: ...
@overload
def provided(function: Callable[..., Iterator[T] | _GeneratorContextManager[T]]) -> T: ...
@overload
def provided(function: Callable[..., T]) -> T: ...
def provided(function: Any) -> Any:
    """Inject the value that `function` returns or yields into a parameter. Code after `yield` runs before the response."""
    return Provided(function)


@dataclass(frozen=True)
class Recipe:
    """Describes how one provided value is created: the provider function and its dependencies."""

    function: Any
    call: Callable[..., Any]
    yields: bool
    takes: tuple[str, ...]  # `self`, `context`, both or neither
    needs: Mapping[str, Recipe]
    blocks: bool  # a plain `def`


def walk_provider_recipes(recipes: Mapping[str, Recipe]) -> Iterator[Recipe]:
    """Yield each recipe and, recursively, the recipes that it depends on."""
    for recipe in recipes.values():
        yield recipe
        yield from walk_provider_recipes(recipe.needs)


def read_provider_recipes(service: type, function: Any, users: tuple[Any, ...] = ()) -> dict[str, Recipe]:
    """Return the recipe of each `provided(...)` parameter of `function`, by name. Raises TypeError."""
    parameters = read_signature(function).parameters.values()
    return {
        it.name: _read_provider_recipe(service, it.default.function, users)
        for it in parameters
        if isinstance(it.default, Provided)
    }


def _read_provider_recipe(service: type, function: Any, users: tuple[Any, ...]) -> Recipe:
    name = getattr(function, "__name__", type(function).__name__)
    if any(vars(base).get(name) is function for base in service.__mro__):
        function = getattr(service, name, None)  # a subclass may override it, as a test does
    inner = inspect.unwrap(function)
    blocks = is_blocking(function)
    if blocks and not (inspect.isfunction(inner) or inspect.ismethod(inner)):
        raise TypeError(f"provided({name}) needs a `def` or an `async def` that returns or yields the value")
    if reason := check_unawaited_calls(inner, service):
        raise TypeError(f"provided({name}): {reason}")
    if function in users:
        raise TypeError(f"provided({name}) needs its own value")
    needs = read_provider_recipes(service, function, (*users, function))
    takes = []
    for key, parameter in read_signature(function).parameters.items():
        if parameter.kind is parameter.POSITIONAL_ONLY or key not in ("self", "context", *needs):
            raise TypeError(f"provided({name}) cannot be given `{key}`; it may take `self`, `context` and provided(...) values")
        if key not in needs:
            takes.append(key)
    call = asynccontextmanager(function) if inspect.isasyncgenfunction(function) else function
    if inspect.isgeneratorfunction(function):
        call = contextmanager(function)
    yields = inspect.isasyncgenfunction(inner) or inspect.isgeneratorfunction(inner)
    return Recipe(function, call, yields, tuple(takes), needs, blocks)


@asynccontextmanager
async def open_provided_values(
    recipes: Mapping[str, Recipe],
    service: object,
    context: Context,
    *,
    hold_events: bool = True,
    thread: RequestThread | None = None,
) -> AsyncIterator[dict[str, Any]]:
    """Yield the provided values by name, and close them in reverse order.

    Events are held until then, and are dropped after a failure.
    """
    given = {"self": service, "context": context}
    made: dict[Any, Any] = {}
    held: list[HeldEvent] = []

    async def make(recipe: Recipe) -> Any:
        if recipe.function not in made:
            needed = {name: await make(need) for name, need in recipe.needs.items()}
            call = partial(recipe.call, **needed, **{name: given[name] for name in recipe.takes})
            if recipe.yields and hold_events:
                context.held_events = held
            if thread and recipe.blocks:
                made[recipe.function] = await (
                    _enter_provider_in_thread(stack, call, thread) if recipe.yields else _call_in_thread(thread, call)
                )
            else:
                made[recipe.function] = await (_enter_async_provider(stack, call()) if recipe.yields else call())
        context.refuse_dropped_call()
        return made[recipe.function]

    headers, handled = list(context.answer_headers), False
    try:
        async with AsyncExitStack() as outer, AsyncExitStack() as stack:
            yield {name: await make(recipe) for name, recipe in recipes.items()}
            context.refuse_dropped_call()
            handled = True
            outer.enter_context(_postpone_deadline(context))
    except BaseException as error:
        if handled:  # the commit failed: a cookie or a location would tell of what was not stored
            context.answer_headers[:] = headers
            report_unsent((each.name for each in held), "the code after a `yield` failed", logging.ERROR)
        else:
            cause = f"status {error.status}" if isinstance(error, Fault) else type(error).__name__
            report_unsent((each.name for each in held), f"the handler ended with {cause} in a provided transaction")
        _reject_system_exit(error)
        raise
    finally:
        if context.held_events is held:  # middleware may have begun a second call while this one's thread ran on
            context.held_events = None
    if held and not await asyncio.shield(_publish_held_events(held)):  # a deadline must not come between a commit and its events
        # Not 503, which callers repeat.
        raise Fault(500, "the request took effect, but an event of it was not published", code="event-not-published")


def _reject_system_exit(error: BaseException) -> None:
    """Raise RuntimeError if `error` is SystemExit, because SystemExit in a task would end the event loop."""
    if isinstance(error, SystemExit):
        raise RuntimeError("the function called exit()") from error


@contextmanager
def _postpone_deadline(context: Context) -> Iterator[None]:
    """Extend the request's deadline so that a commit can finish.

    After a cancelled commit, the database may still store the rows, but their events are dropped.
    """
    timer = context.timer
    if timer is None or timer.expired() or (when := timer.when()) is None:
        yield
        return
    timer.reschedule(max(when, asyncio.get_running_loop().time() + COMMIT_SECONDS))
    try:
        yield
    finally:
        if context.timer and not timer.expired():
            timer.reschedule(when)


async def _enter_async_provider(stack: AsyncExitStack, manager: AbstractAsyncContextManager[T]) -> T:
    async def leave(*failure: Any) -> None:
        await manager.__aexit__(*failure)  # its result is dropped: `except: rollback()` must not turn a failure into a success

    value = await manager.__aenter__()
    stack.push_async_exit(leave)
    return value


async def _call_in_thread(thread: RequestThread, call: Callable[[], Any]) -> Any:
    return await thread.run(call, await_result=True)  # the check of `lambda: check_user()` must not be skipped


async def _enter_provider_in_thread(stack: AsyncExitStack, create: Callable[[], Any], thread: RequestThread) -> Any:
    entered = []

    def enter() -> Any:
        manager = create()
        value = manager.__enter__()
        entered.append(manager)
        return value

    def close(*failure: Any) -> None:
        if entered:
            entered[0].__exit__(*failure)

    async def leave(*failure: Any) -> None:
        await thread.run(partial(close, *failure), cancellable=False)  # a late commit still gets its events

    stack.push_async_exit(leave)  # first, because the thread may get its connection after the request was cancelled
    return await thread.run(enter)


async def _publish_held_events(held: list[HeldEvent]) -> bool:
    """Publish the held events, and return whether the broker accepted all of them."""
    complete, waiting = True, iter(held)
    try:
        for event in waiting:
            try:
                await event.send()
            except Exception:  # `send` has logged it
                complete = False
    finally:
        report_unsent((each.name for each in waiting), "the service stopped after the commit", logging.ERROR)
    return complete
