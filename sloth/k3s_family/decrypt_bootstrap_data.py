"""Opens the bootstrap data in a snapshot, where K3s and RKE2 keep the keys of Secrets at rest and of service accounts.

A value is `SALT:BASE64(NONCE CIPHERTEXT)`: AES-256-GCM, under a key that PBKDF2 derives from the server token's password
(k3s-io/k3s: pkg/cluster/encrypt.go). It maps names of files to their time and content (pkg/bootstrap/bootstrap.go).
"""

from __future__ import annotations

import hashlib
import json
from base64 import b64decode
from collections.abc import Iterable

from sloth.k3s_family.format_join_token import SERVER_TOKEN

PREFIX = "/bootstrap/"
_ROUNDS = 4096
_NONCE = 12  # bytes


def decrypt_bootstrap_file(name: str, token: str, values: Iterable[bytes]) -> bytes:
    """Decrypt the file `name` from the bootstrap data; b"" if the file is missing, or the token decrypts no value."""
    from cryptography.exceptions import InvalidTag
    from cryptography.hazmat.primitives.ciphers.aead import AESGCM

    secure = SERVER_TOKEN.search(token)
    password = secure["password"] if secure else token.strip()
    for value in values:
        salt, _, text = value.partition(b":")
        key = hashlib.pbkdf2_hmac("sha1", password.encode(), salt, _ROUNDS, 32)
        try:
            sealed = b64decode(text)
            files = json.loads(AESGCM(key).decrypt(sealed[:_NONCE], sealed[_NONCE:], None))
        except (InvalidTag, ValueError):  # sealed with an earlier token
            continue
        return b64decode(files.get(name, {}).get("Content") or "")
    return b""
