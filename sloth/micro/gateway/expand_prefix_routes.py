"""Expands a path prefix that an app owns into routes, and finds the paths under the prefix that must not reach the app."""

from __future__ import annotations

from collections.abc import Iterator, Sequence

from msgspec.structs import replace

from sloth.micro.gateway.path_templates import PathIndex
from sloth.micro.gateway.settings import GatewaySettings
from sloth.micro.route_types_and_checks import METHODS, Route, check_path


def list_prefix_templates(prefix: str) -> list[str]:
    """Return two path templates: the prefix itself, and all paths below the prefix."""
    return [prefix, prefix.rstrip("/") + "/{path:path}"]


def expand_prefix(owned: Route, settings: GatewaySettings) -> Iterator[Route]:
    """Yield a route for each method that the gateway allows, and one for WebSockets."""
    uncached = replace(owned.rules, cache="")
    for method in filter(settings.allows, METHODS):
        limit = 0 if method in ("GET", "HEAD", "OPTIONS") else owned.max_body
        yield replace(owned, method=method, rules=owned.rules if method == "GET" else uncached, max_body=limit, websocket=False)
    if settings.allows("GET") and not any(settings.middleware[name].needs_body for name in owned.rules.middleware):
        yield replace(owned, method="GET", rules=uncached, websocket=True)


def find_closed_routes(owned: Route, served: Sequence[Route], unserved: Sequence[Route]) -> tuple[Route, ...]:
    """Return the routes that must not reach the prefix's owner: routes of other services, and internal or refused routes."""
    index = PathIndex[Route]()
    for route in (*unserved, *(each for each in served if each.service != owned.service)):
        if route.hosts == owned.hosts and not route.owns and not check_path(route.path.removeprefix(route.prefix)):
            index.add(route.path, route)
    closed = [route for template in list_prefix_templates(owned.path) for route in index.find_overlapping(template)]
    if owned.path == f"{owned.prefix}/":  # under `run` the gateway's metrics hide the app's, so nobody would expect them
        closed += [replace(owned, path=path) for path in list_prefix_templates(f"{owned.prefix}/metrics")]
    return tuple({each.path: each for each in closed}.values())
