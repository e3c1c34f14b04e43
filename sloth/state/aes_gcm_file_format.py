"""Encrypts and decrypts records with AES-256-GCM, and authenticates the header that identifies each record.

File: one JSON line (the header: schema, cluster, revision, key derivation, salt, nonce), then the ciphertext. The header is
the associated data, so a record cannot pass for another cluster's or another revision. Two further fields of the header only
tell failures apart: `digest` (SHA-256 of all the rest, so that a damaged file is never taken for a wrong passphrase or a
newer schema) and `check` (derived from the passphrase beside the key).

Where the key comes from, field `kdf`: `scrypt` (a passphrase), `hkdf` (a generated key), `kms` (envelope encryption: a random
data key, which lies in the header as a key management service wrapped it; only that service can unwrap it).
"""

from __future__ import annotations

import base64
import hashlib
import hmac
import json
import os
from collections.abc import Iterator
from dataclasses import dataclass
from functools import lru_cache
from typing import Any, Protocol

from sloth.model.secret import Secret
from sloth.state.passphrase import KEY_PREFIX, list_passphrase_encodings

MAGIC = "sloth-record"
_SCRYPT_COST = 1 << 16  # scrypt's N: 64 MiB, about 0.2 s; derived once per run (RFC 7914; OWASP's password storage guidance)
_OLD_SCRYPT_COST = 1 << 15  # where the header does not say
_MAX_SCRYPT_COST = 1 << 20  # 1 GiB; a header that asks for more is not followed


class Unsealable(Exception):
    """The text is not a record, or it is damaged."""


class WrongPassphrase(Unsealable):
    """The record was encrypted with another passphrase."""


class Envelope(Protocol):
    """A key management service that wraps data keys, bound to one cluster."""

    name: str  # the address of the key, as users give it

    def fresh(self) -> tuple[bytes, bytes]:
        """Return a new 32-byte data key, plain and wrapped. Raises CredentialsError."""

    def unwrapped(self, wrapped: bytes) -> bytes:
        """Unwrap a data key. Raises WrongPassphrase if the data key was wrapped by another key or for another cluster."""

    def before(self) -> Secret:
        """The passphrase for records from before this service was used. Raises CredentialsError."""


Keys = Secret | Envelope


@dataclass(frozen=True)
class Sealed:
    """An encrypted record, parsed but not decrypted."""

    header: dict[str, Any]
    line: bytes
    body: bytes

    @property
    def generated(self) -> bool:
        """Whether it was encrypted with a generated key instead of a passphrase."""
        return self.header.get("kdf") == "hkdf"

    @property
    def service(self) -> str:
        """Address of the key management service's key; empty with a passphrase."""
        return str(self.header.get("kms", "")) if self.header.get("kdf") == "kms" else ""


def seal(plain: bytes, keys: Keys, about: dict[str, Any], *, like: Sealed | None = None) -> bytes:
    """Encrypt `plain`. `about` stays readable but is authenticated. Passing `like` reuses its salt, and so its derived key."""
    from cryptography.hazmat.primitives.ciphers.aead import AESGCM

    how = _reuse_key_settings(keys, like) or _new_key_settings(keys)
    key, check = next(_derive_candidate_keys(keys, how))
    nonce = os.urandom(12)  # random: fewer than 2^32 records under one key (NIST SP 800-38D)
    header = {"magic": MAGIC, **about, **how, "nonce": _to_base64(nonce), "check": _to_base64(check)}
    body = AESGCM(key).encrypt(nonce, plain, _encode_header(header))
    return _encode_header({**header, "digest": _digest(header, body)}) + body


def _get_kdf_settings(keys: Keys) -> dict[str, Any]:
    if not isinstance(keys, Secret):
        return {"kdf": "kms", "kms": keys.name}
    return {"kdf": "hkdf"} if keys.reveal().startswith(KEY_PREFIX) else {"kdf": "scrypt", "cost": _SCRYPT_COST}


def _new_key_settings(keys: Keys) -> dict[str, Any]:
    how = {**_get_kdf_settings(keys), "salt": _to_base64(os.urandom(16))}
    if not isinstance(keys, Secret):
        how["wrapped"] = _to_base64(keys.fresh()[1])
    return how


def _reuse_key_settings(keys: Keys, like: Sealed | None) -> dict[str, Any] | None:
    kind = _get_kdf_settings(keys)
    if like is None or any(like.header.get(name) != value for name, value in kind.items()):
        return None
    return {**kind, **{name: like.header[name] for name in ("salt", "wrapped") if name in like.header}}


def parse_sealed(blob: bytes) -> Sealed:
    """Split an encrypted file into its header and body. Raises Unsealable if it is malformed or its digest shows a change."""
    line, newline, body = blob.partition(b"\n")
    try:
        header = json.loads(line)
    except (ValueError, RecursionError) as error:
        raise Unsealable("the header is not readable") from error
    if not newline or not isinstance(header, dict) or header.get("magic") != MAGIC:
        raise Unsealable("the header is not that of a state file")
    line += newline
    if "digest" in header:
        digest = header.pop("digest")
        if digest != _digest(header, body) or line != _encode_header({**header, "digest": digest}):
            raise Unsealable("it is truncated or was changed")
        line = _encode_header(header)
    return Sealed(header=header, line=line, body=body)


def unseal(sealed: Sealed, keys: Keys) -> bytes:
    """Decrypt. Raises WrongPassphrase, Unsealable if anything was changed, CredentialsError if the service refuses."""
    from cryptography.exceptions import InvalidTag
    from cryptography.hazmat.primitives.ciphers.aead import AESGCM

    try:
        nonce, check = (base64.b64decode(sealed.header[name], validate=True) for name in ("nonce", "check"))
        for key, ours in _derive_candidate_keys(keys, sealed.header):
            if hmac.compare_digest(check, ours):
                return AESGCM(key).decrypt(nonce, sealed.body, sealed.line)
        raise WrongPassphrase("it was encrypted with another passphrase")
    except (KeyError, ValueError, TypeError, InvalidTag) as error:
        raise Unsealable("its authentication tag is wrong") from error


def _derive_candidate_keys(keys: Keys, header: dict[str, Any]) -> Iterator[tuple[bytes, bytes]]:
    """Yield the key, with a check value that detects a wrong passphrase without revealing the key.

    Then yield the keys and check values for older encodings of the same passphrase.
    """
    kdf, salt = header["kdf"], base64.b64decode(header["salt"], validate=True)
    if kdf == "kms":
        # The header is not trusted before it is opened: only the service that the user named is asked, never the one named there.
        if isinstance(keys, Secret):
            raise WrongPassphrase("it was encrypted with a key management service")
        yield _expand_key_and_check(keys.unwrapped(base64.b64decode(header["wrapped"], validate=True)), salt)
        return
    passphrase = keys if isinstance(keys, Secret) else keys.before()
    for secret in list_passphrase_encodings(passphrase.reveal()):
        yield _derive_key(secret, kdf, salt, header.get("cost", _OLD_SCRYPT_COST))


@lru_cache(maxsize=16)
def _derive_key(secret: bytes, kdf: str, salt: bytes, cost: int) -> tuple[bytes, bytes]:
    from cryptography.hazmat.primitives.kdf.scrypt import Scrypt

    if kdf == "scrypt":
        if not 2 <= cost <= _MAX_SCRYPT_COST:
            raise ValueError(cost)
        secret = Scrypt(salt=salt, length=32, n=cost, r=8, p=1).derive(secret)
    elif kdf != "hkdf":
        raise ValueError(kdf)
    return _expand_key_and_check(secret, salt)


def _expand_key_and_check(secret: bytes, salt: bytes) -> tuple[bytes, bytes]:
    from cryptography.hazmat.primitives.hashes import SHA256
    from cryptography.hazmat.primitives.kdf.hkdf import HKDF

    both = HKDF(algorithm=SHA256(), length=40, salt=salt, info=MAGIC.encode()).derive(secret)
    return both[:32], both[32:]


def _encode_header(header: dict[str, Any]) -> bytes:
    return json.dumps(header, sort_keys=True).encode() + b"\n"


def _digest(header: dict[str, Any], body: bytes) -> str:
    return hashlib.sha256(_encode_header(header) + body).hexdigest()


def _to_base64(data: bytes) -> str:
    return base64.b64encode(data).decode()
