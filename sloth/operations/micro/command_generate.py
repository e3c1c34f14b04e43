"""Defines `sloth micro generate`, which adds a service, a handler or a client to a project."""

from __future__ import annotations

from pathlib import Path
from typing import Annotated, Literal

import typer

from sloth.model.common_command_options import Options, Outcome
from sloth.runtime.cli_command import Group, subcommand
from sloth.runtime.shared_cli_flags import output_path_flag

Name = Annotated[str, typer.Argument(help="Words joined by hyphens, such as order-history.", show_default=False)]
Owner = Annotated[str, typer.Option("--service", "-s", help="The service to extend, if there are several.", show_default=False)]
Method = Annotated[
    Literal["get", "post", "put", "patch", "delete"], typer.Option("--method", case_sensitive=False, help="The HTTP method.")
]
Route = Annotated[str, typer.Option("--path", help="Such as /users/{id}/photo. Default: /SERVICE/NAME.", show_default=False)]
Source = Annotated[
    str, typer.Option("--from", help="An OpenAPI file or URL. Default: the project's service NAME.", show_default=False)
]
Destination = Annotated[Path | None, output_path_flag("The file to create. Default: NAME_client.py beside the services.")]


def register(group: typer.Typer) -> None:
    """Add the group `generate` and its subcommands."""
    generate = typer.Typer(
        help="Add a service, a handler or a client to the project. Overwrites nothing.", no_args_is_help=True, cls=Group
    )
    group.add_typer(generate, name="generate")

    @subcommand(generate, "service")
    def service(options: Options, name: Name) -> Outcome:
        """Add a service and its test, and list it in pyproject.toml."""
        from sloth.operations.micro.scaffold.generate_service import add_service

        return add_service(Path.cwd(), name)

    @subcommand(generate, "handler")
    def handler(options: Options, name: Name, service: Owner = "", method: Method = "get", path: Route = "") -> Outcome:
        """Add a method with a route to a service."""
        from sloth.operations.micro.scaffold.generate_handler import add_handler

        return add_handler(Path.cwd(), name, service=service, method=method, path=path)

    @subcommand(generate, "client")
    def client(options: Options, name: Name, source: Source = "", file: Destination = None) -> Outcome:
        """Add a typed client for an API that has an OpenAPI document."""
        from sloth.operations.micro.openapi_client.generate_client_action import add_client

        return add_client(Path.cwd(), name, source, file)
