"""Defines the guard that verifies JWTs, and the keys that the guard trusts."""

from __future__ import annotations

import asyncio
import json
import logging
import math
import time
from collections.abc import Sequence
from contextlib import suppress
from dataclasses import dataclass
from functools import lru_cache, partial
from pathlib import Path
from typing import Any

from joserfc import jwk, jws, jwt
from joserfc.errors import ClaimError, ExpiredTokenError, JoseError

from sloth.micro.context import ACTING_AS, Caller, Context
from sloth.micro.faults import Fault
from sloth.micro.login import BEARER, Login
from sloth.micro.route_types_and_checks import SCOPE_CLAIMS
from sloth.micro.security_schemes import BEARER_SCHEME
from sloth.micro.token_settings import VARIABLES, TokenSettings, read_token_settings

# Only signatures by a private key: with HS256, whoever knows the published key could sign.
ALGORITHMS = ("RS256", "RS384", "RS512", "PS256", "PS384", "PS512", "ES256", "ES384", "ES512", "EdDSA", "Ed25519")
LEEWAY_SECONDS = 60  # for clocks that differ; Envoy's default
URL_SECONDS, FILE_SECONDS = 30, 5  # how long keys are used before they are read again
STALE_SECONDS = 3600  # how long they are used while they cannot be read
PAUSE_SECONDS = 1.0  # between two downloads, however many tokens name unknown keys
_DOWNLOAD_SECONDS = 5
_REMEMBERED_TOKENS = 4096
_MALFORMED_ERRORS = (JoseError, ValueError, TypeError, LookupError, AttributeError, AssertionError, RecursionError)
_KEY_FIELDS = ("kty", "kid", "alg", "key_ops", "crv", "n", "e", "x", "y")  # joserfc refuses odd values of the others
log = logging.getLogger("sloth.micro")


class _JwksCache:
    """A cached JWKS from a URL, a file or literal JSON. `callers` caches the tokens verified with the current keys."""

    def __init__(self, source: str) -> None:
        self.callers: dict[str, Caller] = {}
        self._source, self._remote = source, source.startswith(("http://", "https://"))
        self._text, self._keys = b"", list[jwk.Key]()
        self._read_at = self._tried_at = self._failed_at = -math.inf
        self._refresh: asyncio.Task[None] | None = None

    async def get(self, *, again: bool = False) -> list[jwk.Key]:
        """Return the keys, and refresh them when due.

        Recent keys are used without waiting for a download, and so are any keys while the issuer is down. Raises Fault (503).
        """
        now = time.monotonic()
        due = now - self._read_at > (URL_SECONDS if self._remote else FILE_SECONDS)
        if again or due:
            if self._refresh is None or self._refresh.done():
                self._refresh = asyncio.create_task(self._read())
            outdated = now - max(self._read_at, self._failed_at) > 2 * URL_SECONDS  # after a time without requests
            if again or outdated or not self._remote or now - self._read_at > STALE_SECONDS:
                await asyncio.shield(self._refresh)
        if time.monotonic() - self._read_at > STALE_SECONDS:
            raise Fault(503, "the keys that verify tokens cannot be read", code="keys-unavailable")
        return self._keys

    async def _read(self) -> None:
        try:
            text = await self._download() if self._remote else self._read_local_jwks()
            if text != self._text:
                self._keys, self._text, self.callers = _import_keys(json.loads(text)["keys"]), text, {}
            self._read_at = time.monotonic()
        except Exception as error:  # of the network, the disk or the content: the old keys stay
            self._failed_at = time.monotonic()
            log.error("cannot read the keys that verify tokens: %s: %s", type(error).__name__, getattr(error, "strerror", ""))

    def _read_local_jwks(self) -> bytes:
        return self._source.encode() if self._source.lstrip().startswith("{") else Path(self._source).read_bytes()

    async def _download(self) -> bytes:
        import aiohttp

        await asyncio.sleep(max(0.0, self._tried_at + PAUSE_SECONDS - time.monotonic()))
        self._tried_at = time.monotonic()
        async with (
            aiohttp.ClientSession(timeout=aiohttp.ClientTimeout(_DOWNLOAD_SECONDS), trust_env=True) as session,
            session.get(self._source, allow_redirects=False, raise_for_status=True) as answer,
        ):
            return await answer.read()


def _import_keys(published: list[dict[str, Any]]) -> list[jwk.Key]:
    """Import the published signing keys, skipping unsupported ones (RFC 7517, section 5). Raises ValueError if none remains."""
    keys: list[jwk.Key] = []
    for each in published:
        if each.get("use") != "enc":
            with suppress(*_MALFORMED_ERRORS):
                keys.append(jwk.import_key({name: each[name] for name in _KEY_FIELDS if each.get(name)}))
    if published and not keys:
        raise ValueError("none of the keys verifies signatures")
    return keys


class JwtGuard:
    """A guard that requires a bearer JWT.

    The token must be signed by a key of `jwks` (URL, file or JSON), and have this issuer and audience and an expiry.

    `roles_claim` may be a path: `realm_access.roles`.
    """

    security_scheme = BEARER_SCHEME

    def __init__(
        self, *, jwks: str, issuer: str, audience: str, roles_claim: str = "roles", algorithms: Sequence[str] = ALGORITHMS
    ) -> None:
        if not (jwks and issuer and audience and algorithms) or not set(algorithms) <= set(ALGORITHMS):
            raise ValueError(f"JwtGuard needs jwks, issuer, audience, and algorithms among {', '.join(ALGORITHMS)}")
        self._keys, self._roles_claim = _JwksCache(jwks), roles_claim
        self._registry = jws.JWSRegistry(algorithms=algorithms, strict_check_header=False)
        self._registry.max_header_length = 8192  # some issuers put a certificate there
        self._claims = jwt.JWTClaimsRegistry(
            leeway=LEEWAY_SECONDS,
            iss={"essential": True, "value": issuer},
            aud={"essential": True, "value": audience},
            exp={"essential": True},
        )

    async def __call__(self, context: Context) -> None:
        if ACTING_AS.get():
            return
        if not (token := BEARER.read_header(context.headers)):
            raise _create_missing_token_fault(BEARER)
        await self.admit(context, token)

    async def admit(self, context: Context, token: str) -> None:
        """Make the token's owner the caller of a request. Raises Fault (401, 503)."""
        context.caller = await self.identify(token)
        context.token = token
        context.recheck = partial(self.identify, token)

    async def identify(self, token: str) -> Caller:
        """Verify `token` and return the caller that it identifies. Raises Fault (401, 503)."""
        keys = await self._keys.get()
        caller = self._keys.callers.get(token)
        if caller is None or caller.claims["exp"] < time.time():
            claims = await self._verify(token, keys)
            roles = _find_roles(claims, self._roles_claim)
            caller = Caller(claims.get("sub", ""), roles, claims)
            if len(self._keys.callers) >= _REMEMBERED_TOKENS:
                self._keys.callers.clear()
            self._keys.callers[token] = caller
        return caller

    async def _verify(self, token: str, keys: list[jwk.Key]) -> dict[str, Any]:
        try:
            key_id = jws.extract_compact(token.encode(), registry=self._registry).headers().get("kid")
            try:
                claims = self._decode(token, key_id, keys)
            except LookupError:
                if any(key.kid == key_id for key in keys):
                    raise
                claims = self._decode(token, key_id, await self._keys.get(again=True))  # the issuer may have a new key
            self._claims.validate(claims)
        except ExpiredTokenError:
            raise _create_invalid_token_fault("the token has expired") from None
        except ClaimError as error:
            raise _create_invalid_token_fault(f"the token's claim `{error.claim}` is missing or wrong") from None
        except _MALFORMED_ERRORS:
            raise _create_invalid_token_fault("the token is malformed, or not signed by a trusted key") from None
        return claims

    def _decode(self, token: str, key_id: object, keys: list[jwk.Key]) -> dict[str, Any]:
        """Return the token's claims, verified with a matching key. A token or key without an id matches every id, as in Envoy.

        Raises LookupError if no key verifies the token.
        """
        for key in keys:
            if key_id is None or key.kid in (None, key_id):
                with suppress(*_MALFORMED_ERRORS):
                    return jwt.decode(token, key, registry=self._registry).claims
        raise LookupError("no key verifies the token")


@dataclass(frozen=True)
class TokenGuard:
    """Verifies a request's token with the SLOTH_AUTH_* settings. `login` says where the request carries the token.

    If `optional` is set, a request without a token is allowed.
    """

    login: Login
    optional: bool = False

    async def __call__(self, context: Context) -> None:
        if ACTING_AS.get():
            return
        in_header = self.login.read_header(context.headers)
        if not (token := in_header or self.login.read_cookie(context.headers)):
            if self.optional:
                return
            raise _create_missing_token_fault(self.login)
        guard = _create_guard(read_token_settings(context))
        if guard is None:
            raise Fault(503, "the service has no keys to verify tokens", code="keys-unavailable")
        try:
            await guard.admit(context, token)
        except Fault as fault:
            # A page cannot delete an outdated cookie, which would lock its user out of public pages.
            if in_header or not self.optional or fault.status != 401:
                raise
        if not in_header or self.login.header:  # shared caches know only Authorization as a sign of a personal answer
            context.set_header("cache-control", "private")


require_token = TokenGuard(BEARER)


@lru_cache(1)
def _create_guard(settings: TokenSettings) -> JwtGuard | None:
    jwks, issuer, audience, roles_claim = settings
    if not (jwks and issuer and audience):
        log.error("guarded routes refuse every token until %s are set", ", ".join(VARIABLES[:3]))
        return None
    return JwtGuard(jwks=jwks, issuer=issuer, audience=audience, roles_claim=roles_claim or "roles")


def _create_missing_token_fault(login: Login) -> Fault:
    return Fault(401, "a bearer token is required" if login == BEARER else "a token is required", field="authorization")


def _create_invalid_token_fault(detail: str) -> Fault:
    return Fault(401, detail, field="authorization", headers={"www-authenticate": 'Bearer error="invalid_token"'})


def _find_roles(claims: dict[str, Any], name: str) -> frozenset[str]:
    """Return the roles in the claim `name`. A dotted name is tried as one key first, as `https://example.com/roles` needs."""
    value: Any = claims
    for key in [name] if name in claims else name.split("."):
        value = value.get(key) if isinstance(value, dict) else None
    if name in SCOPE_CLAIMS and isinstance(value, str):
        value = value.split()
    roles = value if isinstance(value, list) else [value]
    return frozenset(role for role in roles if isinstance(role, str))
