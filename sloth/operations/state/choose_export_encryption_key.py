"""Chooses the key that encrypts an export, and finds the keys that may decrypt an export."""

from __future__ import annotations

import os
from collections.abc import Iterator
from contextlib import suppress
from dataclasses import dataclass
from pathlib import Path

from sloth.errors import CredentialsError
from sloth.model.common_command_options import Options
from sloth.model.secret import Secret
from sloth.runtime.load_spec_and_state import data_root
from sloth.state.aes_gcm_file_format import Keys, Sealed
from sloth.state.passphrase import (
    KEY_PREFIX,
    find_passphrase_variable,
    parse_typed_passphrase,
    read_generated_key,
    read_given_passphrase,
    uses_generated_key,
)
from sloth.state.select_encryption_key import select_state_key

EXPORT_PHRASE_VARIABLE = "SLOTH_EXPORT_PASSPHRASE"
_MIN_PASSPHRASE_LENGTH = 8  # characters of a typed passphrase (NIST SP 800-63B, section 5.1.1.2)
_TRIES = 3


@dataclass(frozen=True)
class ExportKeys:
    """The keys of a new export."""

    keys: Keys
    opens_with: str  # in words
    is_portable: bool  # whether it opens without this machine


def choose_export_keys(options: Options, cluster: str, passphrase_file: Path | None, *, may_ask: bool) -> ExportKeys:
    """Choose the key for an export: the given passphrase, the user's state passphrase, a prompt, or else the state's key.

    Raises CredentialsError.
    """
    root = data_root(options)
    given = read_given_passphrase(EXPORT_PHRASE_VARIABLE, passphrase_file)
    if given is not None and given != read_generated_key(root):
        return ExportKeys(_strip_passphrase(given), "its passphrase", is_portable=True)
    keys = given or select_state_key(root, cluster, shared=False)
    if given is None and isinstance(keys, Secret) and not uses_generated_key(root):
        return ExportKeys(
            keys, f"the passphrase from ${find_passphrase_variable()}, of which you need a copy elsewhere", is_portable=True
        )
    if given is None and may_ask and options.user.can_answer:
        return ExportKeys(_strip_passphrase(_ask_new_passphrase(options)), "its passphrase", is_portable=True)
    if isinstance(keys, Secret):
        return ExportKeys(keys, f"this machine's key file {root / 'key'}", is_portable=False)
    return ExportKeys(keys, f"the key {keys.name}, and this machine's login for it or another", is_portable=True)


def _strip_passphrase(passphrase: Secret) -> Secret:
    """Strip invisible blanks from a passphrase, since nobody will type them. `echo WORDS > FILE` on Windows adds a blank."""
    text = passphrase.reveal().replace("\N{NO-BREAK SPACE}", " ").strip()
    return Secret(text) if text and not text.startswith(KEY_PREFIX) else passphrase


def _list_passphrase_variants(passphrase: Secret) -> list[Secret]:
    """Return the passphrase both stripped and unchanged. An export under the state's passphrase uses the unchanged form."""
    return list(dict.fromkeys([_strip_passphrase(passphrase), passphrase]))


def _ask_new_passphrase(options: Options) -> Secret:
    options.user.notify("Choose a passphrase that you will know without this machine. Nobody can open the export without it.")
    for _ in range(_TRIES):
        text = options.user.ask_secret("Passphrase:")
        if not text:
            break
        if len(text) < _MIN_PASSPHRASE_LENGTH:
            options.user.notify(f"use at least {_MIN_PASSPHRASE_LENGTH} characters")
        elif options.user.ask_secret("Passphrase again:") == text:
            return parse_typed_passphrase(text)
        else:
            options.user.notify("the two differ")
    raise CredentialsError(
        "credentials/passphrase", "no passphrase was chosen: nothing was exported", hint="run the command again"
    )


def find_decryption_keys(options: Options, sealed: Sealed, file: Path, passphrase_file: Path | None) -> Iterator[Keys]:
    """Yield the keys that may decrypt an export, and prompt the user last. Creates no key file. Raises CredentialsError."""
    root = data_root(options)
    given = read_given_passphrase(EXPORT_PHRASE_VARIABLE, passphrase_file)
    if given is not None:
        yield from _list_passphrase_variants(given)
    if sealed.generated and (key := read_generated_key(root)):
        yield key
    if sealed.service and "SLOTH_SECRETS_PROVIDER" in os.environ:
        yield select_state_key(root, str(sealed.header["cluster"]), shared=False)
    if not sealed.service and find_passphrase_variable():
        yield select_state_key(root, str(sealed.header["cluster"]), shared=False)
    may_ask = given is None and options.user.can_answer and not (sealed.generated or sealed.service)
    for attempt in range(_TRIES if may_ask else 0):
        text = options.user.ask_secret("Wrong passphrase. Try again:" if attempt else f"Passphrase of {file}:")
        if not text:
            return
        with suppress(CredentialsError):
            yield from _list_passphrase_variants(parse_typed_passphrase(text))
