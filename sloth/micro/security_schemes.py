"""Describes a route's login and guards as OpenAPI security schemes, for the documents of services and of the gateway."""

from __future__ import annotations

import re
from collections.abc import Iterable, Mapping
from typing import Any

import msgspec

from sloth.micro.login import BEARER, Login
from sloth.micro.route_types_and_checks import Rules

Schemes = dict[str, dict[str, str]]
Security = list[dict[str, list[str]]]  # the ways to pass, each with its schemes and their scopes
GUARDS_EXTENSION = "x-sloth-guards"  # of an operation: the service's own guards by name, each with its scheme or {}
BEARER_SCHEME = {"type": "http", "scheme": "bearer", "bearerFormat": "JWT"}
_MAX_ALTERNATIVES = 16  # a document's `security` is copied to each of its routes


def describe_guards(guards: Iterable[Any]) -> Schemes:
    """Map the name of each custom guard to its `security_scheme` attribute, which declares the credential that it reads."""
    return {getattr(each, "__name__", type(each).__name__): getattr(each, "security_scheme", {}) for each in guards}


def read_guards(operation: Any) -> Schemes:
    """Return the custom guards of an operation in an untrusted OpenAPI document."""
    found = operation.get(GUARDS_EXTENSION) if isinstance(operation, dict) else None
    return {name: each for name, each in found.items() if isinstance(each, dict)} if isinstance(found, dict) else {}


def describe_security(rules: Rules, guards: Mapping[str, dict[str, str]], schemes: Schemes) -> Security:
    """Return a route's OpenAPI security alternatives, of which a caller needs one. Their schemes are added to `schemes`."""
    always = {f"guard.{name}": scheme for name, scheme in guards.items() if scheme}
    if rules.auth == "mtls":
        always["mtls"] = {"type": "mutualTLS"}
    ways = [{name: scheme} for name, scheme in _list_token_schemes(rules.login or BEARER).items()] if rules.reads_token else []
    if rules.auth == "optional" or (always and not ways):
        ways.append({})
    return [{_register_scheme(name, scheme, schemes): [] for name, scheme in (way | always).items()} for way in ways]


def import_app_security(operation: Mapping[str, Any], document: Mapping[str, Any], prefix: str, schemes: Schemes) -> Security:
    """Return an app's own `security` requirements, and add their schemes to `schemes`. Raises if the document is malformed."""

    def register(name: str) -> str:
        scheme = {**document["components"]["securitySchemes"][name]}
        if prefix and "flows" in scheme:  # or staging's passwords would go to production
            scheme["flows"] = {kind: _prefix_oauth_flow_urls(flow, prefix) for kind, flow in scheme["flows"].items()}
        return _register_scheme(name, scheme, schemes)

    ways = msgspec.convert(operation.get("security", document.get("security", [])), Security)
    return [
        {register(name): scopes for name, scopes in way.items()}
        for way in ways[:_MAX_ALTERNATIVES]
        if len(way) <= _MAX_ALTERNATIVES
    ]


def combine_security(gateway: Security, app: Security) -> Security:
    """Return the security alternatives that satisfy both the gateway and the app.

    A Service's document only repeats the gateway's alternatives.
    """
    if gateway == app or not (gateway and app):
        return gateway or app
    return [first | second for first in gateway for second in app]


def _prefix_oauth_flow_urls(flow: Mapping[str, Any], prefix: str) -> dict[str, Any]:
    local = {name: url for name, url in flow.items() if name.endswith("Url") and "//" not in url}
    return {**flow, **{name: f"{prefix}/{url.lstrip('/')}" for name, url in local.items()}}


def _register_scheme(name: str, scheme: dict[str, str], schemes: Schemes) -> str:
    name = re.sub(r"[^A-Za-z0-9._-]", "_", name)
    while schemes.setdefault(name, scheme) != scheme:
        name += "_"
    return name


def _list_token_schemes(login: Login) -> Schemes:
    schemes = {}
    if header := login.own_header:
        description = f"`{login.prefix}`, a space and the token" if login.prefix else "The token"
        schemes[f"header.{header}"] = {"type": "apiKey", "in": "header", "name": header, "description": description}
    if login.cookie:
        schemes[f"cookie.{login.cookie}"] = {"type": "apiKey", "in": "cookie", "name": login.cookie}
    return schemes | {"bearer": BEARER_SCHEME}
