"""Decrypts the output of `openssl cms -encrypt -aes-256-gcm` (CMS AuthEnvelopedData) as a stream.

Python's cryptography supports AES-GCM and RSA-OAEP but not this format; openssl does, but reads everything into memory first.
Sources: RFC 5652 sections 6.1 and 6.2.1 (RecipientInfos, KeyTransRecipientInfo), RFC 5083 section 2.1 (AuthEnvelopedData), RFC
5084 section 3.2 (GCMParameters), RFC 4055 section 4.1 (RSAES-OAEP), X.690 section 8 (BER: openssl streams with indefinite
lengths). Only the format of the node's program is supported; everything else is refused.
"""

from __future__ import annotations

from collections.abc import Iterator
from dataclasses import dataclass
from functools import lru_cache
from typing import TYPE_CHECKING, BinaryIO

from sloth.model.secret import Secret

if TYPE_CHECKING:
    from cryptography.hazmat.primitives.asymmetric.rsa import RSAPrivateKey

_AUTH_ENVELOPED = bytes.fromhex("060b2a864886f70d0109100117")
_AES_256_GCM = bytes.fromhex("060960864801650304012e")
_OAEP = bytes.fromhex("06092a864886f70d010107")
_SHA256 = bytes.fromhex("0609608648016503040201")
_MGF1 = bytes.fromhex("06092a864886f70d010108")
_SEQUENCE, _SET, _OCTETS, _INTEGER, _END = 0x30, 0x31, 0x04, 0x02, 0x00
_CONTENT = (0xA0, 0x80)  # [0] of several parts, [0] in one
_MAX_ELEMENT_BYTES = 1 << 20  # bytes of a part; openssl writes 4 KiB, or everything in one when it did not stream
_CHUNK_BYTES = 1 << 18
MAX_START_OFFSET = 1 << 16  # bytes at the start of a file in which the archive must begin


class DecryptionError(Exception):
    """The data has the wrong format, was changed, or is encrypted for another certificate."""


@dataclass
class _BerReader:
    """Reads BER elements from a stream without keeping them."""

    source: BinaryIO
    ahead: bytes = b""  # already read from the source

    def take(self, count: int) -> bytes:
        data, self.ahead = self.ahead[:count], self.ahead[count:]
        data += self.source.read(count - len(data))
        if len(data) != count:
            raise DecryptionError("the data is truncated")
        return data

    def head(self) -> tuple[int, int]:
        """Read an element's tag and its length in bytes. A length of -1 means indefinite."""
        tag, first = self.take(2)
        if first < 0x80:
            return tag, first
        if first == 0x80:
            return tag, -1
        if first & 0x7F > 8:
            raise DecryptionError("a length has too many digits")
        return tag, int.from_bytes(self.take(first & 0x7F))

    def enter(self, *tags: int) -> int:
        """Enter an element with one of these tags and return its length."""
        tag, length = self.head()
        if tag not in tags:
            raise DecryptionError(f"found element {tag:#x} instead of {tags[0]:#x}")
        return length

    def whole(self, tag: int) -> bytes:
        length = self.enter(tag)
        if not 0 <= length <= _MAX_ELEMENT_BYTES:
            raise DecryptionError("a part is too long")
        return self.take(length)

    def expect(self, text: bytes) -> None:
        """Read exactly these bytes."""
        if self.take(len(text)) != text:
            raise DecryptionError("it was not encrypted by sloth")


def find_archive_start(head: bytes) -> int | None:
    """Return the offset at which a streamed archive begins, after any output of a login shell, or None if it is not found."""
    start = head.find(bytes([_SEQUENCE, 0x80]) + _AUTH_ENVELOPED)
    return start if start >= 0 else None


def decrypt(source: BinaryIO, key: Secret) -> Iterator[bytes]:
    """Yield the decrypted data. The last chunk comes only if the authentication tag is valid. Raises DecryptionError.

    Use nothing before the iteration has ended: the tag at the end authenticates everything.
    """
    from cryptography.exceptions import InvalidTag
    from cryptography.hazmat.primitives.ciphers import Cipher
    from cryptography.hazmat.primitives.ciphers.algorithms import AES
    from cryptography.hazmat.primitives.ciphers.modes import GCM

    head = source.read(MAX_START_OFFSET)
    reader = _BerReader(source, head[find_archive_start(head) :])
    reader.enter(_SEQUENCE)
    reader.expect(_AUTH_ENVELOPED)
    reader.enter(0xA0)
    reader.enter(_SEQUENCE)
    reader.expect(b"\x02\x01\x00")
    content_key = _decrypt_content_key(reader, key)
    reader.enter(_SEQUENCE)
    reader.whole(0x06)
    reader.enter(_SEQUENCE)
    reader.expect(_AES_256_GCM)
    reader.enter(_SEQUENCE)
    nonce = reader.whole(_OCTETS)
    reader.expect(b"\x02\x01\x10")  # a tag of 16 bytes
    decryptor = Cipher(AES(content_key), GCM(nonce)).decryptor()
    for piece in _read_ciphertext(reader):
        yield decryptor.update(piece)
    tag = _read_auth_tag(reader)
    try:
        yield decryptor.finalize_with_tag(tag)
    except InvalidTag as error:
        raise DecryptionError("it was changed after it was encrypted") from error


@lru_cache(maxsize=4)  # OpenSSL tests the primes at each load, and a restore opens a file for each volume
def load_private_key(pem: str) -> RSAPrivateKey:
    """Parse and check the backups' private key."""
    from cryptography.hazmat.primitives.asymmetric.rsa import RSAPrivateKey
    from cryptography.hazmat.primitives.serialization import load_pem_private_key

    private = load_pem_private_key(pem.encode(), None)
    assert isinstance(private, RSAPrivateKey)  # noqa: S101  sloth made it
    return private


def _decrypt_content_key(reader: _BerReader, key: Secret) -> bytes:
    from cryptography.hazmat.primitives.asymmetric.padding import MGF1, OAEP
    from cryptography.hazmat.primitives.hashes import SHA256

    reader.enter(_SET)
    reader.enter(_SEQUENCE)
    reader.expect(b"\x02\x01\x00")
    reader.whole(_SEQUENCE)  # issuer and serial number: the manifest says for which certificate it is
    how = reader.whole(_SEQUENCE)
    if not how.startswith(_OAEP) or how.count(_SHA256) != 2 or _MGF1 not in how:
        raise DecryptionError("its key is not encrypted in sloth's format")
    wrapped = reader.whole(_OCTETS)
    private = load_private_key(key.reveal())
    try:
        found = private.decrypt(wrapped, OAEP(mgf=MGF1(SHA256()), algorithm=SHA256(), label=None))
    except ValueError as error:
        raise DecryptionError("it was encrypted for another certificate") from error
    if len(found) != 32:
        raise DecryptionError("its key is not 256 bits long")
    return found


def _read_ciphertext(reader: _BerReader) -> Iterator[bytes]:
    length = reader.enter(*_CONTENT)
    if length >= 0:
        while length:
            piece = reader.take(min(length, _CHUNK_BYTES))
            length -= len(piece)
            yield piece
        return
    while True:
        tag, size = reader.head()
        if (tag, size) == (_END, 0):
            break
        if tag != _OCTETS or not 0 <= size <= _MAX_ELEMENT_BYTES:
            raise DecryptionError(f"unexpected element {tag:#x} in the content")
        yield reader.take(size)
    reader.expect(b"\x00\x00")  # the end of EncryptedContentInfo


def _read_auth_tag(reader: _BerReader) -> bytes:
    return reader.whole(_OCTETS)
