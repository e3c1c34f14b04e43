"""Reads the secret that encrypts the state: the user's passphrase, or by default a random key in a private file."""

from __future__ import annotations

import codecs
import os
import re
import secrets
import stat
import unicodedata
from contextlib import suppress
from pathlib import Path

from sloth.errors import CredentialsError
from sloth.files.atomic_write import create_file, explain_write_errors
from sloth.files.directory_helpers import private
from sloth.install_hints import suggest_extra_install
from sloth.model import hide_secret_env_variables
from sloth.model.secret import Secret

SOURCES = ("SLOTH_PASSPHRASE", "SLOTH_PASSPHRASE_FILE", "SLOTH_KEYRING")
KEY_PREFIX = "sloth-key-"  # marks a generated key: random already, so it needs no stretching
_KEY = re.compile(re.escape(KEY_PREFIX) + r"[A-Za-z0-9_-]{43}")  # 32 random bytes


def passphrase(root: Path) -> Secret:
    """Read the passphrase from $SLOTH_PASSPHRASE, $SLOTH_PASSPHRASE_FILE, the keyring entry $SLOTH_KEYRING, or the key file.

    Raises CredentialsError; StateError if the key file cannot be created.
    """
    given = hide_secret_env_variables.get_environment_with_secrets()
    name = next((name for name in SOURCES if name in given), "")
    if name and not given[name]:  # a secret that a CI job has not: with a key made up instead, the record would be lost
        raise CredentialsError("credentials/passphrase", f"${name} is set but empty", where=f"${name}", hint=f"unset {name}")
    if name == "SLOTH_PASSPHRASE":
        return _validate_passphrase(normalize_passphrase(os.fsencode(given[name])), f"${name}")
    if name == "SLOTH_PASSPHRASE_FILE":
        return _read_passphrase_file(Path(given[name]))
    if name == "SLOTH_KEYRING":
        return _read_keyring_passphrase(given[name])
    return _read_or_create_key_file(root / "key")


def normalize_passphrase(raw: bytes) -> str:
    """Decode and normalize a passphrase, which may come from any locale, Notepad, PowerShell or a Mac's keyboard."""
    encoding = "utf-16" if raw.startswith((codecs.BOM_UTF16_LE, codecs.BOM_UTF16_BE)) else "utf-8-sig"
    try:
        text = raw.decode(encoding)
    except UnicodeDecodeError:
        text = raw.decode("latin-1")
    return unicodedata.normalize("NFC", text.rstrip("\r\n"))


def list_passphrase_encodings(text: str) -> list[bytes]:
    """Return the passphrase's encodings from which to derive keys: the current encoding, then the older encodings.

    States from before passphrase normalization may use an older encoding: a variable kept its line ending, a file kept its
    byte-order mark, letters stayed decomposed, and the locale decoded the bytes.
    """
    now = text.encode()
    before = [now + b"\n", now + b"\r\n", codecs.BOM_UTF8 + now, unicodedata.normalize("NFD", text).encode()]
    before += [now.decode(locale).encode() for locale in ("latin-1", "iso8859-15")]
    with suppress(UnicodeEncodeError):
        before.append(text.encode("latin-1"))
    return list(dict.fromkeys([now, *before]))


def _validate_passphrase(text: str, whence: str) -> Secret:
    """Refuse an empty passphrase, and a passphrase that imitates a generated key, because generated keys are not stretched."""
    if not text or (text.startswith(KEY_PREFIX) and not _KEY.fullmatch(text)):
        why = f"starts with {KEY_PREFIX} but is not a generated key" if text else "is empty"
        raise CredentialsError(
            "credentials/passphrase",
            f"the passphrase from {whence} {why}",
            where=whence,
            hint="read -rs SLOTH_PASSPHRASE && export SLOTH_PASSPHRASE",
        )
    return Secret(text, quotable=False)


def _read_passphrase_file(path: Path) -> Secret:
    try:
        text = normalize_passphrase(path.read_bytes())
    except OSError as error:
        raise CredentialsError(
            "credentials/passphrase-file",
            f"cannot read the passphrase file {path}",
            detail=str(error),
            where=str(path),
            hint=f"ls -l {path}",
        ) from error
    return _validate_passphrase(text, str(path))


def _read_keyring_passphrase(entry: str) -> Secret:
    """Read the entry $SLOTH_KEYRING of service `sloth` from the user's keyring (extra `keyring`).

    It must be configured, because searching all keyrings takes longer than a run without changes.
    """
    try:
        import keyring
        from keyring.errors import KeyringError
    except ImportError as error:
        raise CredentialsError(
            "credentials/no-keyring", "the keyring library is not installed", hint=suggest_extra_install("keyring")
        ) from error
    try:
        found = keyring.get_password("sloth", entry)
    except KeyringError as error:
        raise CredentialsError(
            "credentials/keyring", f"the keyring refused access to entry {entry}", detail=str(error), hint="unlock the keyring"
        ) from error
    if not found:
        raise CredentialsError("credentials/keyring", f"the keyring has no entry {entry}", hint=f"keyring set sloth {entry}")
    return _validate_passphrase(normalize_passphrase(found.encode(errors="surrogateescape")), f"keyring entry {entry}")


def _read_or_create_key_file(path: Path) -> Secret:
    if not path.exists():
        with explain_write_errors(path.parent):
            private(path.parent)
            with suppress(FileExistsError):  # another process was quicker; its key is ours too
                create_file(path, f"{KEY_PREFIX}{secrets.token_urlsafe(32)}\n".encode())
    return _read_key(path)


def _read_key(path: Path) -> Secret:
    try:
        mode = stat.S_IMODE(path.stat().st_mode)
        text = normalize_passphrase(path.read_bytes()).strip()
    except OSError as error:
        raise CredentialsError(
            "credentials/key-damaged",
            f"cannot read the key file {path}",
            detail=str(error),
            where=str(path),
            hint=f"ls -l {path}",
        ) from error
    if mode & 0o077:
        raise CredentialsError(
            "credentials/key-readable",
            f"other users can read the key file {path} (mode {mode:04o})",
            where=str(path),
            hint=f"chmod 600 {path}",
        )
    if not _KEY.fullmatch(text):
        raise CredentialsError(
            "credentials/key-damaged",
            f"{path} is not a key file of sloth",
            where=str(path),
            hint=f"restore {path} from a backup; without it the state files cannot be decrypted",
        )
    return Secret(text)


def find_passphrase_variable() -> str:
    """Return the variable with which the user has chosen the passphrase of records; "" if there is none."""
    return next((name for name in SOURCES if name in hide_secret_env_variables.get_environment_with_secrets()), "")


def read_generated_key(root: Path) -> Secret | None:
    """Return the key that sloth has generated in this data directory; None if there is no usable one."""
    try:
        return _read_key(root / "key")
    except CredentialsError:
        return None


def uses_generated_key(root: Path) -> bool:
    """Whether the passphrase in force is the key that sloth has generated in this data directory. Creates no key."""
    try:
        return not find_passphrase_variable() or passphrase(root) == read_generated_key(root)
    except CredentialsError:
        return False


def read_given_passphrase(variable: str, file: Path | None) -> Secret | None:
    """Read a passphrase from `file`, else from the variable, else from the file in VARIABLE_FILE. Raises CredentialsError."""
    if file is not None:
        return _read_passphrase_file(file)
    variables = hide_secret_env_variables.get_environment_with_secrets()
    name = next((name for name in (variable, f"{variable}_FILE") if name in variables), "")
    if not name:
        return None
    if not variables[name]:
        raise CredentialsError("credentials/passphrase", f"${name} is set but empty", where=f"${name}", hint=f"unset {name}")
    if name == variable:
        return _validate_passphrase(normalize_passphrase(os.fsencode(variables[name])), f"${name}")
    return _read_passphrase_file(Path(variables[name]))


def parse_typed_passphrase(text: str) -> Secret:
    """Normalise a passphrase from the terminal. Raises CredentialsError."""
    return _validate_passphrase(normalize_passphrase(os.fsencode(text)), "the terminal")
