"""Creates the self-signed certificates of the demo's API servers and of the demo's application."""

from __future__ import annotations

from datetime import UTC, datetime, timedelta

from cryptography import x509
from cryptography.hazmat.primitives.asymmetric.ed25519 import Ed25519PrivateKey


def create_certificate(host: str, left: timedelta) -> tuple[x509.Certificate, Ed25519PrivateKey]:
    """Return a certificate that expires after `left`, and its key."""
    key, name, end = Ed25519PrivateKey.generate(), x509.Name.from_rfc4514_string(f"CN={host}"), datetime.now(UTC) + left
    builder = x509.CertificateBuilder(name, name, key.public_key(), 1, end - timedelta(days=365), end)
    return builder.add_extension(x509.SubjectAlternativeName([x509.DNSName(host)]), critical=False).sign(key, None), key
