"""`sloth backup restore`: restore the data of a backup, or of one surviving control-plane node."""

from __future__ import annotations

from functools import partial
from typing import Annotated

import typer

from sloth.errors import UsageError
from sloth.model.common_command_options import Options, Outcome
from sloth.runtime.cli_command import subcommand
from sloth.runtime.destructive_command_dry_run import run_destructive
from sloth.runtime.shared_cli_flags import AllowDataLoss, DryRun, Yes

Name = Annotated[
    str, typer.Argument(metavar="[NAME]", help="Name from `sloth backup list`. Default: the newest.", show_default=False)
]
Survivor = Annotated[
    str,
    typer.Option(
        "--survivor",
        metavar="NODE",
        help="After a lost quorum: continue with the data of this control-plane node instead of a backup.",
        show_default=False,
    ),
]
Namespaces = Annotated[
    list[str] | None,
    typer.Option("--namespace", "-n", metavar="NAME", help="Bring back only what this namespace lacks, with its volumes."),
]
Overwrite = Annotated[bool, typer.Option("--overwrite", help="With --namespace: also replace objects that differ; never PVCs.")]


def register(group: typer.Typer) -> None:
    """Register the subcommand."""

    @subcommand(group, "restore")
    def restore(
        options: Options,
        name: Name = "",
        *,
        survivor: Survivor = "",
        namespace: Namespaces = None,
        overwrite: Overwrite = False,
        yes: Yes = False,
        dry_run: DryRun = False,
        allow_data_loss: AllowDataLoss = False,
    ) -> Outcome:
        """Restore a backup onto existing or new machines, whose data is moved aside; or restore one namespace."""
        if namespace or overwrite:
            from sloth.operations.backup.namespace.restore_action import Request, restore_namespace

            chosen = _choose_namespace(namespace or [], survivor)
            request = Request(namespace=chosen, backup=name, overwrite=overwrite, allow_data_loss=allow_data_loss)
            accepted = yes or allow_data_loss
            return run_destructive(options, partial(restore_namespace, request=request), dry_run=dry_run, accepted=accepted)
        from sloth.operations.backup.action_restore import restore_backup

        work = partial(restore_backup, name=name, survivor=survivor, yes=False, allow_data_loss=allow_data_loss)
        return run_destructive(options, work, dry_run=dry_run, accepted=yes or allow_data_loss)


def _choose_namespace(names: list[str], survivor: str) -> str:
    """Return the one namespace to restore.

    Raises UsageError: an empty name, as from an unset variable, must never mean the whole cluster.
    """
    if len(names) != 1 or not names[0]:
        summary = "--namespace takes the name of one namespace" if names else "--overwrite needs --namespace"
        raise UsageError("usage/not-together", summary, hint="sloth backup restore --help")
    if survivor:
        raise UsageError("usage/not-together", "--namespace cannot be combined with --survivor", hint="leave --survivor out")
    return names[0]
