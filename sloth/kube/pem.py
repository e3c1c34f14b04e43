"""Reads PEM certificates and keys as Go does: text around the blocks is ignored, and one file may hold both."""

from __future__ import annotations

import re
import time
from datetime import UTC, datetime

_BLOCK = re.compile(rb"-----BEGIN ([A-Z0-9 ]+)-----.*?-----END \1-----", re.DOTALL)
_TIME_FORMAT = "%Y-%m-%d %H:%M UTC"


def split_certificates(text: bytes) -> list[bytes]:
    """The certificates in a text, in order."""
    return [found[0] + b"\n" for found in _BLOCK.finditer(text) if found[1] == b"CERTIFICATE"]


def extract_certificates(text: bytes) -> bytes:
    """Return all certificates in `text` as one PEM text, which is empty if there are none."""
    return b"".join(split_certificates(text))


def extract_private_key(text: bytes) -> bytes:
    """The first private key in a text; empty if there is none."""
    return next((found[0] + b"\n" for found in _BLOCK.finditer(text) if found[1].endswith(b"PRIVATE KEY")), b"")


def is_key_encrypted(key: str) -> bool:
    """Whether a private key needs a passphrase (PKCS#8; RFC 1421, 4.6.1.1)."""
    return "BEGIN ENCRYPTED PRIVATE KEY" in key or "Proc-Type: 4,ENCRYPTED" in key


def describe_validity_problem(chain: bytes, now: float | None = None) -> str:
    """Describe why the chain's first certificate is invalid now (expired or not yet valid). Otherwise return ""."""
    from cryptography import x509  # slow to import

    at = datetime.fromtimestamp(time.time() if now is None else now, UTC)
    try:
        found = x509.load_pem_x509_certificate(extract_certificates(chain))
    except ValueError:
        return ""
    if at > found.not_valid_after_utc:
        return f"ran out on {found.not_valid_after_utc:{_TIME_FORMAT}}"
    if at < found.not_valid_before_utc:
        return (
            f"is not valid before {found.not_valid_before_utc:{_TIME_FORMAT}}, and this machine's clock says {at:{_TIME_FORMAT}}"
        )
    return ""
