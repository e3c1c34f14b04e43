"""`sloth micro routes`."""

from __future__ import annotations

from typing import Annotated

import typer

from sloth.model.common_command_options import Options, Outcome
from sloth.operations.micro.command import Context, Deployed, Kubeconfig
from sloth.runtime.cli_command import subcommand

Namespace = Annotated[str, typer.Option("--namespace", "-n", help="Only this namespace of the cluster.", show_default=False)]


def register(group: typer.Typer) -> None:
    """Add the subcommand `routes`."""

    @subcommand(group, "routes")
    def routes(
        options: Options,
        *,
        deployed: Deployed = False,
        namespace: Namespace = "",
        context: Context = "",
        kubeconfig: Kubeconfig = None,
    ) -> Outcome:
        """List who serves what, and what the gateway refuses: of this project, or of a cluster."""
        from sloth.operations.micro.deployment.list_accepted_gateway_routes import show_deployed_routes
        from sloth.operations.micro.deployment.target_cluster import TargetOptions
        from sloth.operations.micro.format_gateway_routes import show_project_routes

        where = TargetOptions(namespace=namespace, context=context, kubeconfig=kubeconfig)
        return show_deployed_routes(options, where) if deployed or where.is_cluster_selected(options) else show_project_routes()
