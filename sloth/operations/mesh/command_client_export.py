"""`sloth mesh client|export`."""

from __future__ import annotations

from pathlib import Path
from typing import Annotated

import typer

from sloth.model.common_command_options import Options, Outcome
from sloth.runtime.cli_command import subcommand
from sloth.runtime.shared_cli_flags import output_path_flag

Name = Annotated[str, typer.Argument(help="The client's name.", metavar="NAME")]
Reach = Annotated[
    list[str] | None,
    typer.Option(
        "--reach", help="api, services, pods or nodes; may be repeated. Default: as in the spec, else api.", metavar="WHAT"
    ),
]
Via = Annotated[
    str, typer.Option("--via", help="The relay or control-plane node to connect to.", metavar="NODE", show_default=False)
]
Out = Annotated[Path | None, output_path_flag("The file to write. Default: NAME.conf.")]


def register(group: typer.Typer) -> None:
    """Add the subcommands `client` and `export`."""

    @subcommand(group, "client")
    def client(options: Options, name: Name, reach: Reach = None, via: Via = "", out: Out = None) -> Outcome:
        """Make a key and a WireGuard file for this machine, and print its entry for spec.mesh.clients."""
        from sloth.operations.mesh.write_wireguard_client_config import write_client_config

        return write_client_config(options, name, reach=reach or (), via=via, out=out)

    @subcommand(group, "export")
    def export(options: Options) -> Outcome:
        """Print public keys, endpoints and ranges, for a link from a cluster in another state store."""
        from sloth.operations.mesh.export import export_mesh

        return export_mesh(options)
