"""Self-signed certificates for sloth's own servers."""

from __future__ import annotations

import ipaddress
from collections.abc import Sequence
from datetime import UTC, datetime, timedelta

from cryptography import x509
from cryptography.hazmat.primitives import hashes, serialization
from cryptography.hazmat.primitives.asymmetric import ec
from cryptography.x509.oid import ExtendedKeyUsageOID

_LIFETIME = timedelta(days=825)  # Apple's systems trust none that lasts longer


def create_self_signed(common_name: str, names: Sequence[str], *, mutual: bool = False) -> tuple[bytes, bytes]:
    """Return a certificate for these host names and addresses, and its key, as PEM.

    With `mutual`, the certificate is also valid for client authentication.
    """
    usages = [ExtendedKeyUsageOID.SERVER_AUTH, *([ExtendedKeyUsageOID.CLIENT_AUTH] if mutual else [])]
    signer = ec.generate_private_key(ec.SECP256R1())
    start = datetime.now(UTC) - timedelta(hours=1)
    subject = x509.Name([x509.NameAttribute(x509.NameOID.COMMON_NAME, common_name)])
    signed = (
        x509.CertificateBuilder(subject, subject, signer.public_key(), x509.random_serial_number())
        .not_valid_before(start)
        .not_valid_after(start + _LIFETIME)
        .add_extension(x509.SubjectAlternativeName([to_general_name(name) for name in names]), critical=False)
        .add_extension(x509.BasicConstraints(ca=False, path_length=None), critical=True)
        .add_extension(x509.ExtendedKeyUsage(usages), critical=False)
        .sign(signer, hashes.SHA256())
    )
    pem = serialization.Encoding.PEM
    return signed.public_bytes(pem), signer.private_bytes(pem, serialization.PrivateFormat.PKCS8, serialization.NoEncryption())


def to_general_name(name: str) -> x509.GeneralName:
    """Convert a host name or an IP address to an X.509 subject alternative name."""
    try:
        return x509.IPAddress(ipaddress.ip_address(name))
    except ValueError:
        return x509.DNSName(name)
