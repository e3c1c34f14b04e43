"""`sloth stop` and `sloth start`."""

from __future__ import annotations

import typer

from sloth.model.common_command_options import Options, Outcome
from sloth.runtime.cli_command import subcommand


def register(app: typer.Typer) -> None:
    """Add the commands `sloth stop` and `sloth start`."""

    @subcommand(app, "stop")
    def stop(options: Options) -> Outcome:
        """Shut down a local cluster's nodes to free CPU and memory. All data stays."""
        from sloth.operations.power.stop_start import stop_cluster

        return stop_cluster(options)

    @subcommand(app, "start")
    def start(options: Options) -> Outcome:
        """Start a local cluster after `sloth stop` or a reboot, and wait until it is Ready."""
        from sloth.operations.power.stop_start import start_cluster

        return start_cluster(options)
