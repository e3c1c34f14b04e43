"""Defines the interface that every broker implements, and the types of messages and subscriptions."""

from __future__ import annotations

import re
from abc import abstractmethod
from collections.abc import AsyncIterator, Awaitable, Callable, Iterable
from contextlib import AbstractAsyncContextManager, AsyncExitStack, asynccontextmanager
from typing import Protocol

from msgspec import Struct

ATTEMPTS = 20
ID_HEADER = "x-sloth-event-id"
HANDLERS_VARIABLE = "SLOTH_HANDLERS"  # those of the whole project, so that publishers keep events for one that starts late
OWNER_VARIABLE = "SLOTH_SUBSCRIPTION_OWNER"  # the project's name, with which it marks its subscriptions at a shared server
SOLE_OWNER = "*"  # in place of that name, if the server is the project's own


def format_handlers(handlers: Iterable[tuple[str, str]]) -> str:
    """Format pairs of group and topic as the value of HANDLERS_VARIABLE."""
    return " ".join(f"{group}:{topic}" for group, topic in sorted(handlers))


def parse_handlers(text: str) -> list[tuple[str, str]]:
    return re.findall(r"([\w.-]+):([\w.-]+)", text)


class Message(Struct, frozen=True):
    """An encoded event."""

    data: bytes
    headers: dict[str, str] = {}


Handler = Callable[[Message], Awaitable[bool]]  # never raises; False asks for another delivery, where the broker can do that


class Broker(Protocol):
    """Gives each message of a topic to one member of each group."""

    async def publish(self, topic: str, message: Message) -> None:
        """Publish a message, and return once the broker has it. Raises ConnectionError, or ValueError if it is too large."""
        ...

    def subscribe(self, topic: str, group: str, handler: Handler) -> AbstractAsyncContextManager[None]:
        """Handle messages one at a time during the block. On exit, handle the messages that have already arrived."""
        ...


class Failure(Struct, frozen=True):
    """Why a message was not handled."""

    reason: str  # stored and shown, so never the text of an exception
    is_final: bool = False  # another attempt would end the same way


class Delivery(Struct, frozen=True, kw_only=True):
    """The options of `@on`."""

    concurrency: int = 1
    attempts: int = ATTEMPTS
    every_replica: bool = False
    group: str = ""


class Subscription(Struct, frozen=True):
    """One handler on one replica. With `every_replica`, no other replica has its group."""

    topic: str
    group: str
    handle: Callable[[Message], Awaitable[Failure | None]]  # never raises
    delivery: Delivery = Delivery()


class BuiltInBroker(Broker):
    """A broker that applies the options of `@on` itself."""

    @abstractmethod
    def consume(self, subscription: Subscription) -> AbstractAsyncContextManager[None]:
        """Handle messages until the block ends."""

    def subscribe(self, topic: str, group: str, handler: Handler) -> AbstractAsyncContextManager[None]:
        async def handle(message: Message) -> Failure | None:
            return None if await handler(message) else Failure("failed")

        return self.consume(Subscription(topic, group, handle))


@asynccontextmanager
async def consume(broker: Broker, subscription: Subscription) -> AsyncIterator[None]:
    """Subscribe at any broker. At a custom broker, each concurrent handler subscribes as a separate member of the group."""

    async def handler(message: Message) -> bool:
        failure = await subscription.handle(message)
        return failure is None or failure.is_final

    async with AsyncExitStack() as stack:
        if isinstance(broker, BuiltInBroker):
            await stack.enter_async_context(broker.consume(subscription))
        else:
            for _ in range(subscription.delivery.concurrency):
                await stack.enter_async_context(broker.subscribe(subscription.topic, subscription.group, handler))
        yield
