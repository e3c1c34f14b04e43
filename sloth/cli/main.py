"""`sloth`: the root of the command line. Commands are registered on first use, and import heavy modules themselves."""

from __future__ import annotations

import sys
from typing import Annotated

import typer

from sloth import __version__
from sloth.build_commit import find_commit
from sloth.cli.kube import typer_command as kube
from sloth.cli.lazy_groups import add_lazy_group
from sloth.cli.root_command import Root
from sloth.model.cli_command_catalogue import GROUPS
from sloth.model.common_command_options import Options
from sloth.operations.health import command as health
from sloth.runtime.execute_and_print_outcome import configure_streams, handle_stdout_error

app = typer.Typer(
    name="sloth",
    cls=Root,
    no_args_is_help=True,
    help="One YAML file, one command, one highly available Kubernetes cluster.",
    pretty_exceptions_enable=False,
    context_settings={"help_option_names": ["-h", "--help"]},
)


def _print_version(wanted: bool) -> None:
    if wanted:
        typer.echo(f"sloth {__version__}")
        if commit := find_commit():
            typer.echo(f"commit {commit}", err=True)  # programs take all of stdout for the version
        raise typer.Exit


@app.callback()
def _root(
    version: Annotated[
        bool, typer.Option("--version", callback=_print_version, is_eager=True, help="Print the version and exit.")
    ] = False,
) -> None:
    """One YAML file, one command, one highly available Kubernetes cluster."""


health.register(app)  # the root reads the common options from `status`
for name, (home, text) in GROUPS.items():
    add_lazy_group(app, name, home, text)
kube.register(app, "Look at and change what is in a cluster: get, apply, logs ...")


def run() -> None:
    """The console script's entry point."""
    configure_streams()
    try:
        app()
    except OSError as error:  # of help and version, which no verb prints
        sys.exit(handle_stdout_error(error, Options()))
