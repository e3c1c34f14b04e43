"""`sloth micro run`."""

from __future__ import annotations

from functools import partial
from typing import Annotated

import typer

from sloth.model.common_command_options import Options, Outcome
from sloth.runtime.cli_command import subcommand

Port = Annotated[int, typer.Option("--port", "-p", min=1, max=65535, help="The gateway's port on 127.0.0.1.")]
Reload = Annotated[bool, typer.Option("--reload/--no-reload", help="Load the project again when a file is saved.")]
RealIssuer = Annotated[
    bool, typer.Option("--real-issuer", help="Accept the tokens of the project's `jwt` settings, not development tokens.")
]


def register(group: typer.Typer) -> None:
    """Add the subcommand `run`."""

    @subcommand(group, "run")
    def run(options: Options, *, port: Port = 8000, reload: Reload = True, real_issuer: RealIssuer = False) -> Outcome:
        """Serve the project's services behind a gateway on this machine, until Ctrl-C."""
        from sloth.operations.micro.running.run_locally_with_reload import run_project

        say = partial(typer.echo, err=options.output == "json")
        return run_project(options, say, port=port, reload=reload, real_issuer=real_issuer)
