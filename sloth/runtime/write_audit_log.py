"""Writes commands and their API requests to the audit log.

Every command is logged unless `_UNLOGGED` lists the command, so a new command cannot be forgotten. A log that cannot be written
causes only a warning here, because a full disk must not prevent a repair.
"""

from __future__ import annotations

import secrets
import time
from collections.abc import Callable, Iterator, Mapping
from contextlib import contextmanager, suppress
from contextvars import ContextVar
from typing import TYPE_CHECKING, Any

from sloth.errors import StateError, flat
from sloth.files.data_and_cache_directories import data_dir
from sloth.model import shared_cli_flag_names
from sloth.model.common_command_options import Options, Outcome

if TYPE_CHECKING:
    from sloth.kube.telemetry.observer import About, Begun
    from sloth.model.progress_event_types import Event

# Commands, and groups of commands, that change neither a cluster nor its state.
_READ_ONLY_COMMANDS = (
    "addons history", "addons list", "addons outdated", "addons plan", "addons show", "app list", "app logs", "audit show",
    "audit verify", "autoscaler status", "backup list", "backup show", "certs check", "config", "cost", "doctor", "explain",
    "export", "forecast", "health", "help", "images list", "init", "list", "mesh check", "mesh export", "mesh status", "metrics",
    "micro events list", "micro generate", "micro install", "micro new", "micro routes", "micro run", "mirror", "nodes list",
    "outdated", "plan", "providers", "scan", "state diff", "state list", "state show", "status", "suggest", "support",
    "tenants list", "tenants show", "tenants storage", "upgrade plan", "validate", "volumes list",
)  # fmt: skip
# These commands are idle most of the time, or write their own entries. Each of their runs that changes something is logged.
_UNLOGGED = (
    *_READ_ONLY_COMMANDS,
    "approve",
    "ask",
    "autoscaler serve",
    "kubeconfig",
    "maintain",
    "mcp",
    "propose",
    "reconcile",
    "ui",
)
# The parameters that name a command's targets. Any other value may be a secret, and is left out.
_TARGETS = ("name", "names", "node", "pool", "image", "images", "claim", "revision", "holder", "target", "replace")
_CURRENT_ENTRY: ContextVar[CommandEntry | None] = ContextVar("audited_command", default=None)


class CommandEntry:
    """The audit log entry of one command. When used as a run's listener, the entry begins with the run's first change."""

    def __init__(self, options: Options, command: str, cluster: str = "") -> None:
        self._options, self._command, self._cluster = options, command, cluster
        self._id, self._started = secrets.token_hex(6), time.monotonic()
        self._has_begun = False
        self.result = "ok"

    def begin(self) -> None:
        from sloth.kube.audit.non_api_changes import describe_change

        self._has_begun = True
        self._append({"event": "begin", **describe_change("run", "commands", self._command, cluster=self._cluster)})

    def set_cluster(self, cluster: str) -> None:
        if cluster and not self._cluster:
            self._cluster = cluster
            self.begin()  # readers keep the last beginning with an ID

    def take(self, event: Event) -> None:
        if event.changed and not (event.predicted or self._has_begun):
            self.begin()

    def close(self) -> None:
        """Do nothing, because a listener does not learn the result."""

    @contextmanager
    def ending(self) -> Iterator[CommandEntry]:
        """Write the result after the block, if the entry has begun."""
        try:
            yield self
        except BaseException as error:
            self.result = next((each.code for each in flat([error])), type(error).__name__)
            raise
        finally:
            if self._has_begun:
                from sloth.kube.audit.non_api_changes import describe_result

                self._append({"event": "end", **describe_result(self.result, round((time.monotonic() - self._started) * 1000))})

    def _append(self, entry: Mapping[str, Any]) -> None:
        from sloth.kube.audit.non_api_changes import append_entry

        try:
            append_entry(data_dir(self._options.state_dir) / "audit", {**entry, "id": self._id})
        except (StateError, RuntimeError):  # RuntimeError: the user has no home directory
            if entry["event"] == "end":
                self._options.user.warn("cannot write the audit log, so `sloth audit show` will not list this command")


def is_logged(command: str) -> bool:
    """Return whether each use of this command, such as `nodes add`, gets an entry."""
    return not any(f"{command} ".startswith(f"{name} ") for name in _UNLOGGED)


def run_logged(
    options: Options, command: str, values: Mapping[str, Any], parameters: Mapping[str, str], work: Callable[[], Outcome]
) -> Outcome:
    """Run a command, and log the command if it can change something. `parameters` maps options to the keys of `values`."""
    switches = [option for option, key in parameters.items() if values[key] is True]
    if not is_logged(command) or shared_cli_flag_names.DRY_RUN[0] in switches:
        return work()
    from sloth.model.redaction import redact

    targets = [values[key] for key in _TARGETS if values.get(key)]
    words = [str(word) for target in targets for word in (target if isinstance(target, list) else [target])]
    entry = CommandEntry(options, " ".join([command, *(redact(word) for word in words if "=" not in word), *switches]))
    token = _CURRENT_ENTRY.set(entry)
    try:
        with entry.ending():
            entry.begin()
            outcome = work()
            if outcome.failure or outcome.exit:
                entry.result = flat([outcome.failure])[0].code if outcome.failure else f"exit {outcome.exit}"
            return outcome
    finally:
        _CURRENT_ENTRY.reset(token)


def is_in_logged_command() -> bool:
    return _CURRENT_ENTRY.get() is not None


def set_audited_cluster(cluster: str) -> None:
    """Add the cluster to the entry of the running command. The first cluster that a command opens is its target."""
    if entry := _CURRENT_ENTRY.get():
        entry.set_cluster(cluster)


class WriteLog:
    """An observer that logs the API writes of a command. Dry runs and connections to pods, such as probes, are left out."""

    only_changes = True

    def __init__(self, options: Options) -> None:
        from sloth.kube.audit.log import AuditLog

        self._log = AuditLog(lambda: data_dir(options.state_dir) / "audit")

    def waits(self, about: About) -> bool:
        return self._log.waits(about)

    def begin(self, about: About) -> Begun | None:
        from sloth.kube.request import is_dry_run

        if about.subject.is_connection or is_dry_run(about.request):
            return None
        try:
            return self._log.begin(about)
        except (StateError, RuntimeError):  # the command's own entry causes the warning
            return None

    def flush(self) -> None:
        with suppress(StateError):
            self._log.flush()
