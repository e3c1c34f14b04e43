"""Defines the route decorators, such as `@get`. They only attach metadata to the method, so its type does not change."""

from __future__ import annotations

import inspect
import sys
from collections.abc import Callable, Sequence
from typing import Any, Literal, NamedTuple, TypedDict, TypeVar, Unpack

from sloth.micro.actions import Guard, Middleware
from sloth.micro.login import Login

F = TypeVar("F", bound=Callable[..., Any])
MARKS = "__sloth_routes__"


class Options(TypedDict, total=False):
    """The fields of `routes.Rules`, and three that only the service knows."""

    roles: Sequence[str]
    auth: Literal["jwt", "optional", "mtls"]
    login: Login
    limit: str
    limit_by: str
    cache: str
    timeout: str
    retries: int
    middleware: Sequence[str]
    internal: bool
    status: int
    guards: Sequence[Guard]
    use: Sequence[Middleware]


class RouteMark(NamedTuple):
    """The unchecked arguments of a route decorator."""

    method: str
    path: str
    websocket: bool
    options: Options
    replaces: int  # the line of an earlier handler of the same name, which Python drops without a word


def _create_route_decorator(method: str, path: str, options: Options, *, websocket: bool = False) -> Callable[[F], F]:
    def decorate(function: F) -> F:
        names = sys._getframe(1).f_locals
        earlier = names.get(getattr(function, "__name__", "")) if "__qualname__" in names else None  # in a class's body
        replaces = inspect.unwrap(earlier).__code__.co_firstlineno if earlier and hasattr(earlier, MARKS) else 0
        setattr(function, MARKS, (*getattr(function, MARKS, ()), RouteMark(method, path, websocket, options, replaces)))
        return function

    # `@get` without a path would replace the method, and the route would be missing without a word.
    return decorate(path) if callable(path) else decorate


def get(path: str, **options: Unpack[Options]) -> Callable[[F], F]:
    """Declare a handler for GET and HEAD requests."""
    return _create_route_decorator("GET", path, options)


def post(path: str, **options: Unpack[Options]) -> Callable[[F], F]:
    """Declare a handler for POST requests."""
    return _create_route_decorator("POST", path, options)


def put(path: str, **options: Unpack[Options]) -> Callable[[F], F]:
    """Declare a handler for PUT requests."""
    return _create_route_decorator("PUT", path, options)


def patch(path: str, **options: Unpack[Options]) -> Callable[[F], F]:
    """Declare a handler for PATCH requests."""
    return _create_route_decorator("PATCH", path, options)


def delete(path: str, **options: Unpack[Options]) -> Callable[[F], F]:
    """Declare a handler for DELETE requests."""
    return _create_route_decorator("DELETE", path, options)


def stream(path: str, **options: Unpack[Options]) -> Callable[[F], F]:
    """Declare a WebSocket handler that sends what it yields. A parameter of type `AsyncIterator[T]` receives messages."""
    return _create_route_decorator("GET", path, options, websocket=True)
