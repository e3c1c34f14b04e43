"""Decrypts the header of an age file with the backup key, and writes a new header for a key that decrypts only that file.

The header holds the file's own key, encrypted for each recipient. Only the program `age` reads the data behind it.
"""

from __future__ import annotations

import base64
import hmac
import re
from dataclasses import dataclass

from sloth.backup.cms_decryption import DecryptionError, load_private_key
from sloth.model.secret import Secret

MAGIC = b"age-encryption.org/v1\n"
MAX_HEADER = 4096  # bytes
_HEADER = re.compile(b"(" + re.escape(MAGIC) + rb"-> ssh-rsa \S+\n([A-Za-z0-9+/\n]+)---) (\S{43})\n")
_BECH32_DIGITS = "qpzry9x8gf2tvdw0s3jn54khce6mua7l"
_BECH32_GENERATOR = (0x3B6A57B2, 0x26508E6D, 0x1EA119FA, 0x3D4233DD, 0x2A1462B3)


@dataclass(frozen=True)
class OneTimeKey:
    """A key for one file. `identity` decrypts the file if `header` replaces `stored_header`."""

    stored_header: bytes
    header: Secret
    identity: Secret


def make_one_time_key(head: bytes, key: Secret) -> OneTimeKey:
    """Create a key that decrypts only the file that begins with `head`. Raises DecryptionError."""
    from cryptography.hazmat.primitives.asymmetric.x25519 import X25519PrivateKey
    from cryptography.hazmat.primitives.ciphers.aead import ChaCha20Poly1305

    stored_header, file_key = decrypt_header(head, key)
    identity, ephemeral = X25519PrivateKey.generate(), X25519PrivateKey.generate()
    share = ephemeral.public_key().public_bytes_raw()
    salt = share + identity.public_key().public_bytes_raw()
    wrapping_key = _derive_key(ephemeral.exchange(identity.public_key()), salt, b"age-encryption.org/v1/X25519")
    wrapped = ChaCha20Poly1305(wrapping_key).encrypt(bytes(12), file_key, None)
    text = b"%s-> X25519 %s\n%s\n---" % (MAGIC, _encode_base64(share), _encode_base64(wrapped))
    header = b"%s %s\n" % (text, _compute_mac(text, file_key))
    return OneTimeKey(stored_header, Secret(header.decode(), known=False), _encode_identity(identity.private_bytes_raw()))


def make_key_pair() -> tuple[str, Secret]:
    """Create an age key pair, and return the recipient and the identity."""
    from cryptography.hazmat.primitives.asymmetric.x25519 import X25519PrivateKey

    key = X25519PrivateKey.generate()
    return _encode_bech32(b"age", key.public_key().public_bytes_raw()), _encode_identity(key.private_bytes_raw())


def decrypt_header(head: bytes, key: Secret) -> tuple[bytes, bytes]:
    """Return the header with which `head` begins, and the file's key. Raises DecryptionError."""
    from cryptography.hazmat.primitives.asymmetric.padding import MGF1, OAEP
    from cryptography.hazmat.primitives.hashes import SHA256

    found = _HEADER.match(head)
    if not found:
        raise DecryptionError("its header is not in sloth's format")
    private = load_private_key(key.reveal())
    padding = OAEP(mgf=MGF1(SHA256()), algorithm=SHA256(), label=b"age-encryption.org/v1/ssh-rsa")
    try:
        file_key = private.decrypt(base64.b64decode(found[2] + b"=="), padding)
    except ValueError as error:
        raise DecryptionError("its header was changed, or is for another certificate") from error
    if not hmac.compare_digest(_compute_mac(found[1], file_key), found[3]):
        raise DecryptionError("its header was changed after it was encrypted")
    return found[0], file_key


def _derive_key(secret: bytes, salt: bytes, purpose: bytes) -> bytes:
    from cryptography.hazmat.primitives.hashes import SHA256
    from cryptography.hazmat.primitives.kdf.hkdf import HKDF

    return HKDF(SHA256(), 32, salt, purpose).derive(secret)


def _compute_mac(text: bytes, file_key: bytes) -> bytes:
    return _encode_base64(hmac.digest(_derive_key(file_key, b"", b"header"), text, "sha256"))


def _encode_base64(data: bytes) -> bytes:
    return base64.b64encode(data).rstrip(b"=")


def _encode_identity(private: bytes) -> Secret:
    return Secret(_encode_bech32(b"age-secret-key-", private).upper())


def _encode_bech32(prefix: bytes, key: bytes) -> str:
    """Encode a 32-byte key in the Bech32 format that age reads."""
    digits = _split_base32_digits(int.from_bytes(key) << 4, 52)
    checksum = 1
    for digit in (*(byte >> 5 for byte in prefix), 0, *(byte & 31 for byte in prefix), *digits, *bytes(6)):
        overflow, checksum = divmod(checksum << 5 | digit, 1 << 30)
        for bit, term in enumerate(_BECH32_GENERATOR):
            if overflow >> bit & 1:
                checksum ^= term
    text = "".join(_BECH32_DIGITS[digit] for digit in digits + _split_base32_digits(checksum ^ 1, 6))
    return f"{prefix.decode()}1{text}"


def _split_base32_digits(number: int, count: int) -> list[int]:
    return [number >> 5 * position & 31 for position in reversed(range(count))]
