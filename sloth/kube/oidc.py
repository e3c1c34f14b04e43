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
from sloth.kube.tls import trusting
from sloth.model.secret import Secret
from sloth.net.requests import InsecureUrl, Rules, StatusError, is_allowed, read_url

_TIME = 30.0  # seconds
_MOST = 1 << 20  # bytes of an answer


@dataclass(frozen=True, slots=True)
class Tokens:
    """The tokens that the provider returned. `refresh` is the refresh token for the next renewal."""

    identity: Secret
    refresh: Secret


def expiry(token: Secret) -> float | None:
    """POSIX seconds of the `exp` claim of a JSON Web Token (RFC 7519, 4.1.4); None if it has none."""
    parts = token.reveal().split(".")
    try:
        claims = json.loads(base64.urlsafe_b64decode(parts[1] + "=" * (-len(parts[1]) % 4)))
        return float(claims["exp"])
    except (ValueError, KeyError, TypeError, IndexError, RecursionError):
        return None


def renew(oidc: Oidc, refresh: Secret) -> Tokens:
    """Ask the provider for a new identity token. Raises CredentialsError, without the tokens in it."""
    about = _asked(oidc, f"{oidc.issuer.rstrip('/')}/.well-known/openid-configuration")
    endpoint = about.get("token_endpoint")
    if not isinstance(endpoint, str) or not is_allowed(endpoint):
        raise _failed(oidc, "its discovery document names no token endpoint with https")
    form = {"grant_type": "refresh_token", "refresh_token": refresh.reveal()}
    headers = {"Content-Type": "application/x-www-form-urlencoded", "Accept": "application/json"}
    methods = about.get("token_endpoint_auth_methods_supported") or ["client_secret_basic"]
    if oidc.client_secret and "client_secret_basic" in methods:
        pair = f"{quote(oidc.client_id, safe='')}:{quote(oidc.client_secret.reveal(), safe='')}"
        headers["Authorization"] = f"Basic {base64.b64encode(pair.encode()).decode()}"
    else:
        form |= {"client_id": oidc.client_id}
        form |= {"client_secret": oidc.client_secret.reveal()} if oidc.client_secret else {}
    given = _asked(oidc, endpoint, urlencode(form).encode(), headers)
    token, next_one = given.get("id_token"), given.get("refresh_token")
    if not isinstance(token, str) or not token:
        raise _failed(oidc, "it gave no id_token: the client may not ask for the scope `openid`")
    return Tokens(Secret(token), Secret(next_one) if isinstance(next_one, str) and next_one else refresh)


def _asked(oidc: Oidc, url: str, body: bytes | None = None, headers: Mapping[str, str] | None = None) -> dict[str, Any]:
    rules = Rules(timeout=_TIME, context=_context(oidc))  # no redirects: the refresh token is for this address only
    try:
        found = json.loads(read_url(url, rules, headers, body, limit=_MOST))
    except InsecureUrl as error:
        raise _failed(oidc, str(error)) from None
    except StatusError as error:
        raise _failed(oidc, f"HTTP {error.status} {_reason(error.body)}".strip()) from None
    except (OSError, ValueError, RecursionError) as error:
        raise _failed(oidc, f"{urlsplit(url).netloc}: {error}") from None
    if not isinstance(found, dict):
        raise _failed(oidc, "its response is not a JSON object")
    return found


def _context(oidc: Oidc) -> ssl.SSLContext | None:
    try:
        return trusting(oidc.ca) if oidc.ca else None
    except ValueError:
        raise _failed(oidc, "`idp-certificate-authority` is no PEM certificate") from None


def _reason(body: bytes) -> str:
    """Return the error code and description of an OAuth error response (RFC 6749, 5.2). These two fields contain no tokens."""
    try:
        found = json.loads(body)
        return f"{found['error']} {found.get('error_description', '')}".strip()
    except (ValueError, KeyError, TypeError, AttributeError, RecursionError):
        return ""


def _failed(oidc: Oidc, why: str) -> CredentialsError:
    return CredentialsError(
        "kube/oidc-refresh",
        f"the identity provider {oidc.issuer} returned no new token",
        detail=why,
        hint="log in at the provider again, with the program that wrote the kubeconfig",
    )


def no_refresh_token(oidc: Oidc) -> CredentialsError:
    """Build the error for an expired identity token that cannot be renewed."""
    return _failed(oidc, "the identity token is over, and the kubeconfig has no refresh-token")
