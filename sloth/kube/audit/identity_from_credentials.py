"""Derives the client's identity in the cluster from its credentials, without ever exposing the credentials."""

from __future__ import annotations

import base64
import hashlib
import json
import os
from functools import lru_cache

from sloth.kube.connection import Connection
from sloth.model.secret import Secret


def identity(connection: Connection) -> str:
    """Return the authentication method and user: `cert:CN`, `token:SUBJECT` (or a short digest), `exec:COMMAND`, `anonymous`."""
    if connection.plugin:
        return f"exec:{os.path.basename(connection.plugin.command)}"
    if connection.oidc:
        return f"oidc:{connection.oidc.issuer}"
    if connection.token_file:
        return f"file:{connection.token_file}"
    if connection.token:
        return _describe_token(connection.token)
    if connection.username:
        return f"basic:{connection.username}"
    return _describe_certificate(connection.client_certificate) if connection.client_certificate else "anonymous"


@lru_cache(maxsize=64)
def _describe_token(token: Secret) -> str:
    """Identify a JSON Web Token (RFC 7519) by its subject, which is not secret, and any other token by a short digest."""
    parts = token.reveal().split(".")
    if len(parts) == 3:
        try:
            subject = json.loads(base64.urlsafe_b64decode(parts[1] + "=" * (-len(parts[1]) % 4)))["sub"]
        except (ValueError, KeyError, TypeError):
            subject = None
        if isinstance(subject, str):
            return f"token:{subject}"
    return f"token:{hashlib.sha256(token.reveal().encode()).hexdigest()[:12]}"


@lru_cache(maxsize=64)
def _describe_certificate(pem: bytes) -> str:
    from cryptography import x509

    try:
        names = x509.load_pem_x509_certificate(pem).subject.get_attributes_for_oid(x509.NameOID.COMMON_NAME)
    except ValueError:
        names = []
    return f"cert:{names[0].value!s}" if names else "cert:?"
