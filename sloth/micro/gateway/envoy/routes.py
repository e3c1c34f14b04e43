"""The table of routes as Envoy's matcher tree: by method, then by the longest fixed prefix, then by template."""

from __future__ import annotations

import hashlib
import math
from collections import defaultdict
from collections.abc import Iterable, Iterator, Mapping

from sloth.micro.gateway import resolve_route_conflicts
from sloth.micro.gateway.envoy import common
from sloth.micro.gateway.envoy.common import Message, format_duration, named_extension, set_header, typed_message
from sloth.micro.gateway.envoy.token_and_role_filters import TOKEN_HEADERS, build_login_metadata, route_guards
from sloth.micro.gateway.expand_prefix_routes import expand_prefix, list_prefix_templates
from sloth.micro.gateway.middleware import Chain, merge_chain
from sloth.micro.gateway.path_templates import (
    PathIndex,
    covers_template,
    is_under_prefix,
    specificity_sort_key,
    static_prefix,
    strip_parameter_names,
    template_to_regex,
)
from sloth.micro.gateway.resolve_route_conflicts import Accepted, Table
from sloth.micro.gateway.settings import Cors, GatewaySettings
from sloth.micro.route_types_and_checks import (
    CLIENT_HEADER,
    MAX_BODY_HEADER,
    METHODS,
    OWNED_PATH,
    ROOT_HEADER,
    Route,
    parse_duration,
    parse_rate,
    parse_size,
)

Pages = Mapping[str, tuple[str, str]]
"""By path: the media type and text of what the gateway serves itself."""
Leaf = tuple[str, list[Message] | Message]  # a template, and Envoy's routes or a further matcher for it

_DEFAULT_RETRIES = 2
_IDEMPOTENT = ("GET", "HEAD", "OPTIONS", "PUT", "DELETE")  # RFC 9110, 9.2.2
_NEVER_SENT = "connect-failure,refused-stream,reset-before-request"
_STREAM_IDLE_SECONDS = 3600
_ENABLED = typed_message("config.route.v3.FilterConfig", config={})
_ALL = {"prefix": "/"}


def retry_policy(route: Route) -> tuple[int, str]:
    """Return the number of retries and Envoy's retry conditions.

    A request that may have arrived is retried only if its method is idempotent.
    """
    count = _DEFAULT_RETRIES if route.rules.retries is None else route.rules.retries
    return count, f"{_NEVER_SENT},reset,retriable-status-codes" if route.method in _IDEMPOTENT else _NEVER_SENT


def route_configuration(table: Table, settings: GatewaySettings, pages: Mapping[tuple[str, ...], Pages]) -> Message:
    """Build the route configuration: one virtual host per entry of `hosts`, even without routes, and one for other names."""
    return typed_message(
        "config.route.v3.RouteConfiguration",
        name="routes",
        virtual_hosts=[_virtual_host(hosts, table.at(hosts), settings, pages[hosts]) for hosts in settings.sites],
        ignore_port_in_host_matching=True,
        max_direct_response_body_size_bytes=max(
            [4096, *(len(text.encode()) for each in pages.values() for _, text in each.values())]
        ),
    )


def _virtual_host(hosts: tuple[str, ...], table: Table, settings: GatewaySettings, pages: Pages) -> Message:
    """Build a virtual host. Matching falls through in order: a shorter prefix, status 405, an owned prefix, then 404."""
    cached = {each.route.service for each in table.served if each.route.rules.cache}
    leaves: dict[str, list[Leaf]] = defaultdict(list)
    for each in (*table.accepted, *table.implied):
        route = each.route
        kind = "PREFLIGHT" if route.implied and route.method == "OPTIONS" else route.method
        leaves["WEBSOCKET" if route.websocket else kind].append(
            (route.path, _build_envoy_routes(each, settings, route.service in cached, table))
        )
    not_found = _route_list_action([_error_route(404)])
    reserved = _match_by_path(
        [
            (path, [_build_gateway_page_route(path, pages), _method_not_allowed_route(["GET", "HEAD"])])
            for path in resolve_route_conflicts.list_gateway_paths(settings)
        ]
    )
    reserved["matcher"]["matcher_tree"]["prefix_match_map"]["map"]["/-/"] = not_found
    always = _header_predicate(":path", {"prefix": "/"})
    branches = [(always, reserved)]
    # Envoy upgrades any method, and a server that ignores the upgrade would run that method's handler.
    upgrades = [
        _header_predicate(":method", {"exact": "GET"}),
        _header_predicate("upgrade", {"exact": "websocket", "ignore_case": True}),
    ]
    for sockets in filter(None, (leaves["WEBSOCKET"], _build_owned_prefix_leaves(table, settings, cached, websocket=True))):
        branches.append(({"and_matcher": {"predicate": upgrades}}, _match_by_path(sockets)))
    for method in filter(settings.allows, METHODS):
        if leaves[method] and method != "GET":
            branches.append((_header_predicate(":method", {"exact": method}), _match_by_path(leaves[method])))
    if leaves["GET"]:
        branches.append(
            (
                _header_predicate(":method", _regex_matcher("GET|HEAD" if settings.allows("HEAD") else "GET")),
                _match_by_path(leaves["GET"]),
            )
        )
    if leaves["PREFLIGHT"]:  # only what the app's CORS middleware answers: any other OPTIONS could reach a handler
        signs = {":method": "OPTIONS", "origin": "[^,]+", "access-control-request-method": "[A-Z]+"}
        asks = [_header_predicate(name, _regex_matcher(value)) for name, value in signs.items()]
        branches.append(({"and_matcher": {"predicate": asks}}, _match_by_path(leaves["PREFLIGHT"])))
    if wrong_method := list(_build_wrong_method_leaves(table, settings)):
        branches.append((always, _match_by_path(wrong_method)))
    if table.owned:
        branches.append((always, _match_by_path(_build_owned_prefix_leaves(table, settings, cached, websocket=False))))
    host = {
        "name": hosts[0] if hosts else "all",
        "domains": [each + dot for each in hosts for dot in ("", ".")] or ["*"],
        "include_attempt_count_in_response": True,  # tells typed clients that the gateway has retried
        "matcher": _match_first_of(branches)["matcher"] | {"on_no_match": not_found},
    }
    if settings.cors:
        host["typed_per_filter_config"] = {common.CORS: _build_cors_policy(settings.cors, settings)}
        # Envoy's filter leaves this out, and a browser or CDN would keep one origin's answer for all.
        host["response_headers_to_add"] = [{"header": {"key": "vary", "value": "origin"}}]
    return host


def _build_owned_prefix_leaves(table: Table, settings: GatewaySettings, cached: set[str], *, websocket: bool) -> list[Leaf]:
    """Build a matcher for each owned prefix: closed paths first, then by method. Nothing falls through to a shorter prefix."""
    always = _header_predicate(":path", _ALL)
    leaves: list[Leaf] = []
    for each in table.owned:
        owned, closed = each.route, list(each.hidden)
        if websocket:  # upgrades are matched before GET, whose rules they must not skip
            reads = [it.route for it in table.accepted if (it.route.service, it.route.method) == (owned.service, "GET")]
            closed += [route for route in reads if route.rules != owned.rules and is_under_prefix(route.path, owned.path)]
        branches = [(always, _match_by_path((route.path, [_error_route(404)]) for route in closed))] if closed else []
        for route in expand_prefix(owned, settings):
            if route.websocket == websocket:
                routes = _build_envoy_routes(Accepted(route), settings, route.service in cached, table)
                branches.append((_header_predicate(":method", {"exact": route.method}), _route_list_action(routes)))
        refusal = _error_route(404) if websocket else _method_not_allowed_route(list(filter(settings.allows, METHODS)))
        matcher = _match_first_of([*branches, (always, _route_list_action([refusal]))])
        itself, below = list_prefix_templates(owned.path)
        leaves.append((below, matcher))
        if not itself.endswith("/"):
            leaves.append((itself, matcher))
        elif owned.prefix:
            redirect = {"path_redirect": itself, "response_code": "TEMPORARY_REDIRECT"}
            leaves.append((owned.prefix, [{"name": owned.prefix, "match": _ALL, "redirect": redirect}]))
    return leaves


def admin_route(path: str, target: str, cluster: str = common.ADMIN_CLUSTER) -> Message:
    """Build a read-only route to one page of Envoy's admin interface."""
    match = {"path": path, "headers": [{"name": ":method", "string_match": {"exact": "GET"}}]}
    return {"name": path, "match": match, "route": {"cluster": cluster, "prefix_rewrite": target}}


def _build_gateway_page_route(path: str, pages: Pages) -> Message:
    if path == resolve_route_conflicts.METRICS_PATH:
        return admin_route(path, "/stats/prometheus")
    if path == resolve_route_conflicts.HEALTH_PATH:
        return admin_route(path, "/ready")
    media_type, text = pages[path]
    return {
        "name": path,
        "match": _ALL | {"headers": [{"name": ":method", "string_match": {"safe_regex": {"regex": "GET|HEAD"}}}]},
        "direct_response": {"status": 200, "body": {"inline_string": text}},
        "response_headers_to_add": [set_header("content-type", media_type), set_header("x-content-type-options", "nosniff")],
    }


def _match_by_path(leaves: Iterable[Leaf]) -> Message:
    groups: dict[str, list[tuple[Message, Message]]] = defaultdict(list)
    for path, routes in sorted(leaves, key=lambda leaf: specificity_sort_key(leaf[0])):
        then = _route_list_action(routes) if isinstance(routes, list) else routes
        groups[static_prefix(path)].append(
            (_header_predicate(":path", _regex_matcher(rf"{template_to_regex(path)}(?:\?.*)?")), then)
        )
    tree = {
        "input": _header_match_input(":path"),
        "prefix_match_map": {"map": {prefix: _match_first_of(group) for prefix, group in groups.items()}},
    }
    return {"matcher": {"matcher_tree": tree}}


def _match_first_of(branches: Iterable[tuple[Message, Message]]) -> Message:
    return {"matcher": {"matcher_list": {"matchers": [{"predicate": when, "on_match": then} for when, then in branches]}}}


def _header_match_input(name: str) -> Message:
    return {"name": "header", "typed_config": typed_message("type.matcher.v3.HttpRequestHeaderMatchInput", header_name=name)}


def _header_predicate(name: str, value: Message) -> Message:
    return {"single_predicate": {"input": _header_match_input(name), "value_match": value}}


def _regex_matcher(expression: str) -> Message:
    return {"safe_regex": {"google_re2": {}, "regex": expression}}


def _route_list_action(routes: list[Message]) -> Message:
    return {"action": {"name": "routes", "typed_config": typed_message("config.route.v3.RouteList", routes=routes)}}


def _error_route(status: int, match: Message = _ALL) -> Message:
    """Build a route to no cluster, whose name sets the error's status. The CORS filter would skip a direct response."""
    return {"name": f"refused {status}", "match": match, "route": {"cluster": "_none"}}


def _method_not_allowed_route(allowed: list[str]) -> Message:
    header = set_header("allow", ", ".join(allowed)) | {"keep_empty_value": True}
    return _error_route(405) | {"response_headers_to_add": [header]}


def _build_wrong_method_leaves(table: Table, settings: GatewaySettings) -> Iterator[Leaf]:
    """For each known path, yield the response to a method that the path does not accept."""
    served, index = [each.route for each in table.accepted], PathIndex[Route]()
    for route in served:
        index.add(route.path, route)
    known = [route for route in served if not route.in_owned_prefix]  # an owner answers other methods itself
    for path in {strip_parameter_names(route.path): route.path for route in (*known, *table.blocked)}.values():
        routes = [route for route in index.find_overlapping(path) if covers_template(route.path, path)]
        methods = {route.method for route in routes if not route.websocket}
        allowed = [each for each in METHODS if each in methods or (each == "HEAD" and "GET" in methods and settings.allows(each))]
        yield path, [_error_route(426) if routes and not allowed else _method_not_allowed_route(allowed)]


def _build_cors_policy(cors: Cors, settings: GatewaySettings) -> Message:
    return typed_message(
        "extensions.filters.http.cors.v3.CorsPolicy",
        allow_origin_string_match=[{"safe_regex": {"regex": ".*"}} if each == "*" else {"exact": each} for each in cors.origins],
        allow_methods=", ".join(filter(settings.allows, METHODS)),
        allow_headers=", ".join(cors.headers),
        expose_headers=", ".join(cors.expose_headers),
        allow_credentials=cors.credentials,
        max_age="600",
    )


def _build_envoy_routes(accepted: Accepted, settings: GatewaySettings, service_is_cached: bool, table: Table) -> list[Message]:
    """Build Envoy's routes for one accepted route: first the immediate refusals, then the route to the service."""
    route, chain = accepted.route, merge_chain(accepted.route, settings)
    routes = [_error_route(404, {"prefix": f"{route.prefix}/-/"})] if route.prefix else []
    for hidden in accepted.hidden:
        only_head = [{"name": ":method", "string_match": {"exact": "HEAD"}}] if hidden.method == "HEAD" else []
        routes.append(_error_route(404, {"safe_regex": {"regex": template_to_regex(hidden.path)}, "headers": only_head}))
    if route.method not in ("GET", "HEAD"):  # before the body is sent; the buffer counts those without a length
        too_long = {"name": "content-length", "range_match": {"start": chain.max_body + 1, "end": 2**63 - 1}}
        routes.append(_error_route(413, _ALL | {"headers": [too_long]}))
    forward = _build_forwarding_route(route, chain, settings, service_is_cached, table)
    if route.in_owned_prefix:
        _adapt_route_to_prefix_owner(forward, route, chain, settings)
    if route.rules.auth == "mtls":
        return [*routes, forward | {"match": _ALL | {"tls_context": {"presented": True, "validated": True}}}, _error_route(401)]
    return [*routes, forward]


def _build_forwarding_route(
    route: Route, chain: Chain, settings: GatewaySettings, service_is_cached: bool, table: Table
) -> Message:
    rules, name = route.rules, f"{route.method} {route.path}" + ("*" if route.owns else "")
    action, filters = _route_action(route, settings), route_guards(route, settings.jwt, table.issuers.get(route.issuer))
    metadata: Message = {}
    request_headers = dict(chain.request_headers)
    if jar := table.jars.get(route.service):
        metadata[common.COOKIES] = {"jar": {"project": jar.project, "renamed": dict.fromkeys(jar.renamed, True)}}
    if login := build_login_metadata(route):
        metadata[common.LOGIN] = {"login": login}
        request_headers |= dict.fromkeys(TOKEN_HEADERS, "")
    if route.prefix:
        action["regex_rewrite"] = {"pattern": {"regex": f"^{template_to_regex(route.prefix)}/"}, "substitution": "/"}
        metadata[common.PREFIX], request_headers["x-forwarded-prefix"] = {"prefix": route.prefix}, route.prefix
    if timeout := _total_timeout(route, settings):
        request_headers["x-sloth-timeout-ms"] = str(round(timeout * 1000))
    if not route.websocket:
        filters[common.BUFFER] = typed_message(
            "extensions.filters.http.buffer.v3.BufferPerRoute", buffer={"max_request_bytes": chain.max_body}
        )
    if rules.limit:
        metadata |= _build_limit_metadata(route, name)
    if rules.cache:
        version = _hash_parts(name, rules, chain)  # answers that were stored under other rules are not found
        metadata[common.CACHE] = {"service": route.service, "seconds": str(parse_duration(rules.cache)), "version": version}
        metadata[common.CACHE]["added"] = chain.response_headers
    elif service_is_cached and route.method not in ("GET", "HEAD", "OPTIONS"):
        metadata[common.CACHE] = {"service": route.service}
    if chain.fields:
        metadata[common.FIELDS] = {"names": chain.fields}
        request_headers |= {"accept": "application/json", "accept-encoding": "identity", "range": ""}
    return {
        "name": name,
        "match": _ALL,
        "route": action,
        "decorator": {"operation": name, "propagate": False},
        "metadata": {"filter_metadata": metadata},
        "typed_per_filter_config": filters | dict.fromkeys(metadata, _ENABLED),
        **_header_changes("request", request_headers),
        **_header_changes("response", chain.response_headers),
    }


def _build_limit_metadata(route: Route, name: str) -> Message:
    requests, seconds = parse_rate(route.rules.limit)
    kind, _, header = route.rules.limit_by.partition(":")
    bucket = {"rate": f"{requests}/{seconds}{kind}", "route": _hash_parts(route.service, name, route.websocket)}
    metadata = {common.LIMIT: bucket | {"retry_after": str(math.ceil(seconds / requests))}}
    if kind:
        metadata[common.CALLER] = {"by": kind, "header": header.lower()}
    return metadata


def _adapt_route_to_prefix_owner(forward: Message, route: Route, chain: Chain, settings: GatewaySettings) -> None:
    """Adjust a route in an owned prefix: send the caller's address to the app, and stream uploads without buffering."""
    headers = forward["request_headers_to_add"]
    headers.append({"header": {"key": CLIENT_HEADER, "value": "%DOWNSTREAM_REMOTE_ADDRESS_WITHOUT_PORT%"}})
    if route.prefix:
        headers.append(set_header(ROOT_HEADER, route.prefix))
    if route.method not in ("GET", "HEAD") and chain.max_body > parse_size(settings.max_body):
        del forward["typed_per_filter_config"][common.BUFFER]
        headers.append(set_header(MAX_BODY_HEADER, str(chain.max_body)))
    if route.owns:
        pattern = {"regex": f"^{template_to_regex(route.prefix)}/"}
        forward["route"]["regex_rewrite"] = {"pattern": pattern, "substitution": f"{OWNED_PATH}/"}
        headers.append({"header": {"key": "x-envoy-original-path", "value": "%PATH(NQ:PATH)%"}})  # for the access log


def _total_timeout(route: Route, settings: GatewaySettings) -> float:
    """Return the timeout in seconds for the whole response, or 0 for no limit."""
    if route.websocket or (route.in_owned_prefix and not route.rules.timeout):
        return 0
    return parse_duration(route.rules.timeout or settings.timeout)


def _route_action(route: Route, settings: GatewaySettings) -> Message:
    timeout = _total_timeout(route, settings)
    action: Message = {"cluster": common.cluster_name(route.service, route.versions), "timeout": format_duration(timeout)}
    action["idle_timeout"] = format_duration(timeout + 60 if timeout else _STREAM_IDLE_SECONDS)
    if route.websocket:
        action["upgrade_configs"] = [{"upgrade_type": "websocket", "enabled": True}]
    count, conditions = retry_policy(route)
    if count:
        elsewhere = named_extension("previous_hosts", "retry.host.previous_hosts.v3.PreviousHostsPredicate")
        action["retry_policy"] = {
            "retry_on": conditions,
            "num_retries": count,
            "retriable_status_codes": [502, 503],
            "retry_host_predicate": [elsewhere],
            "host_selection_retry_max_attempts": 10,
        }
    if not (timeout or route.websocket):
        # This timeout ends when the answer begins. Envoy counts it as a reset, and would run a slow handler again.
        policy = action.setdefault("retry_policy", {"num_retries": 0})
        policy["per_try_timeout"] = format_duration(parse_duration(settings.timeout))
        policy["retry_on"] = conditions.replace(",reset,", ",")
    return action


def _header_changes(side: str, headers: Mapping[str, str]) -> Message:
    return {
        f"{side}_headers_to_add": [set_header(name, value) for name, value in headers.items() if value],
        f"{side}_headers_to_remove": [name for name, value in headers.items() if not value],
    }


def _hash_parts(*parts: object) -> str:
    return hashlib.sha256(repr(parts).encode()).hexdigest()[:24]
