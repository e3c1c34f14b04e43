"""Renders the API server's authentication beyond certificates and service accounts: the same file in every distribution.

Fields: kubernetes.io, "Authenticating", section "Authentication configuration from a file".
"""

from __future__ import annotations

from typing import Any

from sloth.files.go_safe_yaml_writer import yaml_text
from sloth.model.spec import RESERVED_PREFIXES, ClusterSpec, OidcSpec
from sloth.node_setup.file_templates import HOSTING

_EMPTY = {"apiVersion": "apiserver.config.k8s.io/v1", "kind": "AuthenticationConfiguration"}


def authentication_text(spec: ClusterSpec, *, anonymous: bool = True) -> str:
    """Render the AuthenticationConfiguration. Raises CredentialsError if the OIDC provider's CA cannot be read.

    With `anonymous` false, the file leaves anonymous requests to the flag `anonymous-auth`, because an API server does not start
    if both configure them.
    """
    oidc = spec.access.oidc
    head = HOSTING.text("authentication.yaml") if anonymous else yaml_text(_EMPTY)
    return head + (yaml_text({"jwt": [_build_jwt_authenticator(oidc)]}) if oidc else "")


def _build_jwt_authenticator(oidc: OidcSpec) -> dict[str, Any]:
    authority = {"certificateAuthority": oidc.read_ca_certificate()} if oidc.certificate_authority else {}
    groups = {"groups": {"claim": oidc.groups_claim, "prefix": oidc.groups_prefix}} if oidc.groups_claim else {}
    return {
        "issuer": {"url": oidc.issuer, "audiences": [oidc.client_id], **authority},
        "claimMappings": {"username": {"claim": oidc.username_claim, "prefix": oidc.username_prefix}, **groups},
        "userValidationRules": [
            {
                "expression": f"!user.username.startsWith('{prefix}') && user.groups.all(name, !name.startsWith('{prefix}'))",
                "message": f"names that start with {prefix} are reserved",
            }
            for prefix in RESERVED_PREFIXES
        ],
    }
