"""Exports the gateway's routes as objects of the Gateway API and of Envoy Gateway 1.9.

A setting that these objects cannot express causes an error if the setting protects something, and a warning otherwise.
"""

from __future__ import annotations

import hashlib
import re
from collections.abc import Iterator, Mapping
from typing import Any

from msgspec.structs import replace

from sloth.errors import ConfigError
from sloth.micro.gateway.envoy.listeners import identity_headers_regex
from sloth.micro.gateway.envoy.routes import retry_policy
from sloth.micro.gateway.middleware import merge_chain
from sloth.micro.gateway.path_templates import PathIndex, static_prefix, template_to_regex
from sloth.micro.gateway.resolve_route_conflicts import Accepted, Table
from sloth.micro.gateway.settings import GatewaySettings, Jwt
from sloth.micro.route_types_and_checks import (
    CLIENT_HEADER,
    LIVE_PATH,
    METHODS,
    METRICS_PATH,
    OPENAPI_PATH,
    READY_PATH,
    ROOT_HEADER,
    SCOPE_CLAIMS,
    Route,
    parse_duration,
    parse_rate,
)

Object = dict[str, Any]
NAME = "sloth"  # of the Gateway and its class
_GATEWAY_API, _ENVOY_GATEWAY = "gateway.networking.k8s.io", "gateway.envoyproxy.io"
_UNITS = {1: "Second", 60: "Minute", 3600: "Hour", 86400: "Day"}
_DIFFERENCES = (
    "Envoy Gateway serves no /api/docs, /healthz and /metrics, returns 404 in place of 405, and has its own format for errors; "
    "it sends no x-sloth-claims; its access log and tracing are set in an EnvoyProxy"
)


def export_objects(
    table: Table, settings: GatewaySettings, namespace: str, ports: Mapping[str, int] | None = None
) -> tuple[list[Object], list[str]]:
    """Return the objects and warnings. `ports` maps a Service's key to its port, if that is not 80. Raises ConfigError."""
    index = PathIndex[Route]()
    for each in table.accepted:
        index.add(each.route.path, each.route)
    if obstacles := [
        f"{_format_route(each.route)}: {why}" for each in table.accepted for why in _list_export_blockers(each, settings, index)
    ]:
        summary = "some routes would lose their protection as Gateway API objects"
        raise ConfigError(
            "gateway/cannot-export", summary, detail="\n".join(obstacles), hint="sloth explain gateway/cannot-export"
        )
    objects = _build_gateway_objects(
        settings, namespace, {each.route.service.rpartition("/")[0] or namespace for each in table.accepted}
    )
    warnings = [_DIFFERENCES, *(f"{_format_route(each.route)} is left out: {each.reason}" for each in table.refused)]
    for each in table.accepted:
        own = replace(settings, jwt=table.issuers.get(each.route.issuer, settings.jwt))
        objects += _route_objects(each, own, namespace, (ports or {}).get(each.route.service, 80))
        if each.route.rules.cache:
            warnings.append(f"{_format_route(each.route)}: Envoy Gateway has no response cache")
    warnings += [f"{_format_route(each.route)} is left out: only sloth's gateway serves an owned prefix" for each in table.owned]
    if table.implied:
        warnings.append("an app's own CORS preflights and its redirects for a final slash get no routes")
    if any(each.route.prefix for each in table.accepted):
        warnings.append("Envoy Gateway adds no prefix to the redirects and cookies of a service")
    claim = settings.jwt.roles_claim if settings.jwt else ""
    if claim in SCOPE_CLAIMS or ("://" in claim and "." in claim):
        warnings.append(f"Envoy Gateway may find no roles in the claim {claim}: it expects a list, and splits the name at dots")
    return objects, warnings


def _format_route(route: Route) -> str:
    return f"{route.method} {route.path} ({route.source or route.service})"


def _is_exact_path(path: str) -> bool:
    return static_prefix(path) == path


def _list_export_blockers(accepted: Accepted, settings: GatewaySettings, index: PathIndex[Route]) -> Iterator[str]:
    route, tls = accepted.route, settings.tls
    if route.rules.auth == "mtls" and not (tls and tls.require_client_cert and tls.client_ca_secret):
        yield "a client certificate can only be required of all routes (tls.require_client_cert)"
    if merge_chain(route, settings).fields:
        yield "fields of responses cannot be removed or renamed"
    if route.rules.limit and parse_rate(route.rules.limit)[1] not in _UNITS:
        yield "a limit must be for one second, minute, hour or day"
    if route.rules.login and route.rules.login.cookie:
        yield "a login by cookie would have no check against cross-site requests"
    if route.rules.limit_by not in ("", "address"):
        yield "a limit by caller or header would not count the requests that have none"
    # Of two regular expressions Envoy Gateway tries the longer first (internal/gatewayapi/sort.go), not the more specific.
    for other in accepted.hidden:
        if not _is_exact_path(other.path):
            yield f"requests could reach {_format_route(other)} through it"
    for other in index.find_overlapping(route.path):
        unordered = not _is_exact_path(route.path) and not _is_exact_path(other.path) and other.websocket == route.websocket
        if unordered and (other.method, other.hosts) == (route.method, route.hosts) and other.rules != route.rules:
            yield f"it overlaps {_format_route(other)}, which has other rules, and their order cannot be set"


def _build_object(kind: str, name: str, namespace: str, spec: Object) -> Object:
    version = f"{_GATEWAY_API}/v1" if kind in ("GatewayClass", "Gateway", "HTTPRoute") else f"{_ENVOY_GATEWAY}/v1alpha1"
    metadata = {"name": name, **({"namespace": namespace} if namespace else {})}
    return {"apiVersion": version, "kind": kind, "metadata": metadata, "spec": spec}


def _build_target_refs(kind: str, name: str) -> Object:
    return {"targetRefs": [{"group": _GATEWAY_API, "kind": kind, "name": name}]}


def _build_gateway_objects(settings: GatewaySettings, namespace: str, served: set[str]) -> list[Object]:
    label = {
        "key": "kubernetes.io/metadata.name",
        "operator": "In",
        "values": sorted({namespace, *served, *settings.prefixes, *settings.hosts}),
    }
    allowed = {"namespaces": {"from": "Selector", "selector": {"matchExpressions": [label]}}}
    listener: Object = {"name": "public", "protocol": "HTTP", "port": 80, "allowedRoutes": allowed}
    dropped = {"removeOnMatch": [{"type": "RegularExpression", "value": identity_headers_regex(settings)}]}
    clients: Object = {
        "path": {"escapedSlashesAction": "RejectRequest"},
        "headers": {"withUnderscoresAction": "DropHeader", "earlyRequestHeaders": dropped},
    }
    if settings.trusted_proxies:
        clients["clientIPDetection"] = {"xForwardedFor": {"numTrustedHops": settings.trusted_proxies}}
    if tls := settings.tls:
        listener |= {"protocol": "HTTPS", "port": 443, "tls": {"certificateRefs": [{"name": tls.secret}]}}
        if tls.client_ca_secret:
            mode = "RequireAndVerify" if tls.require_client_cert else "VerifyIfGiven"
            clients["tls"] = {"clientValidation": {"mode": mode, "caCertificateRefs": [{"name": tls.client_ca_secret}]}}
            clients["headers"]["xForwardedClientCert"] = {"mode": "SanitizeSet", "certDetailsToAdd": ["Subject", "URI", "DNS"]}
    return [
        _build_object("GatewayClass", NAME, "", {"controllerName": f"{_ENVOY_GATEWAY}/gatewayclass-controller"}),
        _build_object("Gateway", NAME, namespace, {"gatewayClassName": NAME, "listeners": [listener]}),
        _build_object("ClientTrafficPolicy", NAME, namespace, _build_target_refs("Gateway", NAME) | clients),
    ]


def _route_objects(accepted: Accepted, settings: GatewaySettings, gateway_namespace: str, port: int) -> Iterator[Object]:
    """Yield a route's HTTPRoute and its policies of the same name. Policies come first, so the route is never without them."""
    route = accepted.route
    own_namespace, _, service = route.service.rpartition("/")
    namespace, words = own_namespace or gateway_namespace, f"{service} {route.method} {route.path}"
    digest = hashlib.sha256(f"{words} {route.websocket}".encode()).hexdigest()[:8]
    name = f"{re.sub(r'[^a-z0-9]+', '-', words.lower())[:50].strip('-')}-{digest}"
    if security := _build_security_policy(route, settings):
        yield _build_object("SecurityPolicy", name, namespace, _build_target_refs("HTTPRoute", name) | security)
    yield _build_object(
        "BackendTrafficPolicy", name, namespace, _build_target_refs("HTTPRoute", name) | _build_traffic_policy(route, settings)
    )
    rules = [_build_http_route_rule(route, settings) | {"backendRefs": [{"name": service, "port": port}]}]
    if route.prefix:
        strip = {
            "type": "ReplaceRegexMatch",
            "replaceRegexMatch": {"pattern": f"^{template_to_regex(route.prefix)}/", "substitution": "/"},
        }
        yield _build_object("HTTPRouteFilter", f"{name}-prefix", namespace, {"urlRewrite": {"path": strip}})
        rules[0]["filters"].append(_refer_to_filter(f"{name}-prefix"))
    reserved = (route.prefix + each for each in (LIVE_PATH, READY_PATH, METRICS_PATH, OPENAPI_PATH))
    probes = [each for each in reserved if re.fullmatch(template_to_regex(route.path), each)]
    if closed := [*probes, *dict.fromkeys(each.path for each in accepted.hidden)]:
        yield _build_object("HTTPRouteFilter", name, namespace, {"directResponse": {"statusCode": 404}})
        refusal = _refer_to_filter(name)
        rules.append(
            {"matches": [match for path in closed for match in _build_route_matches(route, path, settings)], "filters": [refusal]}
        )
    spec: Object = {"parentRefs": [{"name": NAME, "namespace": gateway_namespace}], "rules": rules}
    yield _build_object("HTTPRoute", name, namespace, spec | ({"hostnames": list(route.hosts)} if route.hosts else {}))


def _refer_to_filter(name: str) -> Object:
    return {"type": "ExtensionRef", "extensionRef": {"group": _ENVOY_GATEWAY, "kind": "HTTPRouteFilter", "name": name}}


def _build_route_matches(route: Route, path: str, settings: GatewaySettings) -> list[Object]:
    match: Object = {
        "path": {"type": "Exact", "value": path}
        if _is_exact_path(path)
        else {"type": "RegularExpression", "value": template_to_regex(path)}
    }
    if route.websocket:
        match["headers"] = [{"name": "upgrade", "type": "RegularExpression", "value": "(?i)websocket"}]
    with_head = route.method == "GET" and not route.websocket and settings.allows("HEAD")
    return [match | {"method": method} for method in (route.method, *(["HEAD"] if with_head else []))]


def _build_http_route_rule(route: Route, settings: GatewaySettings) -> Object:
    chain = merge_chain(route, settings)
    seconds = 0 if route.websocket else parse_duration(route.rules.timeout or settings.timeout)
    deadline = {"x-sloth-timeout-ms": str(round(seconds * 1000))} if seconds else {}
    prefix = {"x-forwarded-prefix": route.prefix} if route.prefix else {}
    request_headers = chain.request_headers | deadline | prefix | {CLIENT_HEADER: "", ROOT_HEADER: ""}  # an owner believes them
    filters = []
    for side, headers in (("request", request_headers), ("response", chain.response_headers)):
        values = [{"name": name, "value": value.replace("%", "%%")} for name, value in headers.items() if value]
        changes = {"set": values, "remove": [name for name, value in headers.items() if not value]}
        if headers:
            filters.append(
                {"type": f"{side.title()}HeaderModifier", f"{side}HeaderModifier": {k: v for k, v in changes.items() if v}}
            )
    return {
        "matches": _build_route_matches(route, route.path, settings),
        "filters": filters,
        "timeouts": {"request": _format_duration(seconds)},
    }


def _format_duration(seconds: float) -> str:
    """Format seconds as a Gateway API duration, which has whole numbers of at most five digits (GEP-2257)."""
    whole, rest = divmod(round(seconds * 1000), 1000)
    return f"{whole}s{f'{rest}ms' if rest else ''}"


def _build_security_policy(route: Route, settings: GatewaySettings) -> Object:
    spec: Object = {}
    if cors := settings.cors:
        spec["cors"] = {
            "allowOrigins": list(cors.origins),
            "allowMethods": list(filter(settings.allows, METHODS)),
            "allowHeaders": list(cors.headers),
            "exposeHeaders": list(cors.expose_headers),
            "allowCredentials": cors.credentials,
        }
    if route.rules.reads_token and settings.jwt:
        spec["jwt"] = {
            "providers": [_build_jwt_provider(settings.jwt) | _build_token_extraction(route)],
            **({} if route.needs_token else {"optional": True}),
        }
        if route.rules.roles:
            claim = {"name": settings.jwt.roles_claim, "valueType": "StringArray", "values": list(route.rules.roles)}
            allow = {"action": "Allow", "principal": {"jwt": {"provider": NAME, "claims": [claim]}}}
            spec["authorization"] = {"defaultAction": "Deny", "rules": [allow]}
    return spec


def _build_jwt_provider(jwt: Jwt) -> Object:
    keys = {"localJWKS": {"type": "Inline", "inline": jwt.jwks}} if jwt.is_inline else {"remoteJWKS": {"uri": jwt.jwks}}
    return {"name": NAME, "issuer": jwt.issuer, "audiences": [jwt.audience], **keys}


def _build_token_extraction(route: Route) -> Object:
    login = route.rules.login
    if not (login and login.own_header):
        return {}
    own = {"name": login.own_header, **({"valuePrefix": f"{login.prefix} "} if login.prefix else {})}
    headers = [{"name": "authorization", "valuePrefix": "Bearer "}, own]
    return {"extractFrom": {"headers": headers, **({"params": ["access_token"]} if route.websocket else {})}}


def _build_traffic_policy(route: Route, settings: GatewaySettings) -> Object:
    (count, conditions), breaker = retry_policy(route), settings.breaker
    codes = {"httpStatusCodes": [502, 503]} if "status-codes" in conditions else {}
    passive = {
        "consecutiveGatewayErrors": breaker.failures,
        "consecutive5XxErrors": 0,
        "baseEjectionTime": _format_duration(parse_duration(breaker.pause)),
        "maxEjectionPercent": breaker.max_paused_percent,
    }
    spec: Object = {
        "retry": {"numRetries": count, "retryOn": {"triggers": conditions.split(","), **codes}},
        "circuitBreaker": dict.fromkeys(("maxConnections", "maxPendingRequests", "maxParallelRequests"), breaker.max_requests),
        "healthCheck": {"passive": passive},
    }
    if not route.websocket:
        spec["requestBuffer"] = {"limit": merge_chain(route, settings).max_body}
    if route.rules.limit:
        requests, seconds = parse_rate(route.rules.limit)
        rule: Object = {"limit": {"requests": requests, "unit": _UNITS[seconds]}}
        by_address = [
            rule | {"clientSelectors": [{"sourceCIDR": {"type": "Distinct", "value": each}}]} for each in ("0.0.0.0/0", "::/0")
        ]
        spec["rateLimit"] = {"local": {"rules": by_address if route.rules.limit_by else [rule]}}
    return spec
