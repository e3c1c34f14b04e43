"""Decides which service gets which path, turning the services' claims into the route table that the gateway serves."""

from __future__ import annotations

import hashlib
from collections import defaultdict
from collections.abc import Callable, Iterable, Iterator
from contextlib import suppress
from functools import partial
from typing import Any

from msgspec import Struct
from msgspec.structs import replace

from sloth.micro.gateway.expand_prefix_routes import find_closed_routes
from sloth.micro.gateway.login_cookie_ownership import MAX_COOKIES, CookieClaims, Jar
from sloth.micro.gateway.path_templates import PathIndex, is_under_prefix, specificity_sort_key, strip_parameter_names
from sloth.micro.gateway.settings import GatewaySettings, Jwt
from sloth.micro.route_types_and_checks import MAX_PATH, Refusal, Route, check_prefix, check_route

HEALTH_PATH, METRICS_PATH, DOCS_PATH, OPENAPI_PATH = "/healthz", "/metrics", "/api/docs", "/api/docs/openapi.json"
MAX_ROUTES, MAX_OWNED = 2500, 16  # of one service
BLOCKED = "the gateway blocks the method"


class Claimant(Struct, frozen=True, kw_only=True):
    """A service and the routes that it claims. `refused` holds the routes that could not even be parsed."""

    name: str
    namespace: str = ""
    project: str = ""
    created: str = ""  # RFC 3339
    routes: tuple[Route, ...] = ()
    refused: tuple[Refusal, ...] = ()
    openapi: dict[str, Any] = {}
    prefix: str = ""  # below which its routes are served
    jwt: Jwt | None = None  # its own issuer, in place of the gateway's
    version: str = ""  # in a rollout, a service claims once for each version

    @property
    def issuer(self) -> str:
        """The name of the service's own issuer, shared by versions with the same keys; "" if the service has none."""
        return f"{self.key}@{hashlib.sha256(repr(self.jwt).encode()).hexdigest()[:16]}" if self.jwt else ""

    @property
    def key(self) -> str:
        """The service's `namespace/name`, or only the name on a laptop."""
        return f"{self.namespace}/{self.name}" if self.namespace else self.name


class Accepted(Struct, frozen=True):
    """An accepted route. `hidden` holds the service's internal or refused routes, which must not be reachable through it."""

    route: Route
    hidden: tuple[Route, ...] = ()


class Table(Struct, frozen=True):
    """The accepted and refused routes of all services. The `service` of each route is its claimant's `key`."""

    accepted: list[Accepted] = []
    refused: list[Refusal] = []
    internal: list[Route] = []
    blocked: list[Route] = []  # those of `refused` whose method the gateway blocks: their paths answer 405
    documents: dict[str, dict[str, Any]] = {}
    implied: list[Accepted] = []  # served, and not listed
    issuers: dict[str, Jwt] = {}  # by the `issuer` of routes
    jars: dict[str, Jar] = {}  # by service
    owned: list[Accepted] = []  # prefixes; their `hidden` routes may be of any service

    @property
    def served(self) -> list[Accepted]:
        """All routes that lead to a service."""
        return [*self.accepted, *self.implied, *self.owned]

    def at(self, hosts: tuple[str, ...]) -> Table:
        """Return the part of the table that is served under these host names."""
        return replace(
            self,
            accepted=[each for each in self.accepted if each.route.hosts == hosts],
            implied=[each for each in self.implied if each.route.hosts == hosts],
            owned=[each for each in self.owned if each.route.hosts == hosts],
            blocked=[each for each in self.blocked if each.hosts == hosts],
        )


def decide_claims(claimants: Iterable[Claimant], settings: GatewaySettings, namespace: str = "") -> Table:
    """Accept or refuse each route. `namespace` is the gateway's own. The older service wins, then the first by name."""
    table, implied, cookies = Table(), [], CookieClaims()
    withheld: list[Route] = []  # internal and refused routes, which no owner of a prefix gets
    if not namespace:  # on a laptop, no node stands between caller and gateway
        settings = replace(settings, keep_addresses=True, only_hosts=False)
    taken: dict[tuple[str, ...], PathIndex[Route]] = defaultdict(PathIndex)  # by hosts
    for claimant in sorted(claimants, key=lambda each: (each.created, each.key)):
        if reason := check_prefix(claimant.prefix):
            table.refused.append(refuse_service(claimant.key, reason))
            continue
        hosts = settings.hosts.get(claimant.namespace, ())
        default = "/" if hosts or claimant.namespace == namespace else f"/{claimant.namespace}"
        prefixes = settings.prefixes.get(claimant.namespace, (default,))
        names = {each.rules.login.cookie for each in claimant.routes if each.rules.login} - {""}
        # A host name is not enough: to keep a name renames the cookies of all other hosts.
        may_keep = claimant.namespace == namespace or "/" in settings.prefixes.get(claimant.namespace, ())
        if not cookies.add(claimant.key, f"{claimant.namespace}.{claimant.project}", names, may_keep=may_keep):
            table.refused.append(refuse_service(claimant.key, f"its project has more than {MAX_COOKIES} login cookies"))
            continue
        own = replace(settings, jwt=claimant.jwt) if claimant.jwt else settings
        judge = partial(_find_refusal_reason, settings=own, prefixes=prefixes, taken=taken[hosts])
        placed = _decide_prefixes(_qualify_routes(claimant, hosts), judge, table)
        accepted, unserved = _decide_service(placed, judge, table)
        # Only where it may claim, or any namespace could close the pages of others.
        withheld += [route for route in unserved if any(is_under_prefix(route.path, prefix) for prefix in prefixes)]
        for route in accepted:
            taken[hosts].add(route.path, route)
        if accepted:
            implied.append(([each for each in placed.routes if each.implied][:MAX_ROUTES], unserved, judge))
    for routes, unserved, judge in implied:  # last, so that they cost nobody a route
        with suppress(ValueError):
            for each in _attach_hidden_routes(
                [route for route in routes if not (route.rules.internal or judge(route))], unserved
            ):
                table.implied.append(each)
                taken[each.route.hosts].add(each.route.path, each.route)
    served = [each.route for each in table.accepted]
    failed = {each.route.service for each in table.refused if each.route.path == "*"}
    owners = [each.route for each in table.owned if each.route.service not in failed]
    owned = [Accepted(route, find_closed_routes(route, served, withheld)) for route in owners]
    return _merge_versions(replace(table, jars=cookies.list_jars(), owned=owned))


def _merge_versions(table: Table) -> Table:
    """Merge the entries that several versions of a service have in common."""
    return replace(
        table,
        accepted=_merge_identical_routes(table.accepted),
        implied=_merge_identical_routes(table.implied),
        owned=_merge_identical_routes(table.owned),
        internal=[each.route for each in _merge_identical_routes(map(Accepted, table.internal))],
        refused=list(dict.fromkeys(Refusal(replace(each.route, versions=()), each.reason) for each in table.refused)),
        blocked=[replace(each, versions=()) for each in table.blocked],
    )


def _merge_identical_routes(routes: Iterable[Accepted]) -> list[Accepted]:
    """Merge the routes that several versions of a service declare identically.

    If the routes differ, Envoy uses the first route, which leads only to the pods of that route's version.
    """
    joined: dict[tuple[Route, ...], Accepted] = {}
    for each in routes:
        key = tuple(replace(route, source="", versions=()) for route in (each.route, *each.hidden))
        first = joined.get(key, each)
        versions = tuple(sorted({*first.route.versions, *each.route.versions}))
        joined[key] = Accepted(replace(first.route, versions=versions), first.hidden)
    return list(joined.values())


def _are_competing_routes(one: Route, other: Route) -> bool:
    """Tell whether two routes compete for a path. Versions of one service do not."""
    return one.service != other.service or one.versions == other.versions


def _qualify_routes(claimant: Claimant, hosts: tuple[str, ...]) -> Claimant:
    """Give each route the path and hosts at which callers see it."""
    versions, issuer = (claimant.version,) if claimant.version else (), claimant.issuer

    def place(route: Route) -> Route:
        prefix = claimant.prefix if route.path.startswith("/") else ""
        route = replace(route, versions=versions, issuer=issuer)
        return replace(route, service=claimant.key, path=prefix + route.path, prefix=prefix, hosts=hosts)

    refused = tuple(Refusal(place(each.route), each.reason) for each in claimant.refused)
    return replace(claimant, routes=tuple(map(place, claimant.routes)), refused=refused)


def _decide_prefixes(claimant: Claimant, judge: Callable[[Route], str], table: Table) -> Claimant:
    """Add the prefixes that a service owns to the table. Return the claimant with its remaining routes."""
    granted: list[str] = []
    for route in (each for each in claimant.routes if each.owns):
        location = (route.hosts, route.path.rstrip("/"))
        rivals = [each.route for each in table.owned if (each.route.hosts, each.route.path.rstrip("/")) == location]
        if rivals := [each for each in rivals if _are_competing_routes(route, each)]:
            reason = f"it is an older claim of {rivals[0].service}"
        elif len(granted) == MAX_OWNED:
            reason = f"a service may own {MAX_OWNED} prefixes"
        else:
            reason = judge(route)
        if reason:
            table.refused.append(Refusal(route, reason))
        else:
            granted.append(route.path)
            table.owned.append(Accepted(replace(route, in_owned_prefix=True)))
    others = [each for each in claimant.routes if not each.owns]
    marked = [replace(each, in_owned_prefix=any(is_under_prefix(each.path, prefix) for prefix in granted)) for each in others]
    return replace(claimant, routes=tuple(marked))


def _decide_service(claimant: Claimant, judge: Callable[[Route], str], table: Table) -> tuple[list[Route], list[Route]]:
    """Add one service to the table. Return its served routes and its unserved routes."""
    accepted, internal = [], []
    routes, refused = _drop_duplicate_routes(claimant, table)
    for route in routes:
        if route.rules.internal:
            internal.append(route)
        elif reason := judge(route):
            refused.append(Refusal(route, reason))
            table.blocked.extend([route] if reason.startswith(BLOCKED) else [])
        else:
            accepted.append(route)
    refused += claimant.refused
    unserved = [*internal, *(each.route for each in refused)]
    try:
        table.accepted.extend(_attach_hidden_routes(accepted, unserved))
    except ValueError as error:
        accepted, refused = [], [refuse_service(claimant.key, str(error)), *refused]
    table.refused.extend(refused)
    table.internal.extend(internal)
    table.documents[claimant.key] = claimant.openapi
    if claimant.jwt:
        table.issuers[claimant.issuer] = claimant.jwt
    return accepted, unserved


def refuse_service(name: str, reason: str, source: str = "") -> Refusal:
    """A refusal of all routes of a service."""
    return Refusal(Route(service=name, method="*", path="*", source=source), reason)


def _drop_duplicate_routes(claimant: Claimant, table: Table) -> tuple[list[Route], list[Refusal]]:
    """Keep only the first of equal routes, and refuse even that one if their rules differ.

    `/u/{id:int}` and `/u/{name}` look alike to the gateway.
    """
    declared = [route for route in claimant.routes if not route.implied]
    if len(declared) + len(claimant.refused) > MAX_ROUTES:
        table.refused.append(refuse_service(claimant.key, f"it has more than {MAX_ROUTES} routes"))
        return [], []
    first: dict[tuple[str, bool, str], Route] = {}
    disputed: dict[Route, Refusal] = {}
    for route in declared:
        if (other := first.setdefault((route.method, route.websocket, strip_parameter_names(route.path)), route)) is not route:
            table.refused.append(Refusal(route, f"it equals {_format_route(other)}"))
            if other.rules != route.rules:
                disputed[other] = Refusal(other, f"it equals {_format_route(route)}, which has other rules")
    return [route for route in first.values() if route not in disputed], list(disputed.values())


def _find_refusal_reason(route: Route, *, settings: GatewaySettings, prefixes: tuple[str, ...], taken: PathIndex[Route]) -> str:
    mistakes = check_route(replace(route, path=route.path.removeprefix(route.prefix)))
    return "; ".join(mistakes) or next(_list_refusal_reasons(route, settings, prefixes, taken), "")


def _list_refusal_reasons(
    route: Route, settings: GatewaySettings, prefixes: tuple[str, ...], taken: PathIndex[Route]
) -> Iterator[str]:
    rules = route.rules
    # An ingress controller takes more spellings for a name than Envoy does, such as one with a final dot.
    if settings.only_hosts and not route.hosts:
        yield "its namespace has no host name; the gateway's owner sets `hosts`"
    if not any(is_under_prefix(route.path, prefix) for prefix in prefixes):
        yield f"its namespace may claim only {', '.join(prefixes) or 'nothing'}; the gateway's owner sets `prefixes` or `hosts`"
    if route.path in list_gateway_paths(settings):
        yield "the gateway answers this path itself"
    if not (route.owns or settings.allows(route.method)):
        yield f"{BLOCKED} {route.method}"
    if rules.reads_token and not settings.jwt:
        yield "it needs a token, and the gateway has no `jwt` settings"
    if rules.auth == "mtls" and not (settings.tls and settings.tls.client_ca):
        yield "it needs a client certificate, and the gateway's `tls` settings have no client CA"
    if route.limits_by_address and not settings.can_see_caller_addresses:
        yield "its limit would count the nodes' addresses; the gateway's owner sets `keep_addresses` or `trusted_proxies`"
    yield from _list_middleware_problems(route, settings)
    for other in taken.find_overlapping(route.path):
        if _have_overlapping_methods(route, other) and _are_competing_routes(route, other):
            yield f"it overlaps {_format_route(other)}, an older claim of {other.service}"


def _list_middleware_problems(route: Route, settings: GatewaySettings) -> Iterator[str]:
    for name in route.rules.middleware:
        if not (link := settings.middleware.get(name)):
            yield f"the gateway has no middleware {name[:60]!r}; it has: {', '.join(settings.middleware) or 'none'}"
        elif route.websocket and link.needs_body:
            yield f"the middleware {name!r} works on bodies, which a WebSocket does not have"


def list_gateway_paths(settings: GatewaySettings) -> list[str]:
    """Return the paths that the gateway serves itself."""
    return [
        HEALTH_PATH,
        *([METRICS_PATH] if settings.public_metrics else []),
        *([DOCS_PATH, OPENAPI_PATH] if settings.docs else []),
    ]


def _have_overlapping_methods(one: Route, other: Route) -> bool:
    return one.method == other.method or {one.method, other.method} == {"GET", "HEAD"}


def _attach_hidden_routes(accepted: list[Route], unserved: list[Route]) -> list[Accepted]:
    """Pair each accepted route with the unserved routes that it would expose.

    Raises ValueError if there are too many pairs for the table that all services share.
    """
    index, found, pairs = PathIndex[Route](), [], 0
    for route in unserved:
        if route.path.startswith("/") and len(route.path) - len(route.prefix) <= MAX_PATH:  # its service may serve it
            index.add(route.path, route)
    for route in accepted:
        near = (
            each
            for each in index.find_overlapping(route.path)
            if _have_overlapping_methods(route, each) and each.websocket == route.websocket
        )
        found.append(
            Accepted(route, tuple(each for each in near if specificity_sort_key(each.path) <= specificity_sort_key(route.path)))
        )
        if (pairs := pairs + len(found[-1].hidden)) > MAX_ROUTES:
            raise ValueError(f"its routes overlap its internal or refused ones more than {MAX_ROUTES} times")
    return found


def _format_route(route: Route) -> str:
    return f"{route.method} {route.path}" + (f" ({route.source})" if route.source else "")
