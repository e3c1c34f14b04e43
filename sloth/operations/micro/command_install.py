"""`sloth micro install`."""

from __future__ import annotations

from typing import Annotated

import typer

from sloth.model.common_command_options import Options, Outcome
from sloth.runtime.cli_command import subcommand

Update = Annotated[bool, typer.Option("--update", help="Lock the newest versions that pyproject.toml allows.")]


def register(group: typer.Typer) -> None:
    """Add the subcommand `install`."""

    @subcommand(group, "install")
    def install(options: Options, *, update: Update = False) -> Outcome:
        """Lock the project's libraries, and install them and sloth.micro into its .venv."""
        from sloth.operations.micro.dependencies.install import install_project

        return install_project(options, update=update)
