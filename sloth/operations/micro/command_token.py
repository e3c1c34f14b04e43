"""`sloth micro token`."""

from __future__ import annotations

from typing import Annotated

import typer

from sloth.model.common_command_options import Options, Outcome
from sloth.operations.micro.command import Context, Deployed, Kubeconfig, Namespace
from sloth.runtime.cli_command import subcommand
from sloth.runtime.duration_option import DurationOption

Roles = Annotated[list[str] | None, typer.Option("--role", "-r", help="A role of the caller. Repeat it for more.")]
Subject = Annotated[str, typer.Option("--subject", help="Who the caller is.")]
Lifetime = Annotated[
    float, DurationOption("--ttl", min="1ms", max="1d", code="gateway/bad-ttl", help="How long the token is valid, up to 1d.")
]


def register(group: typer.Typer) -> None:
    """Add the subcommand `token`."""

    @subcommand(group, "token")
    def token(
        options: Options,
        *,
        roles: Roles = None,
        subject: Subject = "developer",
        ttl: Lifetime = 12 * 3600,
        deployed: Deployed = False,
        namespace: Namespace = "",
        context: Context = "",
        kubeconfig: Kubeconfig = None,
    ) -> Outcome:
        """Print a token for `sloth micro run`, which no deployed gateway accepts; with --deployed, one for a cluster."""
        from sloth.operations.micro.dev_tokens import create_dev_token

        if not (deployed or namespace or context or kubeconfig or options.cluster or options.files or options.env):
            return create_dev_token(options, roles or [], subject, ttl)
        from sloth.operations.micro.deployment.signing_keys import create_cluster_token
        from sloth.operations.micro.deployment.target_cluster import TargetOptions

        where = TargetOptions(context=context, kubeconfig=kubeconfig, namespace=namespace)
        return create_cluster_token(options, where, roles or [], subject, ttl)
