"""Typed events: `await publish(Paid(7))` reaches one replica of every service with a method under `@on(Paid)`."""

from __future__ import annotations

import asyncio
import inspect
import logging
import re
import secrets
import time
from collections.abc import AsyncIterator, Awaitable, Callable, Iterable, Iterator
from contextlib import AsyncExitStack, asynccontextmanager, suppress
from functools import lru_cache, partial
from typing import Any, NamedTuple, TypeVar

from msgspec.inspect import multi_type_info
from prometheus_client import Counter

from sloth.micro.actions import ServiceLike
from sloth.micro.blocking_handlers import call_listener
from sloth.micro.brokers import Message, open_broker
from sloth.micro.brokers.broker_protocol import ATTEMPTS, ID_HEADER, Delivery, Failure, Subscription, consume
from sloth.micro.brokers.memory import MemoryBroker
from sloth.micro.codecs import JSON
from sloth.micro.context import CONTEXT, Context, HeldEvent, current, forbid_retry, outgoing_headers
from sloth.micro.dropped_events import report_unsent
from sloth.micro.encode_and_parse_arguments import Parameter
from sloth.micro.event_name_conflict_checks import (
    explain_lost_subclass,
    find_name_clash,
    find_publish_calls,
    format_event_origin,
    get_event_name,
    is_defined_here,
    is_other_class,
    list_possible_events,
)
from sloth.micro.faults import Fault
from sloth.micro.find_ignored_declarations import check_default, check_type
from sloth.micro.handler_signature_checks import check_handler_function, read_signature
from sloth.micro.loop_resources import resources
from sloth.micro.outbox import PUBLISHED, find_writer, list_outboxes
from sloth.micro.provision import Recipe, read_provider_recipes
from sloth.micro.read_and_validate_routes import build_mistakes_error, format_source
from sloth.micro.tracing import inject, span
from sloth.micro.type_inspection import find_class, walk_type
from sloth.micro.unawaited_calls import detect_missing_await_with

log = logging.getLogger("sloth.micro")
E = TypeVar("E")
S = TypeVar("S")
R = TypeVar("R", bound=Awaitable[None] | None)
_MARK = "__sloth_events__"
# Never the token: a broker may store the event, and every subscriber reads it.
_PASSED = ("x-request-id", "traceparent", "tracestate", "baggage")
_ORIGIN_HEADER = "x-sloth-class"
_MAX_OPTION = 1000  # by default, JetStream gives a consumer no more messages at once
_HANDLED = Counter("sloth_events_handled", "Events by result: ok, failed or invalid.", ["service", "event", "result"])


class _Listener(NamedTuple):
    method: str
    kind: Any
    event: str
    source: str
    recipes: dict[str, Recipe]
    delivery: Delivery
    group: str


def on(
    kind: type[E], *, concurrency: int = 1, attempts: int = ATTEMPTS, every_replica: bool = False, group: str = ""
) -> Callable[[Callable[[S, E], R]], Callable[[S, E], R]]:
    """Subscribe the decorated method to events of type `kind`, on one replica or on every replica.

    Up to `concurrency` events are handled at once. After `attempts` failures, JetStream stores the event as failed. To keep the
    pending events of a renamed handler, pass its former `SERVICE.METHOD` as `group`.
    """
    delivery = Delivery(concurrency=concurrency, attempts=attempts, every_replica=every_replica, group=group)

    def decorate(function: Any) -> Any:
        setattr(function, _MARK, (*getattr(function, _MARK, ()), (kind, delivery)))
        return function

    # `@on` without a type would replace the method, and nothing would be subscribed without a word.
    return decorate(kind) if inspect.isfunction(kind) else decorate


def _report_discarded(event: object) -> None:
    with suppress(TypeError):  # it is no event
        report_unsent([get_event_name(type(event))], "its thread has no running request")


@detect_missing_await_with(_report_discarded)
async def publish(event: object) -> None:
    """Return when the broker has the event. In a provided transaction, return at once, and send it after the commit.

    In the transaction of an Outbox, store the event there.
    Raises Fault: 503 without the broker, 413 if the event is too large for it. Raises TypeError for an event that would
    not arrive as it is.
    """
    kind: Any = type(event)
    name, subscribed = get_event_name(kind), _list_subscribed_classes()
    if reason := find_name_clash(kind, subscribed) or explain_lost_subclass(kind, subscribed):
        raise TypeError(reason)
    try:
        data = _build_event_parameter(kind).encode(event, JSON)
    except Fault as fault:
        raise TypeError(f"the event {name} is not of its declared type: {fault.detail}") from None
    held, writer = current().held_events, find_writer()
    send = partial(_send_event, writer.write if writer else _publish_to_broker, name, format_event_origin(kind), data)
    if writer or held is None:
        await send()
    else:
        held.append(HeldEvent(name, send))


@lru_cache(1024)
def _build_event_parameter(kind: Any) -> Parameter:
    return Parameter("event", "event", "body", kind)


def _list_subscribed_classes() -> list[type]:
    """Return the event class of each subscription on this event loop."""
    return resources().share(_Listener, list)


async def _send_event(carry: Callable[[str, Message], Awaitable[None]], name: str, origin: str, data: bytes) -> None:
    with span(f"publish {name}", kind="producer", attributes={"messaging.destination.name": name}):
        headers = {key: value for key, value in outgoing_headers().items() if key in _PASSED}
        inject(headers)
        await carry(name, Message(data, headers | {_ORIGIN_HEADER: origin, ID_HEADER: _create_event_id()}))


def _create_event_id() -> str:
    """Return an id that sorts by time, which gives an outbox its order."""
    return f"{time.time_ns():016x}{secrets.token_hex(8)}"


async def _publish_to_broker(name: str, message: Message) -> None:
    try:
        await open_broker().publish(name, message)
    except ValueError as error:
        report_unsent([name], f"too large: {error}", logging.ERROR)
        raise Fault(413, f"the event {name} is too large: {error}") from None
    except BaseException as error:  # a deadline too
        is_expected = isinstance(error, ConnectionError | asyncio.CancelledError)
        text = "an event %s may be lost: the broker did not confirm it (%s)"
        log.error(text, name, type(error).__name__, exc_info=not is_expected)
        if not isinstance(error, ConnectionError):
            raise
        forbid_retry()
        raise Fault(503, f"the broker did not confirm the event {name}", code="no-broker") from error
    PUBLISHED.labels(name).inc()


async def wait_for_events() -> None:
    """In a test: wait until all published events are handled. Raises RuntimeError unless the broker is `memory`."""
    if not isinstance(broker := open_broker(), MemoryBroker):
        raise RuntimeError("only the memory broker knows when all events are handled")
    seen = -1
    while seen != broker.published:
        seen = broker.published
        await broker.wait_until_idle()
        for outbox in list(list_outboxes()):
            await outbox.flush()


def subscribed_events(service: type[ServiceLike]) -> list[str]:
    """The names of the events that a class handles. Raises ConfigError with all its mistakes."""
    return sorted({listener.event for listener in _find_listeners(service)})


def list_handlers(service: type[ServiceLike]) -> list[tuple[str, str]]:
    """Return the group and the event of each handler whose replicas share the events."""
    shared = [each for each in _find_listeners(service) if not each.delivery.every_replica]
    return [(each.group, each.event) for each in shared]


def check_events(services: Iterable[type[ServiceLike]]) -> list[tuple[str, str]]:
    """Return the source location and text of each mistake that would make one project's services confuse or miss an event."""
    subscribed: list[type] = []
    mistakes, in_routes = [], set[type]()
    listeners = []
    for service in services:
        in_routes |= _list_route_classes(service)
        for listener in _find_listeners(service):
            mistakes.append((listener.source, find_name_clash(listener.kind, subscribed)))
            subscribed.append(listener.kind)
            listeners.append(listener)
    mistakes += _find_shared_groups(listeners)
    published: list[type] = []
    unclear = ""
    for source, kind in find_publish_calls(publish):
        if kind is None:
            unclear = source
            continue
        try:
            mistakes.append((source, find_name_clash(kind, subscribed + published) or explain_lost_subclass(kind, subscribed)))
            published.append(kind)
        except TypeError as error:
            mistakes.append((source, str(error)))
    for kind in list_possible_events() if unclear else ():
        is_explained = kind in (*subscribed, *published, *in_routes)
        if not is_explained and (reason := find_name_clash(kind, subscribed) or explain_lost_subclass(kind, subscribed)):
            mistakes.append((unclear, f"this may publish any class, and {reason}"))
    return [(source, text) for source, text in mistakes if text]


def _list_route_classes(service: type[ServiceLike]) -> set[type]:
    kinds = [kind for action in service.actions() for kind in (action.returns, *(it.kind for it in action.parameters))]
    return {find_class(part) for info in multi_type_info(kinds) for part in walk_type(info)}


def _find_listeners(service: type[ServiceLike]) -> list[_Listener]:
    marked = {
        name: value
        for base in reversed(service.__mro__)
        for name, value in vars(base).items()
        if hasattr(value, _MARK) or hasattr(getattr(value, "__func__", None), _MARK)
    }
    listeners: list[_Listener] = []
    mistakes = []
    for name, function in marked.items():
        if not inspect.isroutine(function) or getattr(service, name) is None:
            continue
        code = inspect.unwrap(function).__code__
        source = format_source(code.co_filename, code.co_firstlineno)
        try:
            if not inspect.isfunction(function):
                raise TypeError("a handler is a plain method, without @staticmethod or @classmethod")
            recipes = read_provider_recipes(service, function) | read_provider_recipes(service, getattr(service, name))
            for kind, delivery in dict(getattr(function, _MARK)).items():
                _check_delivery(delivery)
                _check_event(kind, [listener.kind for listener in listeners])
                group = delivery.group or f"{service.service_name()}.{name}"
                listeners.append(_Listener(name, kind, get_event_name(kind), source, recipes, delivery, group))
            _check_handler(service, getattr(service, name), recipes)
        except (TypeError, NameError) as error:
            mistakes.append((source, f"{service.__name__}.{name}: {error}"))
    mistakes += _find_shared_groups(listeners)
    if mistakes:
        raise build_mistakes_error(service.__name__, mistakes)
    return listeners


def _find_shared_groups(listeners: list[_Listener]) -> Iterator[tuple[str, str]]:
    """Yield the source location and a message for each handler that would get only a part of its events."""
    first: dict[tuple[str, str], _Listener] = {}
    for each in listeners:
        other = first.setdefault((each.group, each.event), each)
        if other is not each and (each.delivery.group or other.delivery.group):
            yield each.source, f"the group {each.group} is also that of {other.source}: each event would reach only one of them"


def _check_delivery(delivery: Delivery) -> None:
    for name, value in (("concurrency", delivery.concurrency), ("attempts", delivery.attempts)):
        if type(value) is not int or not 1 <= value <= _MAX_OPTION:
            raise TypeError(f"{name} is a whole number from 1 to {_MAX_OPTION}")
    if delivery.every_replica and delivery.attempts != ATTEMPTS:
        raise TypeError("attempts has no effect with every_replica: such an event is not repeated")
    if delivery.group and not re.fullmatch(r"[a-z][a-z0-9-]*\.\w+", str(delivery.group)):
        raise TypeError("group is the handler's former SERVICE.METHOD, such as mail.thank")
    if delivery.every_replica and delivery.group:
        raise TypeError("group has no effect with every_replica: no event waits for such a handler")


def _check_event(kind: Any, others: list[type]) -> None:
    if clash := find_name_clash(kind, others, in_one_service=True):
        raise TypeError(clash)
    if reason := next(check_type(kind), ""):
        raise TypeError(f"the event {reason}")


def _check_handler(service: type[ServiceLike], function: Any, recipes: dict[str, Recipe]) -> None:
    if reason := check_handler_function(function, service):
        raise TypeError(reason)
    try:
        read_signature(function).bind("self", "event", **recipes)
    except TypeError:
        raise TypeError("takes one parameter after `self`: the event") from None
    for name, given in read_signature(function).parameters.items():
        if name not in recipes and (reasons := check_default(given.default, Any)):
            raise TypeError(f"`{name}` {reasons[0]}")


@asynccontextmanager
async def subscribe_all(service: ServiceLike) -> AsyncIterator[None]:
    """Handle the service's events during the block. On exit, handle those that have already arrived. Raises ConfigError."""
    listeners = _find_listeners(type(service))
    subscribed = _list_subscribed_classes()
    if clashes := [(it.source, clash) for it in listeners if (clash := find_name_clash(it.kind, subscribed))]:
        raise build_mistakes_error(type(service).__name__, clashes)
    stacks = [AsyncExitStack() for _ in listeners]
    for each, listener in zip(stacks, listeners, strict=True):
        subscribed.append(listener.kind)
        each.callback(subscribed.remove, listener.kind)

    async def subscribe(stack: AsyncExitStack, listener: _Listener) -> None:
        group, handler = listener.group, partial(_handle_event, service, listener)
        if listener.delivery.every_replica:
            group += f".{secrets.token_hex(6)}"
        subscription = Subscription(listener.event, group, handler, listener.delivery)
        await stack.enter_async_context(consume(open_broker(), subscription))

    # Side by side: each may wait for the broker at the start, and for its last events at the end.
    try:
        await asyncio.gather(*map(subscribe, stacks, listeners))
        yield
    finally:
        await asyncio.gather(*(stack.aclose() for stack in stacks))


def _check_origin(listener: _Listener, message: Message) -> None:
    """Raise Fault if the event was published as a different class of this project."""
    origin = next((value[:500] for key, value in message.headers.items() if key.lower() == _ORIGIN_HEADER), "")
    if is_other_class(origin, listener.kind):
        if is_defined_here(origin):
            raise Fault(
                422, f"it is a {origin}, not a {format_event_origin(listener.kind)}; rename one, or give each an event_name"
            )
        _warn_of_origin(origin, format_event_origin(listener.kind))


@lru_cache(1024)
def _warn_of_origin(origin: str, own: str) -> None:
    log.warning(
        "events of the class %r are taken for %s; give each class an event_name, the same one if that is meant", origin, own
    )


async def _handle_event(service: ServiceLike, listener: _Listener, message: Message) -> Failure | None:
    name, result = service.service_name(), "ok"
    failure, is_ours = None, False
    event_id = message.headers.get(ID_HEADER) or _create_event_id()
    headers = {key.lower(): value for key, value in message.headers.items() if key.lower() in _PASSED and value.isprintable()}
    token = CONTEXT.set(Context(headers=headers, event_id=event_id))
    try:
        with span(f"handle {listener.event}", kind="consumer", parent=headers):
            try:
                _check_origin(listener, message)
                is_ours = True
                event = _build_event_parameter(listener.kind).decode(message.data, JSON)
            except Fault as fault:
                log.error("%s.%s: skipped an invalid event %s: %r", name, listener.method, listener.event, fault.detail[:300])
                result = "invalid"
                failure = Failure("invalid", is_final=True) if is_ours else None  # another version may be able to read it
            else:
                await call_listener(service, listener.method, listener.recipes, event)
    except (Exception, asyncio.CancelledError) as error:
        if (task := asyncio.current_task()) and task.cancelling():  # else the handler awaited something that was cancelled
            raise
        log.exception("%s.%s failed on an event %s (%s)", name, listener.method, listener.event, event_id)
        result, failure = "failed", Failure(type(error).__name__)
    finally:
        CONTEXT.reset(token)
    _HANDLED.labels(name, listener.event, result).inc()
    return failure
