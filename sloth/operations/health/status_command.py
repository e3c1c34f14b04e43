"""`sloth status`: the current state of the cluster."""

from __future__ import annotations

from typing import Annotated, Any

import typer

from sloth.errors import UsageError
from sloth.health.outcome import outcome_of
from sloth.model.options import Options, Outcome
from sloth.operations.health.status_common import Every, Watch, check_cluster, watch_checks
from sloth.runtime.command import verb

Drift = Annotated[bool, typer.Option("--drift", help="Compare the cluster with the spec; changes nothing.")]


def register(app: typer.Typer) -> None:
    """Add the verb."""

    @verb(app, "status")
    def status(options: Options, *, watch: Watch = False, every: Every = 5.0, drift: Drift = False) -> Outcome:
        """Probe every node once and show the state of the cluster. Unreadable values are `unknown`."""
        if drift and watch:
            raise UsageError("usage/not-together", "--drift cannot be combined with --watch", hint="sloth status --drift")
        if drift:
            from sloth.operations.health.drift_command import show_drift

            return show_drift(options)
        if watch:
            return watch_checks(options, lambda: show_status(options, quiet=True), every)
        return show_status(options)


def show_status(options: Options, *, quiet: bool = False) -> Outcome:
    """Run the command. The exit code is that of the severity. Raises SlothError."""
    data, report = check_cluster(options, "status", quiet=quiet)
    return outcome_of("Status", data, report, lambda chosen: _show(data, chosen))


def _show(data: dict[str, Any], options: Options) -> None:
    from sloth.operations.health.table import ingress, installed, problems, proven
    from sloth.terminal.tables import nodes

    nodes(data, options)
    proven(data, options)
    installed(data, options)
    ingress(data, options)
    problems(data, options)
