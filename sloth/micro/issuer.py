"""A service that logs users in: it signs tokens that the gateway and the project's services accept."""

from __future__ import annotations

import json
import math
import time
from collections.abc import Mapping, Sequence
from typing import Any

from joserfc import jws

from sloth.micro.context import current
from sloth.micro.gateway.jwt_keys_and_signing import sign_token
from sloth.micro.route_types_and_checks import parse_duration
from sloth.micro.service import Service
from sloth.micro.token_settings import read_signing_key, read_token_settings

_OWN_CLAIMS = frozenset(("iss", "aud", "sub", "roles", "iat", "exp"))
_MAX_DAYS = 365
_MAX_COOKIE_BYTES = 4096  # browsers drop a larger one without an error


class Issuer(Service):
    """The base of a service that issues tokens. `deploy` gives the private key to such services only."""

    def issue_token(
        self, subject: str, *, roles: Sequence[str] = (), ttl: str = "12h", claims: Mapping[str, Any] | None = None
    ) -> str:
        """Sign a token. Whoever holds it can read its claims. Raises ValueError, and Fault (503) without a key."""
        if not (isinstance(subject, str) and subject):
            raise ValueError("the subject of a token is a text that is not empty, such as str(user.id)")
        if isinstance(roles, str) or not all(isinstance(role, str) for role in roles):
            raise ValueError('roles is a list of texts, such as ["admin"]')
        if taken := sorted(_OWN_CLAIMS.intersection(claims or ())):
            raise ValueError(f"issue_token sets the claim `{taken[0]}` itself")
        settings, seconds = read_token_settings(current()), parse_duration(ttl, days=_MAX_DAYS)
        key = read_signing_key(settings)
        return sign_token(
            key, issuer=settings.issuer, audience=settings.audience, subject=subject, roles=roles, seconds=seconds, more=claims
        )

    def set_login_cookie(self, token: str) -> None:
        """Make the browser keep a token until it expires, out of reach of scripts. Raises ValueError."""
        expires = json.loads(jws.extract_compact(token.encode()).payload)["exp"]
        self._set_cookie_header(token, math.ceil(expires - time.time()))

    def clear_login_cookie(self) -> None:
        """Make the browser forget its token. Raises ValueError."""
        self._set_cookie_header("", 0)

    def _set_cookie_header(self, value: str, seconds: int) -> None:
        name, context = self.service_login.cookie if self.service_login else "", current()
        if not name:
            raise ValueError(f'{type(self).__name__} needs service_login = Login(cookie="session")')
        if len(name) + len(value) > _MAX_COOKIE_BYTES:
            raise ValueError(f"the token is too large for a cookie: {len(value)} bytes")
        # The origin tells of TLS that ends before the gateway.
        schemes = (context.scope.get("scheme"), context.headers.get("x-forwarded-proto"), context.headers.get("origin", "")[:5])
        secure = "; Secure" if "https" in schemes or name.startswith(("__Host-", "__Secure-")) else ""
        context.set_header("set-cookie", f"{name}={value}; Path=/; Max-Age={seconds}; HttpOnly; SameSite=Lax{secure}")
        context.set_header("cache-control", "no-store")
