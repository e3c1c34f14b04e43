"""Repeats a command that has met another run's lock, as `--lock-timeout` allows."""

from __future__ import annotations

import time
from collections.abc import Callable
from dataclasses import replace
from typing import TYPE_CHECKING, TypeVar

from sloth.errors import ManyErrors, SlothError, StateError
from sloth.model.command_preconditions import READING, Command
from sloth.model.common_command_options import Options
from sloth.model.text_formatting import format_age
from sloth.runtime.rerun_after_state_update import restart_after_catch_up

if TYPE_CHECKING:
    from sloth.config.load import Loaded

T = TypeVar("T")
_RETRY_SECONDS = 5.0


def retry_while_locked(options: Options, work: Callable[[], T]) -> T:
    """Call `work`, and retry while another run holds the lock. `work` must load the state itself. Raises SlothError."""
    wait = options.lock_wait
    while True:
        try:
            return work()
        except StateError as error:
            if error.code != "state/locked":
                raise
            if wait.end is None and (seconds := wait.choose_timeout(error.summary)):
                wait.end = time.monotonic() + seconds
                options.user.notify(f"waiting up to {format_age(round(seconds))} (--lock-timeout): {error.summary}")
            if not _await_lock(options, wait.end or 0.0):
                raise


def run_step_with_retry(options: Options, work: Callable[[], T]) -> T:
    """Run a later step of a command that has already made changes. A held lock or a newer state repeats only this step."""
    options.lock_wait.end = None  # the earlier steps may have outlasted an earlier wait
    return restart_after_catch_up(lambda: retry_while_locked(options, work))


def require_unlocked(options: Options, loaded: Loaded) -> None:
    """Raise StateError if another run holds the lock of an existing cluster."""
    from sloth.runtime.load_spec_and_state import peek_record
    from sloth.runtime.run_context import run_context

    if options.dry_run is None and peek_record(options, loaded.spec.name):
        with run_context(replace(options, log_file=False), loaded, Command("wait", READING), quiet=True):
            pass


def _await_lock(options: Options, end: float) -> bool:
    """Wait until `end` for the lock, and return whether it became free. Rerunning the command would repeat output and prompts."""
    from sloth.runtime.load_spec_and_state import load_selected_spec

    while (left := end - time.monotonic()) > 0:
        time.sleep(min(_RETRY_SECONDS, left))
        try:
            require_unlocked(options, load_selected_spec(options))
        except (SlothError, ManyErrors) as error:
            if isinstance(error, StateError) and error.code == "state/locked":
                continue
        return True  # the command itself reports any other error
    return False
