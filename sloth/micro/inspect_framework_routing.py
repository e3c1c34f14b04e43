"""Finds the routing behaviour of FastAPI and Litestar apps that their OpenAPI documents omit.

This covers path converters, route order, hidden routes, CORS preflights and redirects.
"""

from __future__ import annotations

import re
import sys
from collections.abc import Iterator
from itertools import combinations, zip_longest
from typing import Any, NamedTuple

import msgspec
from msgspec.structs import replace

from sloth.micro.gateway.path_templates import PathIndex, strip_parameter_names
from sloth.micro.route_types_and_checks import METHODS, OPENAPI_EXTENSION, Refusal, Route, Rules, find_misspelled_rules

_PARAMETER = re.compile(r"\{[^{}]*\}")
_SAMPLES = ("x", "1", "00000000-0000-0000-0000-000000000000")  # one of them fits each of Starlette's own converters
_MAX_IMPLIED = 500  # all routes of a service must fit into an annotation
_MAX_WRAPPERS = 20


class Handler(NamedTuple):
    """A route that the app serves, documented or not. `path` is a template in the gateway's syntax."""

    path: str
    methods: tuple[str, ...]
    hidden_extra: dict[str, Any]  # the `openapi_extra` of a route that the document lacks
    route: Any  # the framework's object

    @property
    def websocket(self) -> bool:
        """Whether the route serves only WebSockets."""
        return any(base.__name__ == "WebSocketRoute" for base in type(self.route).__mro__)


def review_fastapi_routes(app: Any, routes: list[Route]) -> tuple[list[Route], list[Refusal]]:
    """Return the routes as the app matches them, and refusals for routes whose rules would apply to another handler."""
    layers = unwrap_middleware(app)
    app, refusals = layers[-1], []
    handlers = list(list_handlers(app))
    fastapi = sys.modules.get("fastapi")
    if fastapi and isinstance(app, fastapi.FastAPI):
        refusals = _refuse_ambiguous_routes(app, routes)
    declared = {(method, each.path) for each in handlers for method in each.methods}
    routes = [
        replace(it, path=_make_catch_all_path(it.path)) if (it.method, _make_catch_all_path(it.path)) in declared else it
        for it in routes
    ]
    if (litestar := sys.modules.get("litestar")) and isinstance(app, litestar.Litestar):
        refusals += _refuse_slash_bypasses(routes)
    return [*routes, *_list_implied_routes(layers, handlers, routes)], [*refusals, *_refuse_undocumented_rules(handlers, routes)]


def unwrap_middleware(app: Any) -> list[Any]:
    """Return the middleware layers around an app, as in `CORSMiddleware(app)`, followed by the app itself."""
    layers = [app]
    while not hasattr(layers[-1], "routes") and hasattr(layers[-1], "app") and len(layers) < _MAX_WRAPPERS:
        layers.append(layers[-1].app)
    return layers


def _iterate_routes(app: Any) -> Iterator[Any]:
    fastapi, routes = sys.modules.get("fastapi"), getattr(app, "routes", None)
    if fastapi and isinstance(app, (fastapi.FastAPI, fastapi.APIRouter)):
        yield from getattr(fastapi.routing, "iter_route_contexts", iter)(app.routes)  # older versions keep a flat list
    elif isinstance(routes, list):
        yield from routes


def list_handlers(app: Any, mount: str | None = None) -> Iterator[Handler]:
    """Yield the routes of an app, and of the apps that it mounts."""
    for each in _iterate_routes(app):
        if not isinstance(getattr(each, "path_format", None), str):
            continue
        is_mount, path = hasattr(each, "routes"), (mount or "") + each.path_format
        is_hidden = mount is not None or not getattr(each, "include_in_schema", True)
        yield Handler(
            _make_catch_all_path(path) if is_mount or each.path.endswith(":path}") else path,
            () if is_mount and each.routes else tuple(sorted(getattr(each, "methods", None) or METHODS)),
            (is_hidden and getattr(each, "openapi_extra", None)) or {},
            getattr(each, "original_route", each),
        )
        if is_mount:
            yield from list_handlers(unwrap_middleware(each.app)[-1], path.rpartition("/")[0])


def list_frontends(app: Any) -> Iterator[str]:
    """Yield the paths of FastAPI's `frontend()`, which has no public list."""
    for each in getattr(getattr(app, "router", None), "_iter_low_priority_routes", tuple)():
        for route in getattr(getattr(each, "original_route", each), "routes", ()):
            yield (getattr(each, "frontend_prefix", "") + getattr(route, "path", "")).rstrip("/") or "/"


def _make_catch_all_path(path: str) -> str:
    return re.sub(r"(?<=/)\{(\w+)\}$", r"{\1:path}", path)


def _refuse_undocumented_rules(handlers: list[Handler], routes: list[Route]) -> Iterator[Refusal]:
    """Refuse undocumented handlers whose rules the gateway never sees, if a route with other rules leads to the handler."""
    served = PathIndex[Route]()
    for route in routes:
        served.add(route.path, route)
    for each in handlers:
        rules, misspelt = each.hidden_extra.get(OPENAPI_EXTENSION), "; ".join(find_misspelled_rules(each.hidden_extra))
        for other in served.find_overlapping(each.path) if rules or misspelt else ():
            reaches = other.method in each.methods or (other.method == "GET" and "HEAD" in each.methods)
            if reaches and not other.rules.internal and rules != msgspec.json.decode(msgspec.json.encode(other.rules)):
                reason = f"it is not in the OpenAPI document, so {other.path} leads to it without its rules: include it"
                yield Refusal(replace(other, path=each.path), misspelt or reason)
                break


def _refuse_slash_bypasses(routes: list[Route]) -> Iterator[Refusal]:
    """Refuse routes whose rules a final slash bypasses, because Litestar drops that slash.

    `/files/secret/` would get the rules of `/files/{name:path}` but the handler of `/files/secret`.
    """
    index = PathIndex[Route]()
    for route in routes:
        if route.path.endswith(":path}") and not route.rules.internal:
            index.add(route.path, route)
    for route in routes:
        for other in index.find_overlapping(f"{route.path}/") if not route.path.endswith(("/", ":path}")) else ():
            if other.method == route.method and route.rules not in (other.rules, Rules()):
                yield Refusal(route, f"with a final slash, {other.path} leads to it, which has other rules")


def _list_implied_routes(layers: list[Any], handlers: list[Handler], routes: list[Route]) -> list[Route]:
    """Return routes for the preflights and redirects that the framework serves itself. None of them leads to a handler."""
    app, index = layers[-1], PathIndex[Handler]()
    for each in handlers:
        index.add(each.path, each)
    public = [replace(route, implied=True, source="") for route in routes if not (route.rules.internal or route.websocket)]
    twins = [replace(it, path=it.path[:-1] if it.path.endswith("/") else f"{it.path}/") for it in public if it.path != "/"]
    redirects = getattr(getattr(app, "router", None), "redirect_slashes", False)
    twins = [it for it in twins if redirects and ":path}" not in it.path and not any(index.find_overlapping(it.path))]
    preflights = {
        strip_parameter_names(it.path): replace(it, method="OPTIONS", rules=Rules())
        for it in ((*public, *twins) if _has_cors_preflights(layers) else ())
    }
    return [*preflights.values(), *twins][:_MAX_IMPLIED]


def _has_cors_preflights(layers: list[Any]) -> bool:
    if getattr(layers[-1], "cors_config", None):  # Litestar
        return True
    kinds = [*map(type, layers), *(each.cls for each in getattr(layers[-1], "user_middleware", ()))]
    return any(base.__name__ == "CORSMiddleware" for kind in kinds for base in getattr(kind, "__mro__", ()))


def _refuse_ambiguous_routes(app: Any, routes: list[Route]) -> list[Refusal]:
    documented = {(route.method, route.path): route for route in routes}
    declared = [
        (each, documented[method, each.path_format])
        for each in _iterate_routes(app)
        if getattr(each, "include_in_schema", False)
        for method in getattr(each, "methods", None) or ()
        if (method, each.path_format) in documented
    ]
    return [
        Refusal(
            replace(route, path=later.path),
            f"FastAPI and the gateway choose differently between it and {first.path}, which has other rules",
        )
        for (first, other), (later, route) in combinations(declared, 2)
        if other.method == route.method
        and _read_declared_rules(first) != _read_declared_rules(later)
        and _is_routed_differently(first, later)
    ]


def _read_declared_rules(declared: Any) -> object:
    return (declared.openapi_extra or {}).get(OPENAPI_EXTENSION, {})


def _is_routed_differently(first: Any, later: Any) -> bool:
    """Return whether FastAPI routes a request to one of two routes, while the gateway may choose the other.

    The gateway knows no converters.
    """
    pairs = zip_longest(first.path.split("/"), later.path.split("/"), fillvalue="{rest:path}")
    shared = "/".join(min(pair, key=_rank_path_specificity) for pair in pairs)
    for request in (_PARAMETER.sub(sample, shared) for sample in _SAMPLES):
        for handler, other in ((first, later), (later, first)):
            if handler.path_regex.match(request):
                if _rank_path_specificity(other.path) <= _rank_path_specificity(handler.path) and re.fullmatch(
                    _path_to_regex(other.path), request
                ):
                    return True
                break
    return False


def _rank_path_specificity(path: str) -> list[tuple[int, int]]:
    """Return the gateway's sort key for a path: from the left, fixed text beats a parameter, which beats a catch-all."""
    return [(("{" in each) + (":path}" in each), -len(_PARAMETER.sub("", each))) for each in path.split("/")]


def _path_to_regex(path: str) -> str:
    return "[^/]+".join(map(re.escape, _PARAMETER.split(path))) + ".*" * path.endswith(":path}")
