"""`sloth nodes cordon|uncordon|drain|reboot`: work on single nodes through a control-plane node."""

from __future__ import annotations

from functools import partial
from typing import Annotated

import typer

from sloth.model.common_command_options import Options, Outcome
from sloth.operations.nodes.command_add_remove import Names
from sloth.runtime.cli_command import subcommand
from sloth.runtime.destructive_command_dry_run import run_destructive
from sloth.runtime.duration_option import DurationOption
from sloth.runtime.shared_cli_flags import DryRun, data_loss_flag

Timeout = Annotated[
    float | None,
    DurationOption(
        "--timeout", empty_is_zero=True, help="Timeout for the drain of each node. Default: the pool's drainTimeout, or 5m."
    ),
]
Force = Annotated[
    list[str] | None,
    typer.Option(
        "--force-budget",
        metavar="NAMESPACE/NAME",
        help="Delete the pods of this disruption budget on the node although it allows no eviction; can be repeated.",
        show_default=False,
    ),
]
LosePods = Annotated[bool, data_loss_flag("Also evict pods that nothing manages. They are listed first, and do not come back.")]
Outage = Annotated[bool, typer.Option("--accept-outage", help="Proceed even if etcd loses quorum while the node is down.")]


def register(group: typer.Typer) -> None:
    """Add the subcommands `cordon`, `uncordon`, `drain` and `reboot`."""

    @subcommand(group, "cordon")
    def cordon(options: Options, names: Names) -> Outcome:
        """Mark nodes as unschedulable."""
        from sloth.operations.nodes.action_cordon_drain_reboot import cordon_nodes

        return cordon_nodes(options, names)

    @subcommand(group, "uncordon")
    def uncordon(options: Options, names: Names) -> Outcome:
        """Mark nodes as schedulable again, and cancel their unfinished removal or replacement."""
        from sloth.operations.nodes.action_cordon_drain_reboot import uncordon_nodes

        return uncordon_nodes(options, names)

    @subcommand(group, "drain")
    def drain(
        options: Options,
        names: Names,
        *,
        timeout: Timeout = None,
        force_budget: Force = None,
        dry_run: DryRun = False,
        allow_data_loss: LosePods = False,
    ) -> Outcome:
        """Evict all pods from these nodes, one node after the other. They stay cordoned."""
        from sloth.operations.nodes.action_cordon_drain_reboot import drain_nodes

        work = partial(drain_nodes, names=names, seconds=timeout or 0.0, force=force_budget or (), lose_pods=allow_data_loss)
        return run_destructive(options, work, dry_run=dry_run)

    @subcommand(group, "reboot")
    def reboot(
        options: Options,
        names: Names,
        *,
        timeout: Timeout = None,
        force_budget: Force = None,
        accept_outage: Outage = False,
        dry_run: DryRun = False,
        allow_data_loss: LosePods = False,
    ) -> Outcome:
        """Drain and reboot these nodes, one at a time, and uncordon each when it is Ready."""
        from sloth.operations.nodes.action_cordon_drain_reboot import reboot_nodes

        work = partial(
            reboot_nodes,
            names=names,
            seconds=timeout or 0.0,
            force=force_budget or (),
            accept_outage=accept_outage,
            lose_pods=allow_data_loss,
        )
        return run_destructive(options, work, dry_run=dry_run)
