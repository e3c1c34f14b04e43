"""`sloth export`: the cluster for ssh, Ansible, Prometheus, Terraform and Crossplane."""

from __future__ import annotations

from pathlib import Path
from typing import Annotated, Literal

import typer

from sloth.model.common_command_options import Options, Outcome
from sloth.runtime.cli_command import subcommand

Form = Literal["ssh-config", "ansible", "prometheus", "terraform", "crossplane"]
Chosen = Annotated[
    Form, typer.Argument(metavar="FORMAT", help="ssh-config, ansible, prometheus, terraform or crossplane.", show_default=False)
]
Keys = Annotated[
    Path | None,
    typer.Option(
        "--keys",
        metavar="FOLDER",
        help="Write SSH keys, known hosts and configuration to this directory, and use them.",
        show_default=False,
    ),
]
Port = Annotated[int, typer.Option("--port", min=1, max=65535, help="Port of the targets for Prometheus.")]
Composition = Annotated[bool, typer.Option("--composition", help="For crossplane: as an XRD and a Composition.")]


def register(app: typer.Typer) -> None:
    """Register the subcommand."""

    @subcommand(app, "export")
    def export(
        options: Options, form: Chosen, *, keys: Keys = None, port: Port = 9100, composition: Composition = False
    ) -> Outcome:
        """Print the cluster for another tool: sloth export ansible > inventory.yaml"""
        from sloth.errors import UsageError

        if form == "crossplane":
            from sloth.operations.export.crossplane import export_to_crossplane

            return export_to_crossplane(options, composed=composition)
        if composition:
            hint = "sloth export crossplane --composition"
            raise UsageError("usage/not-together", f"--composition cannot be combined with {form}", hint=hint)
        from sloth.operations.export.actions import export_cluster

        return export_cluster(options, form, keys, port)
