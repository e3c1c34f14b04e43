"""Generates a client: an object with the methods of a service, each of which sends a request."""

from __future__ import annotations

from collections.abc import Callable, Sequence
from functools import cache, partial
from typing import Any, TypeVar, Unpack, cast

from sloth.micro.actions import Action, ServiceLike
from sloth.micro.client.call_with_retries import Method
from sloth.micro.client.options import ClientOptions
from sloth.micro.client.read_websocket_stream import read_stream
from sloth.micro.client.resolve_endpoint_pool import Target
from sloth.micro.threads import is_blocking, is_in_handler_thread, run_async
from sloth.micro.unawaited_calls import PendingCall, detect_missing_await

S = TypeVar("S", bound=ServiceLike)


def create_client(service: type[S], url: str | Sequence[str] = (), **options: Unpack[ClientOptions]) -> S:
    """Create a typed client. Opens nothing and does not read the environment, so it may be called at import time.

    Raises ConfigError or TypeError.
    """
    if unknown := sorted(options.keys() - ClientOptions.__optional_keys__):
        raise TypeError(f"client() got an unexpected keyword argument {unknown[0]!r}")
    if not (options.get("timeout", 1) > 0 and options.get("retries", 0) >= 0):
        raise ValueError("a client needs timeout > 0 and retries >= 0")
    target = Target(service, [url] if isinstance(url, str) else url, options)
    forward_token = not url if service.forward_token is None else service.forward_token
    client: S = object.__new__(_create_class(cast(Any, service)))
    vars(client)["_methods"] = {
        action.name: Method(target, action, options, forward_token=forward_token) for action in service.actions()
    }
    return client


@cache
def _create_class(service: type[ServiceLike]) -> Any:
    methods = {
        action.name: _create_method(action, blocks=is_blocking(getattr(service, action.name))) for action in service.actions()
    }
    client: Any = type(f"{service.__name__}Client", (service,), methods | {"__module__": service.__module__})
    client.__abstractmethods__ = frozenset()
    return client


def _create_method(action: Action, *, blocks: bool) -> Callable[..., Any]:
    async def call(self: Any, /, *args: Any, **kwargs: Any) -> Any:
        return await self._methods[action.name].call(args, kwargs)

    def stream(self: Any, /, *args: Any, **kwargs: Any) -> Any:
        return read_stream(self._methods[action.name], args, kwargs)

    def call_def(self: Any, /, *args: Any, **kwargs: Any) -> Any:
        """Call a route that is declared with plain `def`. In a handler's thread, the call blocks.

        The route's return type is the response itself, so a type checker would not report a missing `run_async`.
        """
        start = partial(call, self, *args, **kwargs)
        return run_async(start()) if is_in_handler_thread() else PendingCall(start, action.name)

    method: Callable[..., Any] = call_def if blocks else call
    if action.websocket:
        method = stream
    method.__name__, method.__doc__ = action.name, action.doc
    return detect_missing_await(method) if method is call else method
