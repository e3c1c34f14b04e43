"""Helpers for testing services. No server runs, but a call passes through the same guards, binding and codecs."""

from __future__ import annotations

from collections.abc import AsyncIterator, Iterator, Sequence
from contextlib import AsyncExitStack, asynccontextmanager, contextmanager
from typing import Any

from sloth.micro.app import App
from sloth.micro.context import ACTING_AS, Caller
from sloth.micro.find_in_process_service import SERVED
from sloth.micro.service import Service


@asynccontextmanager
async def serving(*services: Service) -> AsyncIterator[None]:
    """Start these instances, with hooks and subscriptions. An instance of a subclass stands in for its bases."""
    before, apps = dict(SERVED), [App(service) for service in services]
    for app in apps:
        SERVED.update({base: app for base in type(app.service).__mro__ if issubclass(base, Service)})
    SERVED.update({type(app.service): app for app in apps})
    try:
        async with AsyncExitStack() as stack:
            for app in apps:
                await stack.enter_async_context(app.running())
            yield
    finally:
        SERVED.clear()
        SERVED.update(before)


@contextmanager
def acting_as(subject: str, *, roles: Sequence[str] = (), **claims: Any) -> Iterator[None]:
    """Make `subject` the caller of all calls in the block, and of the calls they cause. No token is needed; roles are checked."""
    token = ACTING_AS.set(Caller(subject, frozenset([roles] if isinstance(roles, str) else roles), {"sub": subject, **claims}))
    try:
        yield
    finally:
        ACTING_AS.reset(token)
