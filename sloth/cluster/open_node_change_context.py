"""Opens the run context for a command that changes nodes."""

from __future__ import annotations

from collections.abc import Iterator
from contextlib import contextmanager

from sloth.cluster.change.request import Request
from sloth.cluster.up_and_plan_requirements import UP
from sloth.config.load import Loaded
from sloth.model.command_preconditions import Command
from sloth.model.common_command_options import Options
from sloth.phases.unfinished_operations import build_unchecked_import_error, is_unchecked_import
from sloth.runtime.allow_own_ip_in_firewall import may_be_blocked_by_firewall
from sloth.runtime.load_spec_and_state import peek_record, state_of
from sloth.runtime.run_context import RunContext, run_context


@contextmanager
def open_change_context(options: Options, loaded: Loaded, request: Request) -> Iterator[RunContext]:
    """Lock the cluster and open a run for the request, using the spec with the request's edit applied. Raises SlothError."""
    loaded = request.edit.loaded if request.edit else loaded
    record = peek_record(options, loaded.spec.name) if request.finishes_pending_change else None
    replacing = record.goal.keep_volumes if record and record.goal else request.replace
    with run_context(options, loaded, UP, replacing=replacing, silent=request.silent) as context:
        if is_unchecked_import(context.record):
            raise build_unchecked_import_error(context.record)
        yield context


def allow_own_address(options: Options, loaded: Loaded) -> None:
    """Allow this computer's address through the firewall, so that `up` can inspect the cluster before taking the lock.

    Raises SlothError.
    """
    record = state_of(options, loaded.spec.name).load()
    if record and may_be_blocked_by_firewall(loaded.spec, record):
        with run_context(options, loaded, Command("admit", UP.gate)):
            pass  # opening the run context updates the firewall
