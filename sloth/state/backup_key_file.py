"""Reads and writes the key file, which holds the backup keys beside the backups, encrypted for SSH keys and passphrases.

Anybody can encrypt for a public SSH key, so a file that opens is not yet genuine. docs/decisions/0153-key-file.md
"""

from __future__ import annotations

import base64
import json
import re
from collections.abc import Collection, Iterable, Iterator, Sequence
from contextlib import suppress
from dataclasses import dataclass, replace

import msgspec

from sloth.backup.authenticate_files_with_hmac import is_sealed, with_seal
from sloth.backup.location import BackupLocation
from sloth.backup.read_key_certificate import compute_fingerprint, list_replaced_fingerprints
from sloth.backup.state_entries import Keys, get_keyring, with_merged_keys
from sloth.files.msgspec_thread_safety import prepare
from sloth.model.saved_cluster_state import Record
from sloth.model.secret import Secret
from sloth.state import aes_gcm_file_format
from sloth.state.encryption import UNREADABLE
from sloth.state.record_json import dump_record, parse_record

_SUFFIX = ".keys"


@dataclass(frozen=True, kw_only=True)
class KeyFile:
    """The stored fields. Public SSH keys have no comment, and encrypted fields are in Base64."""

    team: tuple[str, ...] = ()  # the SSH keys from the spec
    operators: tuple[str, ...] = ()  # the other SSH keys, of the computers that have written the file
    keys: tuple[str, ...] = ()  # the fingerprints of the backup keys
    rotated_at: int = 0  # as in the state, because the state in an older backup knows no later rotation
    for_ssh: str = ""  # an age file
    for_passphrases: tuple[str, ...] = ()  # each is encrypted like the state

    @property
    def readers(self) -> set[str]:
        return {*self.team, *self.operators}


def list_key_files(files: Iterable[str], cluster: str) -> list[str]:
    return [file for file in files if re.fullmatch(rf"{re.escape(cluster)}-[0-9a-f]{{16}}{re.escape(_SUFFIX)}", file)]


def parse_key_file(text: bytes) -> KeyFile:
    """Parse a file without checking its seal. A damaged file has no readers."""
    try:
        return msgspec.json.decode(text, type=prepare(KeyFile))
    except (msgspec.MsgspecError, ValueError):
        return KeyFile()


def read_own_key_file(location: BackupLocation, record: Record) -> KeyFile:
    """Return the file of the current backup key, or an empty file unless that key has sealed it. Raises StateError."""
    ring = get_keyring(record)[:1]
    if not (ring and ring[0].key):
        return KeyFile()
    name = _key_file_name(record.cluster, compute_fingerprint(ring[0].certificate))
    text = location.read(name)
    with suppress(ValueError, AttributeError):
        if is_sealed(json.loads(text), name, ring):
            return parse_key_file(text)
    return KeyFile()


def update_key_file(
    location: BackupLocation,
    record: Record,
    *,
    team: Collection[str],
    own: Collection[str],
    passphrase: Secret | None,
    only_passphrase: bool = False,
) -> KeyFile:
    """Store the keys for the `team`, for this computer, and for the computers that have stored them before. Raises StateError.

    With `only_passphrase`, the passphrases of earlier calls stop opening the file.
    """
    ring, stored = get_keyring(record), read_own_key_file(location, record)
    wanted = replace(
        stored,
        team=_select_age_recipients(team),
        operators=_select_age_recipients({*stored.operators, *own}.difference(team)),
        keys=tuple(compute_fingerprint(keys.certificate) for keys in ring if keys.key),
        rotated_at=max(stored.rotated_at, record.rotated_at),
    )
    others = tuple(each for each in stored.for_passphrases if not (passphrase and _open_with_passphrase(each, passphrase)))
    lacks_passphrase = passphrase is not None and others == stored.for_passphrases
    if only_passphrase:
        others = ()
    elif wanted == stored and not lacks_passphrase:
        return stored
    plain = dump_record(with_merged_keys(Record(cluster=record.cluster), ring))
    added = [base64.b64encode(aes_gcm_file_format.seal(plain, passphrase, {})).decode()] if passphrase else []
    wanted = replace(wanted, for_ssh=_encrypt_for_ssh(plain, wanted.readers), for_passphrases=(*others, *added))
    name = _key_file_name(record.cluster, wanted.keys[0])
    location.write(name, json.dumps(with_seal(msgspec.to_builtins(wanted), name, ring[0])).encode() + b"\n")
    if not stored.keys and (wanted.readers or wanted.for_passphrases):  # otherwise only the old file still opens older backups
        for replaced in list_replaced_fingerprints(ring[0].certificate):
            location.delete(_key_file_name(record.cluster, replaced))
    return wanted


def open_with_passphrase(file: KeyFile, passphrase: Secret) -> Sequence[Keys]:
    """Return the keys, or none if the passphrase does not open the file."""
    return next(filter(None, (_open_with_passphrase(each, passphrase) for each in file.for_passphrases)), ())


def open_with_ssh_key(file: KeyFile, private_key: Secret) -> Sequence[Keys]:
    """Return the keys, or none if this unencrypted OpenSSH key does not open the file."""
    import pyrage

    try:
        identity = pyrage.ssh.Identity.from_buffer(private_key.reveal().encode())
        return get_keyring(parse_record(pyrage.decrypt(base64.b64decode(file.for_ssh), [identity])))
    except (pyrage.IdentityError, pyrage.DecryptError, OSError, *UNREADABLE):
        return ()


def list_proven_fingerprints(ring: Sequence[Keys]) -> Iterator[str]:
    """Yield the fingerprints of the certificates whose private keys are in the ring. A certificate alone is public."""
    from cryptography.hazmat.primitives.serialization import load_pem_private_key
    from cryptography.x509 import load_pem_x509_certificate

    for keys in ring:
        with suppress(*UNREADABLE):
            public = load_pem_x509_certificate(keys.certificate.encode()).public_key()
            if keys.key and load_pem_private_key(keys.key.reveal().encode(), None).public_key() == public:
                yield compute_fingerprint(keys.certificate)


def _key_file_name(cluster: str, key: str) -> str:
    """Return a file name that contains `key`, so that a new cluster of the same name does not overwrite older backups' keys."""
    return f"{cluster}-{key[:16]}{_SUFFIX}"


def _select_age_recipients(keys: Collection[str]) -> tuple[str, ...]:
    """Keep the keys for which age can encrypt, which excludes ECDSA keys and hardware tokens."""
    readers = []
    for key in sorted(keys):
        import pyrage

        with suppress(pyrage.RecipientError):
            pyrage.ssh.Recipient.from_str(key)
            readers.append(key)
    return tuple(readers)


def _encrypt_for_ssh(plain: bytes, readers: Collection[str]) -> str:
    if not readers:
        return ""
    import pyrage

    return base64.b64encode(pyrage.encrypt(plain, [pyrage.ssh.Recipient.from_str(key) for key in readers])).decode()


def _open_with_passphrase(text: str, passphrase: Secret) -> Sequence[Keys]:
    try:
        return get_keyring(
            parse_record(aes_gcm_file_format.unseal(aes_gcm_file_format.parse_sealed(base64.b64decode(text)), passphrase))
        )
    except UNREADABLE:
        return ()
