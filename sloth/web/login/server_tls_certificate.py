"""Provides the TLS certificate for team mode: the operator's certificate, or a self-signed certificate that is reused."""

from __future__ import annotations

import ssl
from collections.abc import Sequence
from datetime import UTC, datetime, timedelta
from pathlib import Path

from cryptography import x509
from cryptography.hazmat.primitives import hashes

from sloth.certificates.self_signed import create_self_signed, to_general_name
from sloth.errors import UsageError
from sloth.files.atomic_write import explain_write_errors, replace_file
from sloth.files.directory_helpers import private

_RENEWAL = timedelta(days=30)


def ensure_self_signed(folder: Path, names: Sequence[str]) -> tuple[Path, Path]:
    """Return the self-signed certificate and key files.

    Both are recreated near expiry, or if the certificate lacks the first of `names`.

    Not for the other names: addresses come and go, and each new certificate is a new warning in every browser.
    """
    certificate, key = folder / "tls.crt", folder / "tls.key"
    if not _is_usable(certificate, key, names[0]):
        signed, private_key = create_self_signed("sloth ui", names)
        with explain_write_errors(folder):
            private(folder)
            replace_file(key, private_key)
            replace_file(certificate, signed)
    return certificate, key


def read_certificate(certificate: Path, key: Path) -> x509.Certificate:
    """Return the first certificate in the file, if the certificate and key are usable for TLS. Raises UsageError."""
    try:
        # With a password, so that OpenSSL does not ask for one.
        ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER).load_cert_chain(certificate, key, password="")
        return x509.load_pem_x509_certificate(certificate.read_bytes())
    except (OSError, ValueError) as error:
        problem = "they must be PEM, belong together, and have no password"
        detail = error.strerror if isinstance(error, OSError) and not isinstance(error, ssl.SSLError) else problem
        summary, hint = f"cannot use the certificate {certificate} with the key {key}", f"openssl x509 -noout -in {certificate}"
        raise UsageError("web/certificate", summary, detail=detail or problem, hint=hint) from None


def list_dns_names(certificate: x509.Certificate) -> list[str]:
    """List the certificate's host names, without wildcards."""
    found = [each.value for each in certificate.extensions if isinstance(each.value, x509.SubjectAlternativeName)]
    return [name.lower() for each in found for name in each.get_values_for_type(x509.DNSName) if "*" not in name]


def format_fingerprint(certificate: x509.Certificate) -> str:
    return certificate.fingerprint(hashes.SHA256()).hex(":").upper()


def _is_usable(certificate: Path, key: Path, name: str) -> bool:
    try:
        found = read_certificate(certificate, key)
        names = found.extensions.get_extension_for_class(x509.SubjectAlternativeName).value
    except (UsageError, x509.ExtensionNotFound):
        return False
    return to_general_name(name) in names and found.not_valid_after_utc > datetime.now(UTC) + _RENEWAL
