"""The client of an OpenID Connect provider: the code flow with PKCE, refresh and revocation. Only team mode imports it.

Sources: OpenID Connect Core 1.0, sections 3.1, 11 and 12; Discovery 1.0, section 4; RFC 7636; RFC 7009.
"""

from __future__ import annotations

import secrets
import time
from collections.abc import Collection, Iterator, Mapping
from contextlib import contextmanager, suppress
from dataclasses import dataclass
from typing import Any
from urllib.parse import urlsplit

import httpx2
from authlib.common.errors import AuthlibBaseError
from authlib.integrations.httpx_client import OAuth2Client
from joserfc import jwt
from joserfc.errors import JoseError
from joserfc.jwk import KeySet
from joserfc.jws import JWSRegistry

from sloth.errors import CredentialsError
from sloth.kube.tls import create_trust_context
from sloth.model.spec import LOCAL_USER_PREFIX, OidcSpec
from sloth.model.withhold_program_output import quote_output
from sloth.web.login.oidc_grant_types import Grant, GrantEnded

_ALGORITHMS = [f"{family}{bits}" for family in ("RS", "ES", "PS") for bits in (256, 384, 512)]  # those of the API server
_LEEWAY, _TIMEOUT, _DISCOVERY_AGE = 60, 15, 3600  # seconds
# The standard is `invalid_grant`. Dex says `invalid_request` (server/refreshhandlers.go); the others need the user, too.
_GRANT_ENDED_ERRORS = (
    "invalid_grant",
    "invalid_request",
    "invalid_scope",
    "access_denied",
    "interaction_required",
    "login_required",
)
_GOOGLE = ("accounts.google.com",)
_ENTRA = ("login.microsoftonline.com", "login.microsoftonline.us", "login.partner.microsoftonline.cn", "sts.windows.net")
_CLAIMS_HINT = "make the provider put the claim into the ID token, not only into UserInfo, or name another in spec.access.oidc"


@dataclass(frozen=True)
class LoginAttempt:
    """A login in progress. The browser stores the attempt in an encrypted cookie."""

    state: str
    nonce: str
    verifier: str
    callback: str
    target: str
    started: float


class _SignatureRegistry(JWSRegistry):
    """A JWS registry as tolerant as the API server: a header may have unknown fields (RFC 7515, section 4) and certificates."""

    max_header_length = 16 << 10

    def __init__(self) -> None:
        super().__init__(algorithms=_ALGORITHMS, strict_check_header=False)


class Provider:
    """The client of one OpenID Connect provider. Every method blocks, and raises CredentialsError."""

    def __init__(self, spec: OidcSpec) -> None:
        self.spec = spec
        self._secret = spec.client_secret.value if spec.client_secret else None
        self._trust = create_trust_context(spec.read_ca_certificate().encode())
        self._metadata: Mapping[str, Any] = {}
        self._discovered = 0.0

    def start(self, callback: str, target: str) -> tuple[str, LoginAttempt]:
        """Return the address of the provider's log-in page."""
        state, nonce, verifier = (secrets.token_urlsafe(32) for _ in range(3))
        with self._connect() as (client, metadata):
            scopes = self.spec.choose_scopes(metadata.get("scopes_supported"))
            address, _ = client.create_authorization_url(
                metadata["authorization_endpoint"],
                state=state,
                code_verifier=verifier,
                nonce=nonce,
                redirect_uri=callback,
                scope=" ".join(scopes),
                **_get_offline_access_params(self.spec.issuer, scopes),
            )
        return address, LoginAttempt(state, nonce, verifier, callback, target, time.time())

    def finish(self, attempt: LoginAttempt, code: str) -> Grant:
        with self._connect() as (client, metadata):
            tokens = client.fetch_token(
                metadata["token_endpoint"],
                grant_type="authorization_code",
                code=code,
                code_verifier=attempt.verifier,
                redirect_uri=attempt.callback,
            )
            return self._read(_fetch_signing_keys(client, metadata), tokens, nonce={"essential": True, "value": attempt.nonce})

    def refresh(self, grant: Grant) -> Grant:
        """Return the grant with refreshed tokens. Raises GrantEnded if the provider has ended the login."""
        with self._connect() as (client, metadata):
            keys = _fetch_signing_keys(client, metadata)  # first: after the refresh, a failure would lose the rotated token
            try:
                tokens = client.refresh_token(metadata["token_endpoint"], refresh_token=grant.refresh_token)
            except AuthlibBaseError as error:
                if error.error in _GRANT_ENDED_ERRORS:
                    raise GrantEnded from None
                raise
            try:
                return self._read(keys, tokens, sub={"essential": True, "value": grant.subject})
            except (CredentialsError, JoseError, KeyError):  # the next log-in names the cause
                raise GrantEnded from None

    def revoke(self, grant: Grant) -> None:
        """Revoke the grant's refresh token at the provider, if possible. sloth has already forgotten the token in any case."""
        with suppress(CredentialsError), self._connect() as (client, metadata):
            if grant.refresh_token and "revocation_endpoint" in metadata:
                client.revoke_token(metadata["revocation_endpoint"], grant.refresh_token, "refresh_token")

    def _read(self, keys: KeySet, tokens: Mapping[str, Any], **expected: Any) -> Grant:
        spec = self.spec
        claims = jwt.decode(tokens["id_token"], keys, registry=_SignatureRegistry()).claims
        rules: dict[str, Any] = {
            "iss": {"essential": True, "value": spec.issuer},
            "aud": {"essential": True, "value": spec.client_id},
            "azp": {"value": spec.client_id},
            "sub": {"essential": True},
            "exp": {"essential": True},
        }
        jwt.JWTClaimsRegistry(leeway=_LEEWAY, **{**rules, **expected}).validate(claims)
        return Grant(
            issuer=spec.issuer,
            client_id=spec.client_id,
            subject=claims["sub"],
            name=self._read_username(claims),
            id_token=tokens["id_token"],
            refresh_token=tokens.get("refresh_token") or "",
            received=time.time(),
            expires=float(claims["exp"]),
            notice=" ".join(self._list_token_notices(claims, tokens)),
        )

    def _list_token_notices(self, claims: Mapping[str, Any], tokens: Mapping[str, Any]) -> Iterator[str]:
        groups = self.spec.groups_claim
        if groups in (claims.get("_claim_names") or ()):  # Entra ID past 200 groups; the API server cannot follow its link
            yield "The ID token only links to your groups, so clusters may reject it. Next: make the provider send fewer groups."
        elif groups and groups not in claims:
            yield f"The ID token has no claim `{groups}`, so roles of your groups do not apply. Next: {_CLAIMS_HINT}."
        if not tokens.get("refresh_token"):
            yield "The provider gave no refresh token, so this log-in and its tokens for programs end with the ID token."

    def _read_username(self, claims: Mapping[str, Any]) -> str:
        """Return the user name by the API server's rules, so that a login that it would reject fails here, with the reason."""
        claim = self.spec.username_claim
        value = claims.get(claim)
        if not value or not isinstance(value, str):
            problem = f"the ID token has no claim `{claim}`"
        elif claim == "email" and claims.get("email_verified", True) is not True:
            problem = "the provider has not verified your email address"
        elif (name := self.spec.username_prefix + value).startswith(("system:", LOCAL_USER_PREFIX)) or not name.isprintable():
            problem = f"the user name {name!r} is not allowed"
        else:
            return name
        raise CredentialsError("web/oidc-claims", problem, detail=f"its claims: {', '.join(sorted(claims))}", hint=_CLAIMS_HINT)

    @contextmanager
    def _connect(self) -> Iterator[tuple[OAuth2Client, Mapping[str, Any]]]:
        settings: dict[str, Any] = {"code_challenge_method": "S256", "verify": self._trust, "timeout": _TIMEOUT}
        secret = self._secret.reveal() if self._secret else None  # in each request, so that its errors mask it
        try:
            with OAuth2Client(self.spec.client_id, secret, **settings) as client:
                if time.time() > self._discovered + _DISCOVERY_AGE:
                    self._metadata, self._discovered = self._discover(client), time.time()
                methods = self._metadata.get("token_endpoint_auth_methods_supported") or ["client_secret_basic"]
                if secret and "client_secret_basic" not in methods:
                    client.token_endpoint_auth_method = client.revocation_endpoint_auth_method = "client_secret_post"  # noqa: S105
                yield client, self._metadata
        except (httpx2.HTTPError, AuthlibBaseError, JoseError, ValueError, LookupError, TypeError) as error:
            detail = f"its response has no {error}" if isinstance(error, KeyError) else str(error) or type(error).__name__
            raise self.explain(quote_output(detail) if isinstance(error, AuthlibBaseError) else detail) from None

    def _discover(self, client: OAuth2Client) -> Mapping[str, Any]:
        metadata: Mapping[str, Any] = _fetch_json(client, f"{self.spec.issuer.rstrip('/')}/.well-known/openid-configuration")
        if metadata["issuer"] != self.spec.issuer:
            raise self.explain(f"it calls itself {metadata['issuer']}; `issuer` must be exactly that")
        for name in ("authorization_endpoint", "token_endpoint", "jwks_uri", "revocation_endpoint"):
            if not str(metadata.get(name, "https://")).startswith("https://"):
                raise self.explain(f"its {name} is not https")
        return metadata

    def explain(self, detail: str) -> CredentialsError:
        hint = "log in again; if it fails again, compare spec.access.oidc with the client at the provider"
        return CredentialsError("web/oidc", f"the log-in at {self.spec.issuer} failed", detail=detail[:500], hint=hint)


def _get_offline_access_params(issuer: str, scopes: Collection[str]) -> dict[str, str]:
    """Return the authorization parameters that make this provider issue a refresh token."""
    host = urlsplit(issuer).hostname
    if host in _GOOGLE:  # it has no such scope, and gives one only with a consent (int128/kubelogin#405)
        return {"access_type": "offline", "prompt": "consent"}
    # By the standard, `offline_access` is dropped without consent. Entra ID needs none, and where only administrators may
    # consent, asking for it locks out everybody else (AADSTS90094).
    return {"prompt": "consent"} if "offline_access" in scopes and host not in _ENTRA else {}


def _fetch_signing_keys(client: OAuth2Client, metadata: Mapping[str, Any]) -> KeySet:
    """Fetch the provider's signing keys. The keys are not cached, so that the provider can rotate them."""
    return KeySet.import_key_set(_fetch_json(client, metadata["jwks_uri"]))


def _fetch_json(client: OAuth2Client, address: str) -> Any:
    return client.request("GET", address, withhold_token=True).raise_for_status().json()
