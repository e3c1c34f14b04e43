"""Fetches the cluster's state on a computer that has only the repository.

Commands that read the state without starting a run use this module.
"""

from __future__ import annotations

from contextlib import suppress
from dataclasses import replace

from sloth.errors import CaughtUp, Interrupted, ManyErrors, SlothError
from sloth.model.command_preconditions import LOOKUP
from sloth.model.common_command_options import Options
from sloth.runtime.find_spec_files import find_spec_files, peek_spec
from sloth.runtime.find_version_lock_file import lock_path, peek_lock
from sloth.runtime.load_spec_and_state import load, peek_record, state_of


def fetch_record(options: Options) -> None:
    """Fetch the state of a cluster that another computer created, by opening a run. Raises SlothError."""
    from sloth.artifacts.lock_file import read_lock

    loaded = load(options)
    if any(pool.hosts for pool in loaded.spec.pools) or read_lock(lock_path(loaded)).cluster(loaded.spec.name):
        from sloth.runtime.run_context import run_context

        with suppress(CaughtUp), run_context(replace(options, log_file=False), loaded, LOOKUP, lock=False, quiet=True):
            pass


def fetch_main_record(options: Options) -> None:
    """Fetch the main cluster's state, which shows whether an unnamed overlay belongs to that cluster.

    A failure is ignored, because loading the spec reports it.
    """
    files = find_spec_files(options)
    name, _, main = peek_spec(files, options.env)
    if main and not (peek_record(options, main) or peek_record(options, name) or peek_lock(files[0]).cluster(name)):
        try:
            fetch_record(replace(options, cluster="", selects_main=True))
        except Interrupted:
            raise
        except (SlothError, ManyErrors):
            return


def fetch_if_missing(options: Options, name: str) -> None:
    """Fetch a missing state if sloth.lock names the cluster.

    A failure only warns, because the calling commands must work when the cluster is lost.
    """
    if options.cluster or not any(peek_lock(file).cluster(name) for file in find_spec_files(options)[:1]):
        return
    record = peek_record(options, name)
    if record.founded if record else state_of(options, name).exists:
        return
    try:
        fetch_record(options)
    except SlothError as error:
        options.user.warn(f"{error.summary}: {error.hint}")
