"""`sloth mirror`: create and serve a mirror of all artifacts."""

from __future__ import annotations

from pathlib import Path
from typing import Annotated

import typer

from sloth.model.common_command_options import Options, Outcome
from sloth.runtime.cli_command import subcommand

FromSource = Annotated[bool, typer.Option("--from-source", help="Build from Go modules instead of downloading.")]
Directory = Annotated[
    Path | None,
    typer.Option("--directory", help="The mirror's directory. Default: in the user's cache directory.", show_default=False),
]
Version = Annotated[
    str,
    typer.Option("--version", help="Kubernetes version, minor or exact. Default: the spec's.", show_default=False),
]
Arch = Annotated[
    list[str] | None,
    typer.Option("--arch", help="amd64 or arm64; can be repeated. Default: those of spec and sloth.lock.", show_default=False),
]
Update = Annotated[
    list[str] | None,
    typer.Option("--update", metavar="NAME", help="Replace this artifact's pin, or `all`; can be repeated.", show_default=False),
]


def register(group: typer.Typer) -> None:
    """Add the subcommands of `sloth mirror`."""

    @subcommand(group, "create")
    def create(
        options: Options,
        *,
        from_source: FromSource = False,
        directory: Directory = None,
        version: Version = "",
        arch: Arch = None,
        update: Update = None,
    ) -> Outcome:
        """Download or build the artifacts for the spec's nodes, verify them, and pin them in sloth.lock."""
        from sloth.operations.mirror.actions import create_mirror

        return create_mirror(
            options, from_source=from_source, directory=directory, version=version, architectures=arch or (), update=update or ()
        )

    @subcommand(group, "serve")
    def serve(
        options: Options,
        bind: Annotated[str, typer.Option("--bind", help="Address to listen on; must be a single one.")] = "127.0.0.1",
        port: Annotated[int, typer.Option("--port", min=0, max=65535, help="Port; 0 picks a free one.")] = 8099,
        directory: Directory = None,
    ) -> Outcome:
        """Serve the mirror to nodes over HTTP, read-only, until Ctrl-C. Nodes verify digests."""
        from sloth.operations.mirror.actions import serve_mirror

        return serve_mirror(options, bind=bind, port=port, directory=directory)
