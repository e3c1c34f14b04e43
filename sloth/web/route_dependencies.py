"""Defines the FastAPI dependencies of routes: the server, the caller, a cluster, the caller's client, and paging."""

from __future__ import annotations

import math
import time
from collections import Counter
from collections.abc import AsyncIterator, Sequence
from dataclasses import dataclass
from typing import Annotated, Generic, TypeVar

from fastapi import Depends, Path, Query
from limits import parse
from pydantic import BaseModel, Field
from starlette.requests import HTTPConnection

from sloth.fleet import ClusterInfo
from sloth.fleet.request_scope import Scope, open_scope
from sloth.kube import AsyncClient
from sloth.web.caller_and_session_types import CURRENT_CALLER, Caller
from sloth.web.failures import Refusal, build_not_logged_in_error
from sloth.web.read_only import require_read_only_request
from sloth.web.shared_server_state import Server

T = TypeVar("T")
DEFAULT_LIMIT, MAX_LIMIT = 500, 5000
MAX_SOCKETS = 128  # for each user


async def get_server(connection: HTTPConnection) -> Server:
    server: Server = connection.app.state.server
    return server


ServerDep = Annotated[Server, Depends(get_server)]


async def identify_caller(connection: HTTPConnection, server: ServerDep) -> Caller:
    """Return the logged-in caller of the request. Raises Refusal (401) if nobody is logged in."""
    caller = await server.logins.identify(connection)
    if caller is None:
        raise build_not_logged_in_error()
    connection.state.caller = caller  # StreamExpiryMiddleware compares it
    CURRENT_CALLER.set(caller)
    return caller


CallerDep = Annotated[Caller, Depends(identify_caller)]


def limit_rate(connection: HTTPConnection, rate: str, *key: str) -> None:
    """Count one request under this key, against a rate such as `5/minute`. Raises Refusal (429)."""
    limiter, limit = connection.app.state.limiter, parse(rate)
    if not limiter.hit(limit, *key):
        seconds = max(1, math.ceil(limiter.get_window_stats(limit, *key).reset_time - time.time()))
        summary, hint = f"too many requests: the limit is {limit}", f"try again in {seconds} s"
        raise Refusal(429, "web/rate-limit", summary, hint=hint, headers={"Retry-After": str(seconds)})


async def enforce_request_limits(connection: HTTPConnection, server: ServerDep, caller: CallerDep) -> AsyncIterator[None]:
    """Enforce read-only mode and the caller's limits on requests and WebSockets. Raises Refusal (401, 403, 429)."""
    if server.read_only:
        require_read_only_request(connection)
    limit_rate(connection, server.request_rate, "requests", caller.name)
    sockets: Counter[str] = connection.app.state.sockets
    own = Counter([caller.name] if connection.scope["type"] == "websocket" else [])
    if own and sockets[caller.name] >= MAX_SOCKETS:
        summary = f"you have {MAX_SOCKETS} WebSockets open"
        raise Refusal(429, "web/rate-limit", summary, hint="close one of them", headers={"Retry-After": "10"})
    sockets += own
    try:
        yield
    finally:
        sockets -= own


async def find_cluster(
    server: ServerDep, caller: CallerDep, cluster: Annotated[str, Path(description="An `id` of /api/clusters.")]
) -> ClusterInfo:
    return await server.clusters.find(cluster, caller.actor)


ClusterDep = Annotated[ClusterInfo, Depends(find_cluster)]


async def open_client(server: ServerDep, caller: CallerDep, cluster: ClusterDep) -> AsyncIterator[AsyncClient]:
    async with server.clusters.open(cluster.name, caller.actor) as client:
        yield client


ClientDep = Annotated[AsyncClient, Depends(open_client)]


async def open_caller_scope(
    server: ServerDep,
    caller: CallerDep,
    cluster: ClusterDep,
    namespace: Annotated[str, Query(pattern=r"^[-a-z0-9]{0,63}$", description="Look in this namespace. Default: all.")] = "",
) -> AsyncIterator[Scope]:
    async with open_scope(server.clusters, cluster.name, caller.actor, namespace) as scope:
        yield scope


ScopeDep = Annotated[Scope, Depends(open_caller_scope)]


class Page(BaseModel, Generic[T]):
    """A part of a list."""

    items: list[T]
    token: str = Field(
        default="", serialization_alias="continue", description="Pass as `continue` to get the next page. Empty on the last page."
    )


@dataclass(frozen=True)
class Paging:
    """The parameters of every list."""

    limit: Annotated[int, Query(ge=1, le=MAX_LIMIT, description="The most items to return.")] = DEFAULT_LIMIT
    token: Annotated[str, Query(alias="continue", max_length=4096, description="From the previous page.")] = ""

    def cut(self, items: Sequence[T]) -> Page[T]:
        """Return the requested page of a list that is in memory. Raises Refusal."""
        if self.token and not (self.token.isascii() and self.token.isdecimal() and len(self.token) < 12):
            raise Refusal(422, "web/invalid-request", "`continue` is not from this list", hint="list again without it")
        start = int(self.token or 0)
        end = start + self.limit
        return Page(items=list(items[start:end]), token=str(end) if end < len(items) else "")


PagingDep = Annotated[Paging, Depends()]
