"""Loads the newest state for commands that use the state outside a locked run."""

from __future__ import annotations

from contextlib import suppress
from dataclasses import replace

from sloth.config.load import Loaded
from sloth.errors import CaughtUp
from sloth.model.command_preconditions import LOOKUP
from sloth.model.common_command_options import Options
from sloth.model.saved_cluster_state import Record
from sloth.runtime.load_spec_and_state import state_of
from sloth.runtime.run_context import run_context


def load_newest_record(options: Options, loaded: Loaded) -> Record:
    """Load the state, after updating it from a control-plane node if a node responds.

    Raises StateError if the local state and the node's state replica have diverged.
    """
    state = state_of(options, loaded.spec.name)
    record = state.load() or Record(cluster=loaded.spec.name)
    if not (record.founded and record.history):
        return record
    with suppress(CaughtUp), run_context(replace(options, log_file=False), loaded, LOOKUP, rehearse=True, quiet=True):
        pass  # a rehearsal begins with the comparison
    return state.load() or record
