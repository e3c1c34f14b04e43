"""`sloth addons`: software that sloth installs in the cluster."""

from __future__ import annotations

from functools import partial
from typing import Annotated

import typer

from sloth.model.common_command_options import Options, Outcome
from sloth.operations.addons import upgrade_and_rollback_commands
from sloth.runtime.cli_command import subcommand
from sloth.runtime.destructive_command_dry_run import run_destructive
from sloth.runtime.shared_cli_flags import AllowDataLoss, DryRun, Yes

Name = Annotated[str, typer.Argument(metavar="NAME", help="An addon from `sloth addons list`.")]
Names = Annotated[list[str] | None, typer.Argument(metavar="[NAME]...", help="Addons of the spec. Default: all.")]
NewNames = Annotated[list[str], typer.Argument(metavar="NAME...", help="Addons from `sloth addons list`.")]
Settings = Annotated[
    list[str] | None,
    typer.Option(
        "--set", metavar="KEY=VALUE", help="A value from `sloth addons show`; can be repeated. A secret: 'KEY={env: NAME}'."
    ),
]
Removals = Annotated[
    list[str] | None, typer.Option("--unset", metavar="KEY", help="Remove a value from the spec; can be repeated.")
]
Manifests = Annotated[bool, typer.Option("--manifests", help="Print its Kubernetes objects as YAML, with the spec's values.")]
NoHooks = Annotated[bool, typer.Option("--no-hooks", help="Do not run the delete hooks of a chart.")]


Kinds = Annotated[
    list[str] | None,
    typer.Option(metavar="KIND", help="Also delete this custom kind and all its objects, as `certificates.cert-manager.io`."),
]


def register(group: typer.Typer) -> None:
    """Register the subcommands of `sloth addons`."""

    @subcommand(group, "list")
    def list_(options: Options) -> Outcome:
        """List all addons, and which of them the cluster has. Works without a cluster."""
        from sloth.operations.addons.actions import list_addons

        return list_addons(options)

    @subcommand(group, "show")
    def show(options: Options, name: Name, *, manifests: Manifests = False) -> Outcome:
        """Show an addon: versions, images and values; or its objects."""
        from sloth.operations.addons.actions import show_addon

        return show_addon(options, name, manifests=manifests)

    @subcommand(group, "plan")
    def plan(options: Options, names: Names = None) -> Outcome:
        """Compare the spec's addons with the cluster, object by object. Changes nothing."""
        from sloth.operations.addons.actions import plan_addons

        return plan_addons(options, names or ())

    _register_changing_commands(group)
    upgrade_and_rollback_commands.register(group)


def _register_changing_commands(group: typer.Typer) -> None:
    @subcommand(group, "add")
    def add(
        options: Options,
        names: NewNames,
        *,
        settings: Settings = None,
        removals: Removals = None,
        dry_run: DryRun = False,
        yes: Yes = False,
        lose_volumes: AllowDataLoss = False,
    ) -> Outcome:
        """Add addons to the spec, and install them. Also spelled `install`."""
        from sloth.operations.addons.actions import add_addons

        work = partial(
            add_addons, names=names, settings=settings or (), removals=removals or (), yes=yes, lose_volumes=lose_volumes
        )
        return run_destructive(options, work, dry_run=dry_run)

    @subcommand(group, "apply")
    def apply(
        options: Options, names: Names = None, *, dry_run: DryRun = False, yes: Yes = False, lose_volumes: AllowDataLoss = False
    ) -> Outcome:
        """Install or update the spec's addons, and nothing else. `sloth up` does this too."""
        from sloth.operations.addons.actions import apply_addons

        work = partial(apply_addons, names=names or (), yes=yes, lose_volumes=lose_volumes)
        return run_destructive(options, work, dry_run=dry_run)

    @subcommand(group, "remove")
    def remove(
        options: Options,
        name: Name,
        *,
        delete_kind: Kinds = None,
        no_hooks: NoHooks = False,
        dry_run: DryRun = False,
        yes: Yes = False,
        lose_volumes: AllowDataLoss = False,
    ) -> Outcome:
        """Take an addon out of the spec, and delete it from the cluster. Custom resources and PVCs stay."""
        from sloth.operations.addons.actions import remove_addon

        work = partial(remove_addon, name=name, kinds=delete_kind or (), hooks=not no_hooks, yes=yes, lose_volumes=lose_volumes)
        return run_destructive(options, work, dry_run=dry_run)
