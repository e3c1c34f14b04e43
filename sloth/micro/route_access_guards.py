"""Defines the guards that decide who may call a route. Each guard fails closed: it refuses what it cannot check."""

from __future__ import annotations

import os
from dataclasses import dataclass

from sloth.micro.actions import Guard
from sloth.micro.asgi_types_and_helpers import VERIFIED_PEER
from sloth.micro.context import ACTING_AS, Context
from sloth.micro.faults import Fault
from sloth.micro.login import BEARER, CROSS_SITE, SAFE_METHODS, Login
from sloth.micro.route_types_and_checks import Rules
from sloth.micro.verify_gateway_address import get_shared_peers, read_peer_list

FORWARDED_CERTIFICATE = "x-forwarded-client-cert"


@dataclass(frozen=True)
class RoleGuard:
    """Requires the caller to have one of `roles`."""

    roles: tuple[str, ...]

    async def __call__(self, context: Context) -> None:
        if context.caller is None:
            raise Fault(401, "the caller is unknown", field="authorization")
        if context.caller.roles.isdisjoint(self.roles):
            raise Fault(403, f"the caller needs one of these roles: {', '.join(self.roles)}")


@dataclass(frozen=True)
class OriginGuard:
    """Refuses writes and WebSockets from pages of other origins.

    Open routes are guarded too, because a forged login or logout needs no cookie.
    """

    login: Login

    async def __call__(self, context: Context) -> None:
        if context.scope.get("type") == "http" and context.scope.get("method") in SAFE_METHODS:
            return
        if self.login.is_cross_site(context.headers) and not self.login.read_header(context.headers):
            raise Fault(403, CROSS_SITE, code="cross-site")


async def require_certificate(context: Context) -> None:
    """Require a client certificate that the server or a trusted gateway has verified."""
    if ACTING_AS.get():
        return
    if not context.scope.get(VERIFIED_PEER) and not await _has_forwarded_certificate(context):
        raise Fault(401, "a client certificate is required", code="certificate-required")


async def _has_forwarded_certificate(context: Context) -> bool:
    if os.environ.get("SLOTH_AUTH_TRUST_GATEWAY") != "1" or not context.headers.get(FORWARDED_CERTIFICATE):
        return False
    peers = read_peer_list()  # none if a NetworkPolicy keeps other proxies out
    return not peers or await get_shared_peers(peers).include((context.scope.get("client") or ("",))[0])


def build_rule_guards(rules: Rules) -> list[Guard]:
    """Return the guards that a route's `auth=`, `login=` and `roles=` require."""
    guards: list[Guard] = [require_certificate] if rules.auth == "mtls" else []
    login = rules.login or BEARER
    if login.cookie:
        guards.append(OriginGuard(login))
    if rules.reads_token:
        from sloth.micro.tokens import TokenGuard  # joserfc takes 0.1 s to import

        guards.append(TokenGuard(login, optional=rules.auth == "optional"))
    return [*guards, RoleGuard(rules.roles)] if rules.roles else guards
