"""`sloth metrics`: the state of a cluster for Prometheus."""

from __future__ import annotations

from typing import Annotated

import typer

from sloth.model.common_command_options import Options, Outcome
from sloth.runtime.cli_command import subcommand
from sloth.runtime.duration_option import DurationOption

Bind = Annotated[str, typer.Option("--bind", help="IP address to listen on. The endpoint has neither TLS nor a login.")]
Port = Annotated[int, typer.Option("--port", min=0, max=65535, help="Port; 0 picks a free one.")]
Every = Annotated[float, DurationOption("--every", min="1s", max="1d", help="Time between checks of the cluster.")]


def register(group: typer.Typer) -> None:
    """Register the subcommands of `sloth metrics`."""

    @subcommand(group, "serve")
    def serve(options: Options, *, bind: Bind = "127.0.0.1", port: Port = 8098, every: Every = 60) -> Outcome:
        """Check the cluster again and again, and serve the last result at /metrics, until Ctrl-C."""
        from sloth.operations.health.metrics_server import serve_metrics

        return serve_metrics(options, bind, port, every)

    @subcommand(group, "show")
    def show(options: Options) -> Outcome:
        """Check the cluster once, and print the metrics."""
        from sloth.operations.health.metrics_server import show_metrics

        return show_metrics(options)
