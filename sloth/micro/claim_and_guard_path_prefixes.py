"""Lets an ASGI app own a path prefix, and stops requests through that prefix from reaching handlers with their own rules.

The gateway cannot know every path that leads to a handler, because `root_path`, converters and middleware add further paths.
During a rollout, the gateway also has the routes of another version. Therefore the process that has the handler decides.
"""

from __future__ import annotations

import logging
import sys
from collections.abc import Awaitable, Iterator, Sequence
from functools import cache
from typing import Any

import msgspec
from msgspec.structs import replace

from sloth.micro.asgi_types_and_helpers import AsgiApp, Receive, Scope, Send, respond_fault
from sloth.micro.faults import Fault
from sloth.micro.gateway.path_templates import is_under_prefix, strip_parameter_names
from sloth.micro.inspect_framework_routing import Handler, list_frontends, list_handlers, unwrap_middleware
from sloth.micro.route_types_and_checks import (
    ANY_SIZE,
    OPENAPI_EXTENSION,
    OWNED_PATH,
    Refusal,
    Route,
    apply_openapi_extensions,
    check_route,
    find_misspelled_rules,
    routes_from_openapi,
)

Document = dict[str, Any]
EMPTY_DOCUMENT: Document = {"openapi": "3.1.0", "paths": {}}
_CLOSED = "sloth.closed_handlers"  # a key of the scope, in requests that came through an owned prefix
log = logging.getLogger("sloth.micro")


def claim_prefixes(app: Any, document: Document, claims: Sequence[Route]) -> tuple[list[Route], list[Refusal]]:
    """Apply the OpenAPI document's top-level rules to each claimed prefix. Return the routes and the refusals."""
    try:
        claims = [apply_openapi_extensions(each, [document.get(OPENAPI_EXTENSION, {})]) for each in claims]
    except (ValueError, msgspec.ValidationError) as error:
        return [], [Refusal(claims[0], f"{OPENAPI_EXTENSION}: {error}")]
    refusals = [Refusal(each, reason) for each in claims for reason in (*check_route(each), *find_misspelled_rules(document))]
    refusals += _find_handlers_with_rules(app, document)[1]
    for handler in list_handlers(unwrap_middleware(app)[-1]):
        if _has_rules(handler.hidden_extra) and any(is_under_prefix(handler.path, each.path) for each in claims):
            refusals.append(_refuse_undocumented_handler(handler))
    return claims, refusals


def may_have_hidden_openapi(app: Any) -> bool:
    """Return whether an app whose OpenAPI document was not found may still have one, with rules for all of its paths."""
    app, litestar = unwrap_middleware(app)[-1], sys.modules.get("litestar")
    if hasattr(app, "routes"):
        return bool(litestar and isinstance(app, litestar.Litestar))
    is_django = type(app).__module__.startswith("django.")
    return not is_django and bool(litestar or "fastapi" in sys.modules)


def lift_body_size_limit(route: Route, document: Document, prefixes: Sequence[str]) -> Route:
    """Lift the body size limit of an owned route, except for JSON and plain forms, which frameworks read into memory."""
    is_owned = any(is_under_prefix(route.path, prefix) for prefix in prefixes)
    if route.max_body or not is_owned or not (route.owns or route.method in ("POST", "PUT", "PATCH")):
        return route
    paths, path = document.get("paths", {}), route.documented_path
    if route.implied:  # the redirect for a final slash
        path = path[:-1] if path.endswith("/") else f"{path}/"
    media_types = paths.get(path, {}).get(route.method.lower(), {}).get("requestBody", {}).get("content", {})
    is_parsed = media_types and all(each.endswith(("json", "urlencoded")) for each in media_types)
    return route if is_parsed else replace(route, max_body=ANY_SIZE)


def list_unrouted_paths(app: Any, routes: Sequence[Route]) -> list[str]:
    """Return the paths that the app serves but for which the gateway has no route."""
    app = unwrap_middleware(app)[-1]
    routed = {(strip_parameter_names(each.path), each.websocket) for each in routes if not each.owns}
    paths = [each.path for each in list_handlers(app) if (strip_parameter_names(each.path), each.websocket) not in routed]
    paths = [*list_frontends(app), *(path.removesuffix("/{path:path}") or "/" for path in paths)]
    return [path for path in dict.fromkeys(paths) if not any(each.owns and is_under_prefix(path, each.path) for each in routes)]


def guard_prefix(app: AsgiApp, document: Document | None) -> AsgiApp:
    """Wrap the app for the requests that the gateway sends below OWNED_PATH."""
    closed, refusals = _find_handlers_with_rules(app, document or EMPTY_DOCUMENT)
    for each in refusals:
        log.error("no prefix is served: %s %s: %s", each.route.method, each.route.path, each.reason)
    for kind in _list_fastapi_route_classes():
        _guard_route_class(kind)
    pages = {getattr(unwrap_middleware(app)[-1], name, None) for name in ("docs_url", "redoc_url", "openapi_url")}

    def serve(scope: Scope, receive: Receive, send: Send) -> Awaitable[None]:
        scope["path"] = scope["path"].removeprefix(OWNED_PATH)
        scope["raw_path"] = scope["raw_path"].removeprefix(OWNED_PATH.encode())
        scope[_CLOSED] = closed
        # FastAPI's docs take their links from `root_path`. For other paths it would change the routing.
        if scope["path"] in pages and "app_root_path" in scope:
            scope["root_path"] = scope["app_root_path"]
        return app(scope, receive, send)

    return _respond_not_found if refusals else serve


def _respond_not_found(scope: Scope, _: Receive, send: Send) -> Awaitable[None]:
    return respond_fault(scope, send, Fault(404, "no route has this path"))


def _list_fastapi_route_classes() -> tuple[Any, ...]:
    routing = sys.modules.get("fastapi.routing")
    return (routing.APIRoute, routing.APIWebSocketRoute) if routing else ()


@cache
def _guard_route_class(kind: Any) -> None:
    """Patch a FastAPI route class to respond 404 to owned-prefix requests for handlers with rules.

    Patching the class, once, also covers the routes of an app that a wrapper hides.
    """
    handle = kind.handle

    def guarded(route: Any, scope: Scope, receive: Receive, send: Send) -> Any:
        if _CLOSED in scope and (_get_handler_id(route) in scope[_CLOSED] or _has_rules(getattr(route, "openapi_extra", None))):
            return _respond_not_found(scope, receive, send)
        return handle(route, scope, receive, send)

    kind.handle = guarded


def _get_handler_id(route: Any) -> int:
    """Return the id of a route. A WebSocket is identified by its function, because `include_router` copies its route."""
    return id(route if hasattr(route, "methods") else route.endpoint)


def _has_rules(part: Document | None) -> bool:
    return bool(part and (part.get(OPENAPI_EXTENSION) or any(find_misspelled_rules(part))))


def _find_handlers_with_rules(app: Any, document: Document) -> tuple[set[int], list[Refusal]]:
    """Return the ids of the handlers that have their own rules, and a refusal for each rule that no guard could enforce."""
    routes, refusals = routes_from_openapi("", document)
    handlers = list(list_handlers(unwrap_middleware(app)[-1]))
    closed: set[int] = set()
    for route in routes:
        item = document["paths"][route.path]
        if not (_has_rules(item) or _has_rules(item[route.method.lower()])):
            continue
        found = [each.route for each in handlers if _is_handler_of_route(each, route, whole_path=_has_rules(item))]
        if found and all(isinstance(each, _list_fastapi_route_classes()) for each in found):
            closed.update(map(_get_handler_id, found))
        else:
            reason = "`owns` could lead around its rules, because it is no route of FastAPI: give them to the whole document"
            refusals.append(Refusal(route, reason))
    return closed, [*refusals, *_refuse_mounted_rules(handlers)]


def _is_handler_of_route(handler: Handler, route: Route, *, whole_path: bool) -> bool:
    if handler.path.replace(":path}", "}") != route.documented_path:
        return False
    return whole_path or (handler.websocket == route.websocket and route.method in handler.methods)


def _refuse_mounted_rules(handlers: Sequence[Handler]) -> Iterator[Refusal]:
    """Refuse a mounted app whose own document has rules."""
    for handler in handlers:
        mounted = unwrap_middleware(handler.route.app)[-1] if hasattr(handler.route, "routes") else None
        if mounted and callable(getattr(mounted, "openapi", None)):
            document = mounted.openapi()
            items = list(document.get("paths", {}).values())
            operations = [each for item in items for each in item.values() if isinstance(each, dict)]
            if any(map(_has_rules, (document, *items, *operations))):
                yield _refuse_undocumented_handler(handler)


def _refuse_undocumented_handler(handler: Handler) -> Refusal:
    route = Route(service="", method=",".join(handler.methods) or "*", path=handler.path)
    return Refusal(route, "it is not in the OpenAPI document, so `owns` cannot serve it with its rules: include it")
