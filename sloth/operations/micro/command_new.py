"""`sloth micro new`: a project that is ready to run."""

from __future__ import annotations

from pathlib import Path
from typing import Annotated, Literal

import typer

from sloth.model.common_command_options import Options, Outcome
from sloth.runtime.cli_command import subcommand

Template = Annotated[
    Literal["default", "minimal", "fastapi", "app"],
    typer.Option("--template", "-t", help="Two services and an event; one service; a FastAPI app; or login and a database."),
]


def register(group: typer.Typer) -> None:
    """Add the subcommand `new`."""

    @subcommand(group, "new")
    def new(
        options: Options,
        name: Annotated[Path, typer.Argument(help="Its directory, which also names the Python package.", show_default=False)],
        template: Template = "default",
    ) -> Outcome:
        """Create a project of services, with a test. Overwrites nothing."""
        from sloth.operations.micro.scaffold.new_project import create_project

        return create_project(name, template)
