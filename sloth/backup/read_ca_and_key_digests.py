"""Reads digests of the CAs and keys that restoring a backup would make valid, for comparison with the cluster's own."""

from __future__ import annotations

import base64
import hashlib
import re
import tarfile
from collections.abc import Callable, Iterable, Mapping, Sequence
from pathlib import PurePosixPath
from shlex import quote
from typing import IO

import yaml

from sloth.model.secret import Secret

AUTHORITIES = "certificate authorities"
SIGNING_KEY = "signing key of service accounts"
JOIN_TOKENS = "join tokens"
Digests = Mapping[str, set[str]]  # kind -> those of its valid keys; empty or absent if unknown
Unseal = Callable[[str, Sequence[bytes]], bytes]  # the servers' token, values of the bootstrap data -> the signing key's file

# One file stands for each kind, because a rotation replaces all files of a kind.
_FILES = {AUTHORITIES: "pki/ca.crt", SIGNING_KEY: "pki/sa.pub", JOIN_TOKENS: "server-token"}
_CERTIFICATE = re.compile(rb"-----BEGIN CERTIFICATE-----([A-Za-z0-9+/=\s]+)-----END CERTIFICATE-----")
PUBLISHED_AUTHORITIES = b"/registry/configmaps/kube-system/kube-root-ca.crt"
_KEYS = re.escape(PUBLISHED_AUTHORITIES) + rb"|/bootstrap/[0-9a-f]{12}"
_VARINT = rb"[\x80-\xff]{0,9}[\x00-\x7f]"
# etcd's `mvccpb.KeyValue` in Protocol Buffers: key, create_revision, mod_revision, version, and the value's length.
_ENTRY = re.compile(rb"(%b)\x10%b\x18(%b)\x20%b\x2a(%b)" % (_KEYS, _VARINT, _VARINT, _VARINT, _VARINT))
_BLOCK = 2 << 20  # bytes; more than a ConfigMap can have


def find_key_files(backup_paths: Iterable[str]) -> dict[str, str]:
    """Find the key files among the paths that a distribution backs up, and return the files by kind of key."""
    return {kind: path for path in backup_paths for kind, name in _FILES.items() if PurePosixPath(path).match(name)}


def read_archive_key_digests(path: str, files: Mapping[str, str], unseal: Unseal | None = None) -> Digests:
    """Return digests of the keys in a decrypted backup. `unseal` extracts the signing key from the snapshot. Raises TarError."""
    texts: dict[str, bytes] = {}
    values: dict[bytes, bytes] = {}
    with tarfile.open(path, "r|gz") as archive:
        for member in archive:
            stream = archive.extractfile(member)
            if stream and member.name == "files.tar":
                texts.update(_read_key_files(stream, files))
            elif stream and member.name == "etcd.db" and AUTHORITIES not in files:
                values = read_snapshot_key_entries(stream)
                texts[AUTHORITIES] = values.pop(PUBLISHED_AUTHORITIES, b"")
    if unseal and JOIN_TOKENS in texts:
        texts[SIGNING_KEY] = unseal(texts[JOIN_TOKENS].decode(errors="replace"), list(values.values()))
    return {
        kind: _digest_certificates(text) if kind == AUTHORITIES else {_digest_key(text)} for kind, text in texts.items() if text
    }


def read_snapshot_key_entries(snapshot: IO[bytes]) -> dict[bytes, bytes]:
    """Read the CAs that pods trust, and the bootstrap data, from an etcd snapshot. K3s and RKE2 back up no file with them.

    The snapshot also has earlier revisions, in any order.
    """
    revisions = {}
    previous = b""
    while block := snapshot.read(_BLOCK):
        window = previous + block  # an entry that the last window cut off is whole in this one
        for entry in _ENTRY.finditer(window):
            value = window[entry.end() : entry.end() + _read_varint(entry[3])]
            revisions[_read_varint(entry[2]), entry[1]] = value
        previous = block
    return {key: value for (_, key), value in sorted(revisions.items())}


def read_trusted_ca_digests(kubeconfig: Secret | None) -> set[str]:
    """Return digests of the CA certificates that the state's kubeconfig trusts."""
    if kubeconfig is None:
        return set()
    server = yaml.safe_load(kubeconfig.reveal())["clusters"][0]["cluster"]
    return _digest_certificates(base64.b64decode(server.get("certificate-authority-data", "")))


def build_digest_command(path: str) -> str:
    """Return a shell command that hashes a key like `_digest_key`, so that no key leaves its node.

    The command prints nothing if the file is missing.
    """
    return f"test -s {quote(path)} && tr -d '[:space:]' <{quote(path)} | sed 's/.*://' | tr -d '\\n' | sha256sum | cut -d' ' -f1"


def _read_key_files(stream: IO[bytes], files: Mapping[str, str]) -> dict[str, bytes]:
    kinds = {path.lstrip("/"): kind for kind, path in files.items()}
    found = {}
    with tarfile.open(fileobj=stream, mode="r|") as archive:
        for member in archive:
            kind = kinds.get(member.name)
            file = archive.extractfile(member) if member.isfile() else None
            if kind and file:
                found[kind] = file.read()
    return found


def _digest_certificates(text: bytes) -> set[str]:
    return {_digest_key(body) for body in _CERTIFICATE.findall(text)}


def _digest_key(text: bytes) -> str:
    """Hash a key, ignoring whitespace and any prefix.

    Servers that have joined write the same token as `K10HASH::server:TOKEN`.
    """
    return hashlib.sha256(b"".join(text.split()).rpartition(b":")[2]).hexdigest()


def _read_varint(encoded: bytes) -> int:
    return sum((byte & 0x7F) << (7 * position) for position, byte in enumerate(encoded))
