"""Creates the backup key at a cluster's first state export, so that the export can decrypt all later backups."""

from __future__ import annotations

from contextlib import suppress

from sloth.backup.generate_keys_and_sign import generate_backup_keys
from sloth.backup.state_entries import get_keyring, with_keys
from sloth.contracts.state_backend_protocols import State, hold_lock
from sloth.errors import Interrupted, ManyErrors, SlothError, StateError, flat
from sloth.model.command_preconditions import Command, Gate, UnfinishedWork
from sloth.model.common_command_options import Options
from sloth.runtime.load_spec_and_state import load_selected_spec
from sloth.runtime.rerun_after_state_update import restart_after_catch_up


def ensure_backup_key(options: Options, state: State) -> list[str]:
    """Create the key if there is none, and return warnings."""
    warnings: list[str] = []
    with suppress(StateError):  # another run is at work, or the record is unreadable: what there is can still be exported
        record = state.load()
        if record is None or get_keyring(record):
            return []
        if record.history and not record.managed:
            warnings = _create_key_in_cluster(options)
        with hold_lock(state, "state export"):
            _save_key(state)
    return warnings


def _create_key_in_cluster(options: Options) -> list[str]:
    """Save the backup key in a run, which gives the public key to the nodes.

    Otherwise a colleague's first backup would create another key.
    """
    from sloth.runtime.run_context import run_context  # loads the SSH library

    def create() -> None:
        with run_context(
            options, load_selected_spec(options), Command("state-export", Gate(UnfinishedWork.NOTHING)), quiet=True
        ) as context:
            context.guard.before_change()
            _save_key(context.adapters.state)

    try:
        restart_after_catch_up(create)
    except Interrupted:
        raise
    except (SlothError, ManyErrors) as failure:
        reason = flat([failure])[0].summary
        return [f"the nodes do not know this export's backup key ({reason}). Before another computer makes a backup: sloth up"]
    return []


def _save_key(state: State) -> None:
    record = state.load()
    if record and not get_keyring(record):
        state.save(with_keys(record, generate_backup_keys(record.cluster)))
