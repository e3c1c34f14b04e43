"""`sloth health`: all checks with their severity."""

from __future__ import annotations

import typer

from sloth.health.outcome import outcome_of
from sloth.model.options import Options, Outcome
from sloth.operations.health.status_common import Every, Watch, check_cluster, watch_checks
from sloth.runtime.command import verb


def register(app: typer.Typer) -> None:
    """Add the verb."""

    @verb(app, "health")
    def health(options: Options, *, watch: Watch = False, every: Every = 5.0) -> Outcome:
        """Check nodes, etcd, pods, mesh, certificates, disks, clocks and versions, with severity and next command."""
        if watch:
            return watch_checks(options, lambda: show_health(options, quiet=True), every)
        return show_health(options)


def show_health(options: Options, *, quiet: bool = False) -> Outcome:
    """Run the command. The exit code is that of the severity. Raises SlothError."""
    from sloth.operations.health.table import findings

    data, report = check_cluster(options, "health", quiet=quiet)
    return outcome_of("Health", data, report, lambda chosen: findings(data, chosen))
