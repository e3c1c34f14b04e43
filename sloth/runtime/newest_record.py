"""Loads the newest state for commands that use the state outside a locked run."""

from __future__ import annotations

from contextlib import suppress
from dataclasses import replace

from sloth.config.load import Loaded
from sloth.errors import CaughtUp
from sloth.model.command_needs import LOOKUP
from sloth.model.options import Options
from sloth.model.record import Record
from sloth.runtime.context import run_context
from sloth.runtime.spec import state_of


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
