"""Holds the context that all parts of a maintenance run share, and copies the run's state to the control-plane nodes."""

from __future__ import annotations

import time
from collections.abc import Iterator, Sequence
from contextlib import AbstractContextManager, contextmanager
from dataclasses import dataclass, field, replace
from pathlib import PurePosixPath

from sloth.config.load import Loaded
from sloth.errors import CaughtUp, Interrupted, ManyErrors, SlothError, flat
from sloth.files.atomic_write import replace_file
from sloth.files.directory_helpers import private
from sloth.health.rule_input_types import View
from sloth.model.cluster_run_snapshot import Cluster
from sloth.model.command_preconditions import READING, Command
from sloth.model.common_command_options import Options
from sloth.model.maintenance_settings import MAINTENANCE_STATE_FILE, MAINTENANCE_VERB, get_local_node_name
from sloth.model.maintenance_state import MaintenanceState, find_unfinished_job
from sloth.model.node_step_types import Feed, run_step
from sloth.model.phase_and_request_types import Each, PhaseRun
from sloth.model.saved_cluster_state import Record
from sloth.phases.log_in_and_rotate_host_keys import Connect
from sloth.runtime.gather_health_facts import get_maintenance_state_path
from sloth.runtime.load_spec_and_state import state_of
from sloth.runtime.run_context import RunContext, run_context
from sloth.state.lock_owner import whoami

VERB = MAINTENANCE_VERB
_WRITE = (
    f"mkdir -p {PurePosixPath(MAINTENANCE_STATE_FILE).parent} && umask 077 "
    f"&& f={MAINTENANCE_STATE_FILE} && cat >$f.$$ && sync $f.$$ && mv $f.$$ $f"
)
_MAINTAIN = Command(VERB, READING)


class Busy(Exception):
    """Raised when another command is working on the cluster."""


def has_unfinished_user_operation(view: View) -> bool:
    """Return whether an operation is unfinished that no maintenance run has started."""
    return len(view.unfinished) > bool(find_unfinished_job(view.record))


def require_no_manual_update(record: Record) -> None:
    """Raise Busy if an update or upgrade that a person started is unfinished."""
    if (record.update or record.upgrade) and not find_unfinished_job(record):
        raise Busy


@dataclass(kw_only=True)
class MaintenanceRun:
    """One maintenance run. `cluster` is None if the probe has failed."""

    options: Options
    loaded: Loaded
    dry_run: bool
    state: MaintenanceState = field(default_factory=MaintenanceState)
    cluster: Cluster | None = None
    servers: Sequence[str] = ()  # control-plane nodes that have answered
    has_majority: bool = False
    actions: list[str] = field(default_factory=list)  # begun, or due in a dry run
    errors: list[SlothError] = field(default_factory=list)

    def open(self, command: Command = _MAINTAIN) -> AbstractContextManager[RunContext]:
        """Open a run that changes the cluster."""
        return run_context(self.options, self.loaded, command)

    def open_without_log(self) -> AbstractContextManager[RunContext]:
        """Open a run context without a log file.

        Every maintenance run repeats the check, so its logs would displace the log of the failure.
        """
        return run_context(replace(self.options, log_file=False), self.loaded, _MAINTAIN)

    def open_read_only(self, *, quiet: bool = False) -> AbstractContextManager[RunContext]:
        """Open a run context without lock or log. Unless `quiet` is set, a newer state restarts the maintenance run."""
        return run_context(replace(self.options, log_file=False), self.loaded, _MAINTAIN, lock=False, quiet=quiet)

    def read_record(self) -> Record:
        """Read the cluster's state as the last run left it. Raises StateError."""
        name = self.loaded.spec.name
        return state_of(self.options, name).load() or Record(cluster=name)

    @contextmanager
    def attempt(self) -> Iterator[list[SlothError]]:
        """Catch the errors of one part of the run in the yielded list, so that the run continues. Raises Busy."""
        failures: list[SlothError] = []
        try:
            yield failures
        except (CaughtUp, Interrupted):
            raise
        except (SlothError, ManyErrors) as error:
            failures += flat([error])
            if failures[0].code in ("state/locked", "state/lock-lost"):
                raise Busy from error
            self.errors += failures

    def save(self) -> None:
        """Write the maintenance state to this computer and to the reachable control-plane nodes."""
        if self.dry_run:
            return
        state = self.state
        state.serial += self.has_majority
        state.at, state.by = int(time.time()), get_local_node_name() or whoami()
        path = get_maintenance_state_path(self.options, self.loaded.spec.name)
        try:
            replace_file(private(path.parent) / path.name, state.as_json())
        except OSError as error:  # a full disk must still be told
            self.options.user.warn(f"cannot write {path}: {error.strerror}")
        if self.cluster and self.servers:
            with self.attempt(), self.open_read_only(quiet=True) as context:
                connect = Connect(context.tools.login_for, rotate=False)
                context.run(
                    [connect, _WriteMaintenanceState(self.servers, state.as_json())], replace(self.cluster, record=context.record)
                )


@dataclass(frozen=True)
class _WriteMaintenanceState:
    servers: Sequence[str]
    content: bytes
    title: str = "Record the maintenance run"

    def run(self, cluster: Cluster) -> PhaseRun:
        # A `Put` would count as a change of the cluster, which takes its lock and outdates saved plans.
        step = Feed(title="record the maintenance run", run=_WRITE, data=self.content, timeout=30.0)
        yield Each(title=self.title, scripts={name: run_step(step) for name in self.servers}, gather=True)
        return cluster
