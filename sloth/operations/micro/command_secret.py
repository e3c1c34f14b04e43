"""`sloth micro secret`."""

from __future__ import annotations

from pathlib import Path
from typing import Annotated

import typer

from sloth.model.common_command_options import Options, Outcome
from sloth.operations.micro.command import Context, Kubeconfig, Namespace
from sloth.runtime.cli_command import subcommand
from sloth.runtime.shared_cli_flags import AllowDataLoss, DryRun

Name = Annotated[str, typer.Argument(help="The Secret's name, as in the setting `secrets`.", show_default=False)]
EnvFile = Annotated[Path, typer.Argument(metavar="FILE", help="Lines NAME=VALUE, written as in .env.", show_default=False)]


def register(group: typer.Typer) -> None:
    """Add the subcommand `secret`."""

    @subcommand(group, "secret")
    def secret(
        options: Options,
        *,
        name: Name,
        env_file: EnvFile,
        namespace: Namespace = "",
        context: Context = "",
        kubeconfig: Kubeconfig = None,
        dry_run: DryRun = False,
        allow_data_loss: AllowDataLoss = False,
    ) -> Outcome:
        """Put the variables of a file into a Secret, and restart the services that use it."""
        from sloth.operations.micro.deployment.store_env_file_as_secret import store_secret
        from sloth.operations.micro.deployment.target_cluster import TargetOptions

        where = TargetOptions(namespace=namespace, context=context, kubeconfig=kubeconfig)
        return store_secret(options, where, name, env_file, dry_run=dry_run, may_replace=allow_data_loss)
