"""`sloth images`: bring images to the nodes without a registry."""

from __future__ import annotations

from functools import partial
from typing import Annotated

import typer

from sloth.model.common_command_options import Options, Outcome
from sloth.runtime.cli_command import subcommand
from sloth.runtime.destructive_command_dry_run import run_destructive
from sloth.runtime.shared_cli_flags import DryRun, Nodes, data_loss_flag

Images = Annotated[list[str], typer.Argument(metavar="IMAGE...", help="Images of this machine's container engine, or archives.")]
Name = Annotated[str, typer.Argument(metavar="IMAGE", help="An image from `sloth images list`.")]
Announce = Annotated[bool, data_loss_flag("List the copies first. The command needs no consent.")]


def register(group: typer.Typer) -> None:
    """Add the subcommands of `sloth images`."""

    @subcommand(group, "load")
    def load(options: Options, images: Images, *, node: Nodes = None) -> Outcome:
        """Copy images to all nodes, also to later ones: sloth images load shop:dev"""
        from sloth.operations.images.actions import load_images

        return load_images(options, images, node or ())

    @subcommand(group, "list")
    def list_(options: Options) -> Outcome:
        """List loaded images and the nodes that have them."""
        from sloth.operations.images.actions import list_images

        return list_images(options)

    @subcommand(group, "remove")
    def remove(
        options: Options, image: Name, *, node: Nodes = None, dry_run: DryRun = False, allow_data_loss: Announce = False
    ) -> Outcome:
        """Delete a loaded image from the nodes."""
        from sloth.operations.images.actions import remove_image

        work = partial(remove_image, image=image, nodes=node or ())
        return run_destructive(options, work, dry_run=dry_run, accepted=allow_data_loss)
