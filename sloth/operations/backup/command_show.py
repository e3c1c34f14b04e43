"""`sloth backup show`: the contents and the state of one backup."""

from __future__ import annotations

from typing import Annotated

import typer

from sloth.errors import UsageError
from sloth.model.common_command_options import Options, Outcome
from sloth.runtime.cli_command import subcommand
from sloth.runtime.shared_cli_flags import secrets_flag

Name = Annotated[
    str, typer.Argument(metavar="[NAME]", help="Name from `sloth backup list`. Default: the newest.", show_default=False)
]
Objects = Annotated[bool, typer.Option("--objects", help="Print its Kubernetes objects as YAML.")]
Namespace = Annotated[
    str, typer.Option("--namespace", "-n", metavar="NAME", help="Print only the objects of this namespace.", show_default=False)
]
Kinds = Annotated[list[str] | None, typer.Option("--kind", metavar="KIND", help="Print only objects of this kind. Repeatable.")]
ObjectName = Annotated[
    str, typer.Option("--name", metavar="NAME", help="Print only objects of this name; * is any text.", show_default=False)
]
ShowSecrets = Annotated[bool, secrets_flag("Print the values of Secrets, too.")]


def register(group: typer.Typer) -> None:
    """Register the subcommand."""

    @subcommand(group, "show")
    def show(
        options: Options,
        name: Name = "",
        *,
        objects: Objects = False,
        namespace: Namespace = "",
        kind: Kinds = None,
        object_name: ObjectName = "",
        show_secrets: ShowSecrets = False,
    ) -> Outcome:
        """Show the state of a backup, its PVCs and their sizes, and what is missing; or print its objects."""
        if objects:
            from sloth.operations.backup.action_show_objects import Filter, show_objects

            wanted = Filter(namespace=namespace, kinds=kind or (), name=object_name)
            return show_objects(options, name, wanted, show_secrets=show_secrets)
        if namespace or kind or object_name or show_secrets:
            summary = "--namespace, --kind, --name and --show-secrets need --objects"
            raise UsageError("usage/not-together", summary, hint="add --objects")
        from sloth.operations.backup.action_show import show_backup

        return show_backup(options, name)
