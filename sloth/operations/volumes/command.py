"""`sloth volumes list|reset|restore|adopt`."""

from __future__ import annotations

from functools import partial
from typing import Annotated

import typer

from sloth.errors import UsageError
from sloth.model.common_command_options import Options, Outcome
from sloth.runtime.cli_command import subcommand
from sloth.runtime.destructive_command_dry_run import run_destructive
from sloth.runtime.shared_cli_flags import AllowDataLoss, DryRun, Yes, data_loss_flag

Names = Annotated[
    list[str], typer.Argument(metavar="CLAIM...", help="NAMESPACE/NAME of a PVC, or the name of a volume without one.")
]
Lose = Annotated[bool, data_loss_flag("Also if a backup has the data, or if sloth cannot see that it is gone.")]
Backup = Annotated[
    str, typer.Option("--backup", metavar="NAME", help="Default: the newest backup that has the PVC.", show_default=False)
]
Moment = Annotated[
    str | None,
    typer.Option(
        "--at",
        metavar="TIME",
        help="Take a `postgres` database to this recovery target (default zone: UTC), or `latest`.",
        show_default=False,
    ),
]
Into = Annotated[
    str,
    typer.Option(
        "--into",
        metavar="[NAMESPACE/]NAME",
        help="Create this PVC with the data, and leave the old one alone.",
        show_default=False,
    ),
]
Member = Annotated[
    str | None,
    typer.Option(
        "--path",
        metavar="FILE",
        help="Restore only this file or directory, named from the top of the volume.",
        show_default=False,
    ),
]
NewVolume = Annotated[
    bool, typer.Option("--new-volume", help="On a cloud disk, Longhorn or NFS: fill a new volume, and retain the present one.")
]
Folder = Annotated[str, typer.Argument(metavar="NODE:PATH", help="A stray directory from `sloth volumes list`.")]
Claim = Annotated[str, typer.Argument(metavar="CLAIM", help="NAMESPACE/NAME of the PVC to create.")]


def register(group: typer.Typer) -> None:
    """Add the subcommands of `sloth volumes`."""

    @subcommand(group, "list")
    def list_(options: Options) -> Outcome:
        """List the volumes whose data is on the disks of nodes, and is lost with them."""
        from sloth.operations.volumes.actions import show_volumes

        return show_volumes(options)

    @subcommand(group, "reset")
    def reset(options: Options, names: Names, *, dry_run: DryRun = False, lose_volumes: Lose = False) -> Outcome:
        """Give claims whose data is lost new, empty volumes, and restart their pods."""
        from sloth.operations.volumes.actions import reset_volumes

        return run_destructive(options, partial(reset_volumes, names=names, lose_volumes=lose_volumes), dry_run=dry_run)

    @subcommand(group, "restore")
    def restore(
        options: Options,
        names: Names,
        *,
        backup: Backup = "",
        at: Moment = None,
        into: Into = "",
        path: Member = None,
        new_volume: NewVolume = False,
        yes: Yes = False,
        dry_run: DryRun = False,
        allow_data_loss: AllowDataLoss = False,
    ) -> Outcome:
        """Give claims their data from a backup, on a living node. Data that they have is moved aside."""
        from sloth.operations.volumes.restore import restore_into, restore_path, restore_volumes

        if new_volume and (into or path is not None):
            summary = "--new-volume does not go with --into or --path"
            raise UsageError("usage/not-together", summary, hint="sloth volumes restore --help")
        if path is not None:
            if into or at is not None or len(set(names)) > 1:
                summary = "--path takes one PVC, and does not go with --into or --at"
                raise UsageError("usage/not-together", summary, hint="sloth volumes restore --help")
            pick = partial(restore_path, name=names[0], backup=backup, path=path, allowed=allow_data_loss)
            return run_destructive(options, pick, dry_run=dry_run, accepted=yes or allow_data_loss)
        if into:
            create = partial(restore_into, names=names, backup=backup, claim=into, at=at, allowed=allow_data_loss)
            return run_destructive(options, create, dry_run=dry_run)
        work = partial(restore_volumes, names=names, backup=backup, at=at, allowed=allow_data_loss, new_volume=new_volume)
        return run_destructive(options, work, dry_run=dry_run, accepted=yes or allow_data_loss)

    @subcommand(group, "adopt")
    def adopt(options: Options, folder: Folder, claim: Claim) -> Outcome:
        """Create a claim for a folder that no volume refers to, such as data that a restore has moved aside."""
        from sloth.operations.volumes.create_pvc_for_stray_directory import adopt_folder

        return adopt_folder(options, folder, claim)
