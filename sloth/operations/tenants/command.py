"""`sloth tenants`: namespaces for teams."""

from __future__ import annotations

from functools import partial
from pathlib import Path
from typing import Annotated

import typer

from sloth.errors import UsageError
from sloth.model.common_command_options import Options, Outcome
from sloth.runtime.cli_command import subcommand
from sloth.runtime.destructive_command_dry_run import run_destructive
from sloth.runtime.shared_cli_flags import AllowDataLoss, DryRun, Yes

Name = Annotated[str, typer.Argument(metavar="NAME", help="The tenant, and its namespace.")]
From = Annotated[
    Path | None, typer.Option("--from", metavar="FILE", help="Replace all settings with this YAML file.", show_default=False)
]
Cpu = Annotated[str | None, typer.Option("--cpu", help="CPUs for all its pods. Default: 4.", show_default=False)]
Memory = Annotated[str | None, typer.Option("--memory", help="Memory for all its pods. Default: 8Gi.", show_default=False)]
Storage = Annotated[str | None, typer.Option("--storage", help="Size of all its volumes. Default: 50Gi.", show_default=False)]
Pods = Annotated[int | None, typer.Option("--pods", help="Number of pods. Default: 50.", show_default=False)]
_MEMBER = "a user, or group:NAME; can be repeated."
Viewers = Annotated[list[str] | None, typer.Option("--viewer", help=f"Who may look: {_MEMBER}", show_default=False)]
Developers = Annotated[list[str] | None, typer.Option("--developer", help=f"Who may deploy: {_MEMBER}", show_default=False)]
Operators = Annotated[
    list[str] | None,
    typer.Option("--operator", help=f"Who may also open the network and give permissions: {_MEMBER}", show_default=False),
]
AllowFrom = Annotated[
    list[str] | None, typer.Option("--allow-from", metavar="NAMESPACE", help="Accept connections from it.", show_default=False)
]
Domains = Annotated[
    list[str] | None,
    typer.Option("--domain", metavar="NAME", help="Limit its routes to this domain; can be repeated.", show_default=False),
]
Ingress = Annotated[
    bool | None, typer.Option("--ingress/--no-ingress", help="Accept requests from the Ingress controller.", show_default=False)
]
Internet = Annotated[
    bool | None, typer.Option("--internet/--no-internet", help="Let pods connect to the internet.", show_default=False)
]
Removals = Annotated[
    list[str] | None,
    typer.Option(
        "--remove",
        metavar="SETTING[=ITEM]",
        help="Remove an item, as in developers=ana, or reset a setting, as in domains; can be repeated.",
        show_default=False,
    ),
]
Template = Annotated[str, typer.Argument(metavar="[TEMPLATE]", help="Print this one as a manifest.", show_default=False)]


def register(group: typer.Typer) -> None:
    """Add the subcommands of `sloth tenants`."""
    _register_create(group)

    @subcommand(group, "list")
    def list_(options: Options) -> Outcome:
        """List tenants and what they use of their quotas."""
        from sloth.operations.tenants.actions import list_tenants

        return list_tenants(options)

    @subcommand(group, "show")
    def show(options: Options, name: Name) -> Outcome:
        """Show a tenant: quota, members, domains and network policies."""
        from sloth.operations.tenants.actions import show_tenant

        return show_tenant(options, name)

    @subcommand(group, "delete")
    def delete(
        options: Options, name: Name, *, yes: Yes = False, dry_run: DryRun = False, allow_data_loss: AllowDataLoss = False
    ) -> Outcome:
        """Delete a tenant with all that is in its namespace, after listing it."""
        from sloth.operations.tenants.actions import delete_tenant

        work = partial(delete_tenant, name=name, yes=yes and not dry_run)
        return run_destructive(options, work, dry_run=dry_run, accepted=allow_data_loss)

    @subcommand(group, "storage")
    def storage(options: Options, template: Template = "") -> Outcome:
        """List StorageClass templates, or print one: sloth tenants storage retain"""
        from sloth.operations.tenants.actions import show_storage_templates

        return show_storage_templates(options, template)


def _register_create(group: typer.Typer) -> None:
    @subcommand(group, "create")
    def create(
        options: Options,
        name: Name,
        *,
        source: From = None,
        cpu: Cpu = None,
        memory: Memory = None,
        storage: Storage = None,
        pods: Pods = None,
        viewer: Viewers = None,
        developer: Developers = None,
        operator: Operators = None,
        allow_from: AllowFrom = None,
        domain: Domains = None,
        ingress: Ingress = None,
        internet: Internet = None,
        remove: Removals = None,
        yes: Yes = False,
        dry_run: DryRun = False,
        allow_data_loss: AllowDataLoss = False,
    ) -> Outcome:
        """Create a tenant, or change the settings that the flags name. Members and domains are added to the present ones."""
        from sloth.operations.tenants.actions import create_tenant

        if source and remove:
            summary = "--from replaces all settings, so --remove cannot be used with it"
            raise UsageError("usage/not-together", summary, hint="sloth tenants create --help")
        flags = {
            "cpu": cpu, "memory": memory, "storage": storage, "pods": pods, "viewers": viewer or None,
            "developers": developer or None, "operators": operator or None, "allowFrom": allow_from or None, "internet": internet,
            "ingress": ingress, "domains": domain or None,
        }  # fmt: skip
        work = partial(create_tenant, name=name, file=source, flags=flags, yes=yes, removals=remove or ())
        return run_destructive(options, work, dry_run=dry_run, accepted=allow_data_loss)
