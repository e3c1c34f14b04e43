"""Derives identical mutual TLS certificates from a secret in the state each time, so nothing is stored or drifts.

The certificates do not expire (RFC 5280, 4.1.2.5). To replace the certificates, pass another `purpose`.
"""

from __future__ import annotations

import hmac
from dataclasses import dataclass
from datetime import UTC, datetime
from ipaddress import ip_address

from cryptography import x509
from cryptography.hazmat.primitives import hashes
from cryptography.hazmat.primitives.asymmetric import ec
from cryptography.hazmat.primitives.serialization import Encoding, NoEncryption, PrivateFormat
from cryptography.x509.oid import ExtendedKeyUsageOID, NameOID

from sloth.model.secret import Secret


@dataclass(frozen=True)
class Identity:
    """The CA, certificate and key for one end of a TLS connection, in PEM."""

    authority: str
    certificate: str
    key: Secret


def derive_tls_identity(seed: str, purpose: str, host: str = "") -> Identity:
    """Derive the TLS identity of the server at `host`, or of the client if `host` is empty. Each `purpose` has its own CA."""
    issuer, name = f"sloth {purpose} authority", f"sloth {purpose} {'server' if host else 'client'}"
    usage = x509.ExtendedKeyUsage([ExtendedKeyUsageOID.SERVER_AUTH if host else ExtendedKeyUsageOID.CLIENT_AUTH])
    names = [x509.SubjectAlternativeName([_to_general_name(host)])] if host else []
    return Identity(
        authority=_issue_certificate(seed, issuer, issuer, x509.BasicConstraints(ca=True, path_length=0)),
        certificate=_issue_certificate(seed, issuer, name, x509.BasicConstraints(ca=False, path_length=None), usage, *names),
        key=Secret(_derive_private_key(seed, name).private_bytes(Encoding.PEM, PrivateFormat.PKCS8, NoEncryption()).decode()),
    )


def _derive_number(seed: str, label: str) -> int:
    return int.from_bytes(hmac.digest(seed.encode(), label.encode(), "sha512"))


def _derive_private_key(seed: str, name: str) -> ec.EllipticCurvePrivateKey:
    curve = ec.SECP256R1()
    return ec.derive_private_key(_derive_number(seed, f"key of {name}") % (curve.group_order - 1) + 1, curve)


def _to_general_name(host: str) -> x509.GeneralName:
    try:
        return x509.IPAddress(ip_address(host))
    except ValueError:
        return x509.DNSName(host)


def _issue_certificate(seed: str, issuer: str, name: str, *extensions: x509.ExtensionType) -> str:
    builder = x509.CertificateBuilder(
        issuer_name=x509.Name([x509.NameAttribute(NameOID.COMMON_NAME, issuer)]),
        subject_name=x509.Name([x509.NameAttribute(NameOID.COMMON_NAME, name)]),
        public_key=_derive_private_key(seed, name).public_key(),
        serial_number=_derive_number(seed, f"serial of {name}") % 2**128 + 1,
    )
    builder = builder.not_valid_before(datetime(2020, 1, 1, tzinfo=UTC))
    builder = builder.not_valid_after(datetime(9999, 12, 31, 23, 59, 59, tzinfo=UTC))
    for each in extensions:
        builder = builder.add_extension(each, critical=isinstance(each, x509.BasicConstraints))
    return (
        builder.sign(_derive_private_key(seed, issuer), hashes.SHA256(), ecdsa_deterministic=True)
        .public_bytes(Encoding.PEM)
        .decode()
    )
