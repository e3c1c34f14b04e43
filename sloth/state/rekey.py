"""Encrypts a record with a new passphrase, under the cluster's lock."""

from __future__ import annotations

from collections.abc import Callable
from contextlib import AbstractContextManager
from pathlib import Path

from sloth.contracts.state_backend_protocols import StoredState
from sloth.errors import UsageError
from sloth.model import hide_secret_env_variables
from sloth.model.saved_cluster_state import Record

NEW_PHRASE_VARIABLE = "SLOTH_NEW_PASSPHRASE"
NEW_PHRASE_FILE_VARIABLE = "SLOTH_NEW_PASSPHRASE_FILE"
_KEY_VARIABLES = ("SLOTH_PASSPHRASE", "SLOTH_PASSPHRASE_FILE", "SLOTH_KEYRING", "SLOTH_SECRETS_PROVIDER")


def reencrypt_record(make: Callable[[], StoredState], cluster: str) -> Record:
    """Save the record with $SLOTH_NEW_PASSPHRASE or the content of $SLOTH_NEW_PASSPHRASE_FILE. Raises SlothError.

    Older revisions keep their passphrase.
    """
    new = use_new_passphrase()
    state = make()
    state.lock("certs")
    try:
        record = state.load()
        if record is None:
            raise UsageError("usage/unknown-cluster", f"no state of {cluster} found", hint="sloth state list")
        with new:
            return make().restore(record)
    finally:
        state.unlock()


def use_new_passphrase() -> AbstractContextManager[None]:
    """Return a context in which the new passphrase is the one in force. Raises UsageError if there is none."""
    return hide_secret_env_variables.override_variables(_KEY_VARIABLES, _read_new_passphrase_variable())


def _read_new_passphrase_variable() -> dict[str, str]:
    given = {
        name: value
        for name, value in hide_secret_env_variables.get_environment_with_secrets().items()
        if name in (NEW_PHRASE_VARIABLE, NEW_PHRASE_FILE_VARIABLE) and value
    }
    if len(given) != 1:
        raise UsageError(
            "usage/no-new-passphrase",
            "the new passphrase is missing" if not given else "the new passphrase is set twice",
            detail=f"set either ${NEW_PHRASE_VARIABLE} or ${NEW_PHRASE_FILE_VARIABLE}; passphrases are never passed as arguments",
            hint=f"export {NEW_PHRASE_FILE_VARIABLE}=/path/to/file",
        )
    if NEW_PHRASE_VARIABLE in given:
        return {"SLOTH_PASSPHRASE": given[NEW_PHRASE_VARIABLE]}
    return {"SLOTH_PASSPHRASE_FILE": str(Path(given[NEW_PHRASE_FILE_VARIABLE]))}
