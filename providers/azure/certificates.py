"""Proves a service principal's identity with its certificate (learn.microsoft.com, "Certificate credentials")."""

from __future__ import annotations

import base64
import json
import time
import uuid

from cryptography.hazmat.primitives import hashes
from cryptography.hazmat.primitives.asymmetric import padding, rsa
from cryptography.hazmat.primitives.serialization import pkcs12

_ASSERTION_LIFETIME = 600  # seconds


def sign_assertion(bundle: bytes, password: str, client: str, url: str) -> str:
    """Return a JWT for the token endpoint at `url`, signed with the key of a PKCS #12 bundle. Raises LookupError."""
    try:
        key, certificate, _ = pkcs12.load_key_and_certificates(bundle, password.encode() or None)
    except ValueError:
        raise LookupError("the client certificate is not PKCS #12, or ARM_CLIENT_CERTIFICATE_PASSWORD is wrong") from None
    if certificate is None or not isinstance(key, rsa.RSAPrivateKey):
        raise LookupError("the client certificate has no RSA key")
    thumbprint = _encode_base64url(certificate.fingerprint(hashes.SHA1()))  # noqa: S303  Entra names certificates by it
    now = int(time.time())
    header = {"alg": "RS256", "typ": "JWT", "x5t": thumbprint}
    claims = {"aud": url, "iss": client, "sub": client, "jti": str(uuid.uuid4()), "nbf": now, "exp": now + _ASSERTION_LIFETIME}
    signed = ".".join(_encode_base64url(json.dumps(part).encode()) for part in (header, claims))
    return f"{signed}.{_encode_base64url(key.sign(signed.encode(), padding.PKCS1v15(), hashes.SHA256()))}"


def _encode_base64url(data: bytes) -> str:
    return base64.urlsafe_b64encode(data).decode().rstrip("=")
