"""Builds the Envoy filters that verify tokens and roles, and each route's requirements for those filters."""

from __future__ import annotations

from collections.abc import Mapping

from sloth.micro.gateway.envoy import common
from sloth.micro.gateway.envoy.common import Message, named_extension, typed_message
from sloth.micro.gateway.settings import Jwt
from sloth.micro.login import BEARER, SAFE_METHODS
from sloth.micro.route_types_and_checks import CLAIMS_HEADER, SCOPE_CLAIMS, Route

JWT_TYPE = "filters.http.jwt_authn.v3.JwtAuthentication"
# login.lua puts a token into one of these. An invalid one in the second counts as none.
TOKEN_HEADERS = _STRICT, _LENIENT = "x-sloth-token", "x-sloth-optional-token"
_KEYS_SECONDS = 30  # short, since an unknown key makes Envoy read nothing. With `async_fetch` the last keys outlast a failure


def jwt_filter(jwt: Jwt | None) -> Message:
    """The filter for the gateway's issuer."""
    return named_extension(common.JWT, JWT_TYPE, **_build_jwt_config({"": jwt} if jwt else {}))


def issuers_filter(issuers: Mapping[str, Jwt]) -> Message:
    """Build the filter for the services' own issuers. The filter has its own file, so that a new key closes no connection."""
    return typed_message(
        "config.core.v3.TypedExtensionConfig", **named_extension(common.ISSUERS, JWT_TYPE, **_build_jwt_config(issuers))
    )


def _build_jwt_config(issuers: Mapping[str, Jwt]) -> Message:
    bearer = {"from_headers": [{"name": "authorization", "value_prefix": prefix} for prefix in ("Bearer ", "bearer ")]}
    token_locations: dict[str, Message] = {
        "http": bearer,
        "websocket": {**bearer, "from_params": ["access_token"]},  # a browser cannot give a WebSocket any header
        "strict": {"from_headers": [{"name": _STRICT}]},
        "lenient": {"from_headers": [{"name": _LENIENT}]},
    }
    providers: Message = {}
    requirements: Message = {}
    for service, jwt in sorted(issuers.items()):
        providers |= {f"{service}:{name}": _build_jwt_provider(jwt) | location for name, location in token_locations.items()}
        valid_or_absent = _any_of({"provider_name": f"{service}:strict"}, {"allow_missing": {}})
        requirements[f"{service}:optional"] = _any_of({"provider_name": f"{service}:lenient"}, valid_or_absent)
    return {"providers": providers, "requirement_map": requirements | {name: {"provider_name": name} for name in providers}}


def _any_of(*requirements: Message) -> Message:
    return {"requires_any": {"requirements": requirements}}


def _build_jwt_provider(jwt: Jwt) -> Message:
    source = {"uri": jwt.jwks, "cluster": common.JWKS_CLUSTER, "timeout": "5s"}
    remote = {"remote_jwks": {"http_uri": source, "cache_duration": common.format_duration(_KEYS_SECONDS), "async_fetch": {}}}
    # Envoy's cache of verified tokens outlives a download of keys. Other inline keys give a new filter, with an empty cache.
    inline = {"local_jwks": {"inline_string": jwt.jwks}, "jwt_cache_config": {"jwt_cache_size": 1000}}
    return {
        "issuer": jwt.issuer,
        "audiences": [jwt.audience],
        "require_expiration": True,
        "clock_skew_seconds": 10,
        "forward": True,
        "forward_payload_header": CLAIMS_HEADER,
        "pad_forward_payload_header": True,
        "payload_in_metadata": "claims",
        "normalize_payload_in_metadata": {"space_delimited_claims": SCOPE_CLAIMS},
        **(inline if jwt.is_inline else remote),
    }


def build_login_metadata(route: Route) -> Message:
    """Return the route's metadata for login.lua, or an empty message if the script need not run."""
    login, optional = route.rules.login or BEARER, route.rules.auth == "optional"
    may_be_forged = login.cookie and (route.websocket or route.method not in SAFE_METHODS)
    if not (optional or may_be_forged or (route.needs_token and login != BEARER)):
        return {}
    return {
        "header": login.own_header,
        "prefix": login.prefix.lower(),
        "cookie": login.cookie,
        "origins": dict.fromkeys(login.origins, True),
        "websocket": route.websocket,
        "header_target": _STRICT,
        "cookie_target": _LENIENT if optional else _STRICT,
    }


def route_guards(route: Route, common_issuer: Jwt | None, own_issuer: Jwt | None) -> Message:
    """The filters that a route enables, with their configuration."""
    filters = {}
    if route.rules.reads_token:
        name = f"{route.issuer if own_issuer else ''}:{_choose_requirement(route)}"
        config = typed_message("extensions.filters.http.jwt_authn.v3.PerRouteConfig", requirement_name=name)
        filters[common.ISSUERS if own_issuer else common.JWT] = config
    if route.rules.roles and (jwt := own_issuer or common_issuer):
        claim = jwt.roles_claim
        paths = dict.fromkeys([(claim,), tuple(claim.split("."))])  # Auth0's names are URLs, Keycloak's are nested
        principals = [_build_role_principal(path, role) for path in paths for role in route.rules.roles]
        policies = {"roles": {"permissions": [{"any": True}], "principals": principals}}
        filters[common.RBAC] = typed_message(
            "extensions.filters.http.rbac.v3.RBACPerRoute", rbac={"rules": {"policies": policies}}
        )
    return filters


def _choose_requirement(route: Route) -> str:
    if build_login_metadata(route):
        return "strict" if route.needs_token else "optional"
    return "websocket" if route.websocket else "http"


def _build_role_principal(claim: tuple[str, ...], role: str) -> Message:
    exact = {"string_match": {"exact": role}}
    value = {"or_match": {"value_matchers": [{"list_match": {"one_of": exact}}, exact]}}
    path = [{"key": key} for key in ("claims", *claim)]
    return {"sourced_metadata": {"metadata_matcher": {"filter": common.JWT, "path": path, "value": value}}}
