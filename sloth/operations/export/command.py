"""`sloth export`: the cluster for ssh, Ansible, Prometheus and Terraform."""

from __future__ import annotations

from pathlib import Path
from typing import Annotated, Literal

import typer

from sloth.model.options import Options, Outcome
from sloth.runtime.command import verb

Form = Literal["ssh-config", "ansible", "prometheus", "terraform"]
Chosen = Annotated[
    Form, typer.Argument(metavar="FORMAT", help="ssh-config, ansible, prometheus or terraform.", show_default=False)
]
Keys = Annotated[
    Path | None,
    typer.Option(
        "--keys",
        metavar="FOLDER",
        help="Write SSH keys, known hosts and configuration to this folder, and use them.",
        show_default=False,
    ),
]
Port = Annotated[int, typer.Option("--port", min=1, max=65535, help="Port of the targets for Prometheus.")]


def register(app: typer.Typer) -> None:
    """Add the verb."""

    @verb(app, "export")
    def export(options: Options, form: Chosen, *, keys: Keys = None, port: Port = 9100) -> Outcome:
        """Print the cluster for another tool: sloth export ansible > inventory.yaml"""
        from sloth.operations.export.actions import export_cluster

        return export_cluster(options, form, keys, port)
