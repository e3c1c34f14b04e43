"""Reads the certificate of a backup key, which lists the older keys that this key has replaced.

The list is thus always stored with the key, so no rollback, import or older sloth can drop the list.
"""

from __future__ import annotations

import base64
import hashlib
import re

REPLACES = "urn:sloth:replaces:"  # and a fingerprint, as an alternative name of the subject
_REPLACED = re.compile(REPLACES.encode() + rb"([0-9a-f]{64})")


def compute_fingerprint(certificate: str) -> str:
    """SHA-256 of a certificate (PEM), in hexadecimal."""
    return hashlib.sha256(_decode_pem(certificate)).hexdigest()


def list_replaced_fingerprints(certificate: str) -> list[str]:
    """List the fingerprints of all backup keys that the state had before this key. A damaged certificate lists none."""
    try:
        return [found.decode() for found in _REPLACED.findall(_decode_pem(certificate))]
    except ValueError:
        return []


def is_successor_of(certificate: str, other: str) -> bool:
    """Return whether a key rotation created `certificate` after `other`."""
    replaced = list_replaced_fingerprints(certificate)
    return bool(replaced) and compute_fingerprint(other) in replaced


def _decode_pem(certificate: str) -> bytes:
    return base64.b64decode("".join(line for line in certificate.splitlines() if "-----" not in line))
