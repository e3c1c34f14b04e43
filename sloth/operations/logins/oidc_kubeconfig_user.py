"""A kubeconfig user that logs in at the spec's OIDC provider, through kubelogin (int128/kubelogin, docs/usage.md)."""

from __future__ import annotations

import base64
import json
from collections.abc import Callable
from typing import Any

from sloth.model.spec import OidcSpec
from sloth.net.http_client import Rules, read_url
from sloth.net.tls_trust import create_private_tls_context

_INSTALL = "This login needs kubelogin: kubectl krew install oidc-login (https://github.com/int128/kubelogin)"


def build_oidc_user(oidc: OidcSpec, warn: Callable[[str], None]) -> dict[str, Any]:
    """Return the kubeconfig user entry for OIDC, which holds no secret.

    Raises CredentialsError if the provider's CA cannot be read.
    """
    authority = oidc.read_ca_certificate()
    scopes = oidc.choose_scopes(None if oidc.scopes else _fetch_supported_scopes(oidc.issuer, authority, warn))
    arguments = [
        "oidc-login",
        "get-token",
        f"--oidc-issuer-url={oidc.issuer}",
        f"--oidc-client-id={oidc.client_id}",
        *(f"--oidc-extra-scope={scope}" for scope in scopes if scope != "openid"),
        *([f"--certificate-authority-data={base64.b64encode(authority.encode()).decode()}"] if authority else []),
    ]
    if oidc.client_secret:
        warn("the client's secret is not in this kubeconfig: the provider must also accept the client without it (PKCE)")
    plugin = {"apiVersion": "client.authentication.k8s.io/v1", "command": "kubectl", "args": arguments}
    return {"exec": {**plugin, "interactiveMode": "IfAvailable", "installHint": _INSTALL}}


def _fetch_supported_scopes(issuer: str, authority: str, warn: Callable[[str], None]) -> list[str] | None:
    """Return the scopes that the provider supports (OpenID Connect Discovery 1.0, section 3).

    The provider may refuse a login with other scopes.
    """
    try:
        rules = Rules(timeout=5.0, context=create_private_tls_context(authorities=authority) if authority else None)
        metadata = json.loads(read_url(f"{issuer.rstrip('/')}/.well-known/openid-configuration", rules, limit=1 << 20))
    except (OSError, ValueError, RecursionError) as error:
        warn(f"cannot ask {issuer} for its scopes ({error}), so groups may be missing: set spec.access.oidc.scopes")
        return None
    offered = metadata.get("scopes_supported") if isinstance(metadata, dict) else None
    return offered if isinstance(offered, list) else None
