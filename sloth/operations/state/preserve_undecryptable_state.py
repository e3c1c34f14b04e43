"""Keeps a copy of an undecryptable state before a rollback or an import replaces that state.

The backup keys in such a state cannot be read.
"""

from __future__ import annotations

import hashlib
from shlex import quote

from sloth.contracts.state_backend_protocols import StoredState
from sloth.errors import StateError
from sloth.files.atomic_write import explain_write_errors, replace_file
from sloth.files.directory_helpers import private
from sloth.model.common_command_options import Options
from sloth.runtime.load_spec_and_state import data_root


def keep_undecryptable_record(options: Options, state: StoredState, cluster: str) -> None:
    """Copy the current state to a file if the state is encrypted with another passphrase.

    If kept only as a revision, the state would be deleted after ten saves. Raises StateError.
    """
    if not _has_other_passphrase(state):
        return
    sealed = state.sealed()
    file = data_root(options) / "replaced" / f"{cluster}-{hashlib.sha256(sealed).hexdigest()[:12]}.sloth"
    with explain_write_errors(file.parent):
        private(file.parent)
        replace_file(file, sealed)
    options.user.warn(
        "the replaced state has another passphrase, and may have a newer backup key. "
        f"To get it back with that passphrase: sloth state import --backup-keys {quote(str(file))}\n"
        "If the SSH key was replaced too, import that file whole before `sloth up`: only its key opens the machines."
    )


def _has_other_passphrase(state: StoredState) -> bool:
    try:
        state.load()
    except StateError as error:
        return error.code == "state/wrong-passphrase"
    return False
