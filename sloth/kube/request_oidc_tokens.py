"""Tokens of an OpenID Connect provider that a kubeconfig names, renewed with its refresh token.

Sources: kubernetes.io, "Authenticating" (OpenID Connect Tokens, option 1: the `oidc` auth provider); OpenID Connect Discovery
1.0, section 4; OpenID Connect Core 1.0, section 12; RFC 6749, sections 2.3.1, 5.2 and 6.
"""

from __future__ import annotations

import base64
import json
import ssl
from collections.abc import Mapping
from dataclasses import dataclass
from typing import Any
from urllib.parse import quote, urlencode, urlsplit

from sloth.errors import CredentialsError
from sloth.kube.connection import Oidc
from sloth.kube.tls import create_trust_context
from sloth.model.secret import Secret
from sloth.net.http_client import InsecureUrl, Rules, StatusError, is_url_allowed, read_url

_TIMEOUT = 30.0  # seconds
_MAX_RESPONSE_BYTES = 1 << 20  # bytes of an answer


@dataclass(frozen=True, slots=True)
class Tokens:
    """The tokens that the provider returned. `refresh` is the refresh token for the next renewal."""

    identity: Secret
    refresh: Secret


def read_token_expiry(token: Secret) -> float | None:
    """POSIX seconds of the `exp` claim of a JSON Web Token (RFC 7519, 4.1.4); None if it has none."""
    parts = token.reveal().split(".")
    try:
        claims = json.loads(base64.urlsafe_b64decode(parts[1] + "=" * (-len(parts[1]) % 4)))
        return float(claims["exp"])
    except (ValueError, KeyError, TypeError, IndexError, RecursionError):
        return None


def refresh_tokens(oidc: Oidc, refresh: Secret) -> Tokens:
    """Ask the provider for a new identity token. Raises CredentialsError, without the tokens in it."""
    about = _fetch_json(oidc, f"{oidc.issuer.rstrip('/')}/.well-known/openid-configuration")
    endpoint = about.get("token_endpoint")
    if not isinstance(endpoint, str) or not is_url_allowed(endpoint):
        raise _build_refresh_error(oidc, "its discovery document names no token endpoint with https")
    form = {"grant_type": "refresh_token", "refresh_token": refresh.reveal()}
    headers = {"Content-Type": "application/x-www-form-urlencoded", "Accept": "application/json"}
    methods = about.get("token_endpoint_auth_methods_supported") or ["client_secret_basic"]
    if oidc.client_secret and "client_secret_basic" in methods:
        pair = f"{quote(oidc.client_id, safe='')}:{quote(oidc.client_secret.reveal(), safe='')}"
        headers["Authorization"] = f"Basic {base64.b64encode(pair.encode()).decode()}"
    else:
        form |= {"client_id": oidc.client_id}
        form |= {"client_secret": oidc.client_secret.reveal()} if oidc.client_secret else {}
    given = _fetch_json(oidc, endpoint, urlencode(form).encode(), headers)
    token, next_one = given.get("id_token"), given.get("refresh_token")
    if not isinstance(token, str) or not token:
        raise _build_refresh_error(oidc, "it gave no id_token: the client may not ask for the scope `openid`")
    return Tokens(Secret(token), Secret(next_one) if isinstance(next_one, str) and next_one else refresh)


def _fetch_json(oidc: Oidc, url: str, body: bytes | None = None, headers: Mapping[str, str] | None = None) -> dict[str, Any]:
    rules = Rules(timeout=_TIMEOUT, context=_create_tls_context(oidc))  # no redirects: the refresh token is for this address only
    try:
        found = json.loads(read_url(url, rules, headers, body, limit=_MAX_RESPONSE_BYTES))
    except InsecureUrl as error:
        raise _build_refresh_error(oidc, str(error)) from None
    except StatusError as error:
        raise _build_refresh_error(oidc, f"HTTP {error.status} {_parse_oauth_error(error.body)}".strip()) from None
    except (OSError, ValueError, RecursionError) as error:
        raise _build_refresh_error(oidc, f"{urlsplit(url).netloc}: {error}") from None
    if not isinstance(found, dict):
        raise _build_refresh_error(oidc, "its response is not a JSON object")
    return found


def _create_tls_context(oidc: Oidc) -> ssl.SSLContext | None:
    try:
        return create_trust_context(oidc.ca) if oidc.ca else None
    except ValueError:
        raise _build_refresh_error(oidc, "`idp-certificate-authority` is no PEM certificate") from None


def _parse_oauth_error(body: bytes) -> str:
    """Return the error code and description of an OAuth error response (RFC 6749, 5.2). These two fields contain no tokens."""
    try:
        found = json.loads(body)
        return f"{found['error']} {found.get('error_description', '')}".strip()
    except (ValueError, KeyError, TypeError, AttributeError, RecursionError):
        return ""


def _build_refresh_error(oidc: Oidc, why: str) -> CredentialsError:
    return CredentialsError(
        "kube/oidc-refresh",
        f"the identity provider {oidc.issuer} returned no new token",
        detail=why,
        hint="log in at the provider again, with the program that wrote the kubeconfig",
    )


def build_no_refresh_token_error(oidc: Oidc) -> CredentialsError:
    """Build the error for an expired identity token that cannot be renewed."""
    return _build_refresh_error(oidc, "the identity token is over, and the kubeconfig has no refresh-token")
