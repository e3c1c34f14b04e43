"""Generates ed25519 key pairs, formats fingerprints and known_hosts lines, and parses the user's private keys.

The `cryptography` library does the work.
"""

from __future__ import annotations

import base64
import io
import os
import re
from collections.abc import Callable, Iterable, Iterator
from contextlib import suppress
from functools import lru_cache
from pathlib import Path
from shlex import quote
from typing import TYPE_CHECKING, Any, TypeVar

from sloth.errors import ConnectError
from sloth.model.secret import Secret
from sloth.model.strip_ssh_key_comment import strip_key_comment

if TYPE_CHECKING:
    import paramiko

import hashlib
from dataclasses import dataclass

from sloth.errors import ConfigError


@dataclass(frozen=True, kw_only=True)
class KeyPair:
    """A private key in OpenSSH format, and its public line (`ssh-ed25519 AAAA… comment`)."""

    private: Secret
    public: str


def generate_key_pair(comment: str = "") -> KeyPair:
    from cryptography.hazmat.primitives import serialization
    from cryptography.hazmat.primitives.asymmetric.ed25519 import Ed25519PrivateKey

    key = Ed25519PrivateKey.generate()
    private = key.private_bytes(serialization.Encoding.PEM, serialization.PrivateFormat.OpenSSH, serialization.NoEncryption())
    public = key.public_key().public_bytes(serialization.Encoding.OpenSSH, serialization.PublicFormat.OpenSSH)
    return KeyPair(private=Secret(private.decode()), public=f"{public.decode()} {comment}".strip())


def fingerprint(line: str) -> str:
    """`SHA256:…` as OpenSSH prints it (base64 without padding). A fingerprint is returned unchanged. Raises ConfigError."""
    if line.startswith("SHA256:"):
        return line.strip().rstrip("=")
    try:
        blob = base64.b64decode(line.split()[1], validate=True)
    except (IndexError, ValueError) as cause:
        raise ConfigError(
            "ssh/public-key-malformed",
            f"not a public SSH key: {line[:60]!r}",
            hint="use a line from a .pub file, `ssh-ed25519 AAAA…`, or a fingerprint, `SHA256:…`",
        ) from cause
    return "SHA256:" + base64.b64encode(hashlib.sha256(blob).digest()).decode().rstrip("=")


def host_pattern(address: str, port: int = 22) -> str:
    """Host in known_hosts format: the bare address on port 22, `[address]:port` otherwise (sshd(8))."""
    return address if port == 22 else f"[{address}]:{port}"


def known_hosts(address: str, keys: tuple[str, ...], port: int = 22) -> str:
    """Lines for a known_hosts file, one per key. Fingerprints are omitted, because the format does not support them."""
    host = host_pattern(address, port)
    return "".join(f"{host} {strip_key_comment(key)}\n" for key in keys if not key.startswith("SHA256:"))


_OPENSSH = re.compile(r"-----BEGIN OPENSSH PRIVATE KEY-----(.*?)-----END", re.DOTALL)
_PUTTY_HEADER = "PuTTY-User-Key-File"


_MAGIC = b"openssh-key-v1\0"
_Key = TypeVar("_Key", bound="paramiko.PKey")


class Encrypted(Exception):
    """The key needs a passphrase; an agent may have it."""


class KeyFile:
    """A configured key file: a private key, or the public key of a private key that an SSH agent holds."""

    def __init__(self, path: Path) -> None:
        self.path = path
        self.private: Secret | None = None
        self.public = b""
        """The key as SSH sends it, by which an agent's is known; empty if nothing says it."""
        self.why, self.cure = "is a public key", ""
        self.is_encrypted = False  # known after an attempt to parse it

    def read(self) -> None:
        """Read the file. Like ssh, ignores a key that others can read. Raises OSError."""
        text = self.path.read_text(encoding="utf-8", errors="replace")
        self.public = _extract_public_key(text) or _parse_public_line(self._read_sibling_file(".pub"))
        if _parse_public_line(text):
            return
        found = self.path.stat()
        if found.st_uid == os.getuid() and found.st_mode & 0o077:
            self.why, self.cure = "is readable by other users, so it was not used", f"chmod 600 {quote(str(self.path))}"
            return
        self.private = Secret(text)

    @property
    def certificate(self) -> str:
        """The path at which ssh looks for the key's certificate."""
        return f"{str(self.path).removesuffix('.pub')}-cert.pub"

    def _read_sibling_file(self, ending: str) -> str:
        try:
            return Path(f"{str(self.path).removesuffix('.pub')}{ending}").read_text(encoding="utf-8", errors="replace")
        except OSError:
            return ""


def attach_certificates(key: paramiko.PKey, paths: Iterable[str]) -> Iterator[paramiko.PKey]:
    """Yield a copy of `key` for each certificate in `paths` that belongs to the key."""
    from cryptography.exceptions import UnsupportedAlgorithm
    from cryptography.hazmat.primitives import serialization

    for path in dict.fromkeys(paths):
        with suppress(OSError, ValueError, UnsupportedAlgorithm):  # not found, or no certificate
            text = Path(path).read_text(encoding="utf-8").strip()
            certificate = serialization.load_ssh_public_identity(text.encode())
            if (
                isinstance(certificate, serialization.SSHCertificate)
                and _parse_public_line(format_public_key(certificate.public_key())) == key.asbytes()
            ):
                made = _copy_key(key)
                made.load_certificate(text)
                yield made


def sign_with_agent_certificate(key: paramiko.PKey) -> paramiko.PKey:
    """Make an agent's certificate sign as a certificate. Paramiko would ask for the plain key, which the agent may not hold."""
    import paramiko

    if not isinstance(key, paramiko.AgentKey) or "-cert-" not in key.name:
        return key
    made = _copy_key(key)
    made.inner_key = None  # type: ignore[attr-defined]
    return made


def tolerate_agent_refusal(key: paramiko.PKey, report: Callable[[], None]) -> paramiko.PKey:
    """Treat an agent's refusal to sign as a rejected key, so that the next key is tried.

    Paramiko would otherwise end the connection. Unlike ssh, paramiko requests a signature from each key before knowing whether
    the host accepts the key, even from a security key that is not plugged in.
    """
    import paramiko

    def sign(data: bytes, algorithm: str | None = None) -> Any:
        try:
            return key.sign_ssh_data(data, algorithm)
        except paramiko.SSHException:
            report()
            return b""

    made = _copy_key(key)
    made.sign_ssh_data = sign  # type: ignore[method-assign]
    return made


def format_public_key(key: Any) -> str:
    """A public key of `cryptography` as `type base64`."""
    from cryptography.hazmat.primitives.serialization import Encoding, PublicFormat

    return str(key.public_bytes(Encoding.OpenSSH, PublicFormat.OpenSSH).decode())


def _copy_key(key: _Key) -> _Key:
    """Return a shallow copy of a key. Connections share their keys, and the `copy` module cannot copy an agent's key."""
    made = object.__new__(type(key))
    made.__dict__.update(key.__dict__)
    return made


def _parse_public_line(text: str) -> bytes:
    """Return the key's bytes from a line such as `ssh-ed25519 AAAA… comment`, or empty bytes for any other text."""
    words = text.split(None, 2)
    try:
        blob = base64.b64decode(words[1], validate=True)
    except (IndexError, ValueError):
        return b""
    return blob if blob[4 : 4 + len(words[0])] == words[0].encode() else b""


def _extract_public_key(text: str) -> bytes:
    """Return the public key inside an OpenSSH private key, which is readable without the passphrase (OpenSSH: PROTOCOL.key)."""
    import paramiko

    found = _OPENSSH.search(text)
    try:
        data = base64.b64decode(found[1]) if found else b""
    except ValueError:
        return b""
    if not data.startswith(_MAGIC):
        return b""
    message = paramiko.Message(data[len(_MAGIC) :])
    for _ in ("cipher", "kdf", "its options"):
        message.get_binary()
    message.get_int()
    return message.get_binary()


@lru_cache(maxsize=64)
def parse_private_key(private: Secret, node: str = "", passphrase: Secret | None = None) -> paramiko.PKey:
    """Parse a private key. Raises Encrypted, or ConnectError without a supported key."""
    import paramiko
    from cryptography.exceptions import UnsupportedAlgorithm
    from cryptography.hazmat.primitives import serialization
    from cryptography.hazmat.primitives.asymmetric import ec, ed25519, rsa

    text = private.reveal().encode()
    load = serialization.load_ssh_private_key if b"BEGIN OPENSSH" in text else serialization.load_pem_private_key
    try:
        key = load(text, password=os.fsencode(passphrase.reveal()) if passphrase else None)
        kinds: dict[type, Any] = {
            ed25519.Ed25519PrivateKey: paramiko.Ed25519Key,
            ec.EllipticCurvePrivateKey: paramiko.ECDSAKey,
            rsa.RSAPrivateKey: paramiko.RSAKey,
        }
        kind = next((ours for theirs, ours in kinds.items() if isinstance(key, theirs)), None)
        if kind is None:
            raise ValueError(f"{type(key).__name__} is not supported; use ed25519, ECDSA or RSA")
        one_form = key.private_bytes(
            serialization.Encoding.PEM, serialization.PrivateFormat.OpenSSH, serialization.NoEncryption()
        )
        made: paramiko.PKey = kind.from_private_key(io.StringIO(one_form.decode()))
        return made
    except TypeError as cause:  # what `cryptography` raises where a password is missing
        raise Encrypted from cause
    except (ValueError, UnsupportedAlgorithm, paramiko.SSHException) as cause:
        raise ConnectError(
            "connect/key-unreadable",
            f"{node}: cannot read the private SSH key",
            detail=_explain_invalid_key(private.reveal()) or str(cause),
            where=node,
            hint="convert the key with puttygen, and use the new file"
            if private.reveal().startswith(_PUTTY_HEADER)
            else "use an ed25519, ECDSA or RSA private key (ssh-keygen -t ed25519)",
        ) from cause


def _explain_invalid_key(text: str) -> str:
    """The known reason why a text is not a valid key."""
    if text.startswith(_PUTTY_HEADER):
        return "it is in PuTTY's format: puttygen KEY -O private-openssh -o NEW"
    if _extract_public_key(text)[4:].startswith(b"sk-"):
        return "it is on a security key, which sloth uses only through an agent"
    if "PRIVATE KEY" not in text:
        return "it contains no private key"
    return "its line endings are written as `\\n`: replace them with line breaks" if "\\n" in text else ""
