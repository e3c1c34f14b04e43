"""`sloth backup create`: create an encrypted backup on a control-plane node, and store it at the backup location."""

from __future__ import annotations

from typing import Annotated

import typer

from sloth.errors import UsageError
from sloth.model.common_command_options import Options, Outcome
from sloth.runtime.cli_command import subcommand

Volumes = Annotated[bool, typer.Option("--volumes", help="Back up the PVCs too. This is the default.")]
NoVolumes = Annotated[bool, typer.Option("--no-volumes", help="Skip all PVCs, even those of databases.")]
Claims = Annotated[
    list[str] | None, typer.Option("--claim", metavar="NAMESPACE/NAME", help="Back up this PVC; * is any text. Repeatable.")
]
Excluded = Annotated[
    list[str] | None,
    typer.Option("--exclude-claim", metavar="NAMESPACE/NAME", help="Back up PVCs, but not this one. Repeatable."),
]
Stop = Annotated[bool, typer.Option("--stop", help="Stop the workloads of --claim during the backup.")]
Before = Annotated[str, typer.Option("--before", metavar="COMMAND", help="Run this with sh in the pods of --claim first.")]
After = Annotated[str, typer.Option("--after", metavar="COMMAND", help="Run this in them afterwards, also after a failure.")]
Container = Annotated[
    str, typer.Option("--container", metavar="NAME", help="Run them in this container. Default: the one that mounts the PVC.")
]


def register(group: typer.Typer) -> None:
    """Register the subcommand."""

    @subcommand(group, "create")
    def create(
        options: Options,
        *,
        volumes: Volumes = False,
        no_volumes: NoVolumes = False,
        claim: Claims = None,
        exclude_claim: Excluded = None,
        stop: Stop = False,
        before: Before = "",
        after: After = "",
        container: Container = "",
    ) -> Outcome:
        """Create an encrypted backup of etcd, the cluster's keys and the PVCs."""
        from sloth.operations.backup.action_create import create_backup
        from sloth.operations.backup.manual.volume_flags import VolumeFlags

        if no_volumes and (volumes or claim or exclude_claim):
            summary = "--no-volumes cannot be combined with --volumes, --claim or --exclude-claim"
            raise UsageError("usage/not-together", summary, hint="sloth backup create --help")
        flags = VolumeFlags(
            claims=tuple(claim or ()),
            exclude=tuple(exclude_claim or ()),
            stop=stop,
            before=before,
            after=after,
            container=container,
        )
        return create_backup(options, volumes=not no_volumes, flags=flags)
