"""Defines `sloth micro events`, which lists, retries and discards waiting and failed events at the broker."""

from __future__ import annotations

from typing import Annotated

import typer

from sloth.model.common_command_options import Options, Outcome
from sloth.operations.micro.command import Context, Deployed, Kubeconfig, Namespace, require_extra
from sloth.runtime.cli_command import Group, subcommand
from sloth.runtime.shared_cli_flags import AllowDataLoss, dry_run_flag

Numbers = Annotated[list[str] | None, typer.Argument(help="Numbers of failed events.", show_default=False)]
Names = Annotated[list[str], typer.Argument(help="Numbers of failed events, or subscriptions.", show_default=False)]
Everything = Annotated[bool, typer.Option("--all", help="Send all failed events again.")]
WithData = Annotated[bool, typer.Option("--data", help="Show the fields of the failed events too.")]
DryRun = Annotated[bool, dry_run_flag("Show what would be deleted; change nothing.")]


def register(group: typer.Typer) -> None:
    """Add the group `events` and its subcommands."""
    events = typer.Typer(help="List waiting and failed events, and send failed ones again.", no_args_is_help=True, cls=Group)
    group.add_typer(events, name="events")
    _register_list_and_retry(events)
    _register_discard(events)
    require_extra(events)


def _register_list_and_retry(group: typer.Typer) -> None:
    @subcommand(group, "list")
    def list_(
        options: Options,
        *,
        data: WithData = False,
        deployed: Deployed = False,
        namespace: Namespace = "",
        context: Context = "",
        kubeconfig: Kubeconfig = None,
    ) -> Outcome:
        """List how many events wait for each handler, and those that failed: at SLOTH_BROKER, or on a cluster."""
        from sloth.operations.micro.deployment.target_cluster import TargetOptions
        from sloth.operations.micro.query_waiting_and_failed_events import Events

        where = TargetOptions(namespace=namespace, context=context, kubeconfig=kubeconfig)
        return Events(options, where, deployed).show(with_data=data)

    @subcommand(group, "retry")
    def retry(
        options: Options,
        numbers: Numbers = None,
        *,
        everything: Everything = False,
        deployed: Deployed = False,
        namespace: Namespace = "",
        context: Context = "",
        kubeconfig: Kubeconfig = None,
    ) -> Outcome:
        """Send failed events again, each to the handler that failed."""
        from sloth.operations.micro.deployment.target_cluster import TargetOptions
        from sloth.operations.micro.query_waiting_and_failed_events import Events

        where = TargetOptions(namespace=namespace, context=context, kubeconfig=kubeconfig)
        return Events(options, where, deployed).retry(numbers or [], everything=everything)


def _register_discard(group: typer.Typer) -> None:
    @subcommand(group, "discard")
    def discard(
        options: Options,
        names: Names,
        *,
        deployed: Deployed = False,
        namespace: Namespace = "",
        context: Context = "",
        kubeconfig: Kubeconfig = None,
        dry_run: DryRun = False,
        allow_data_loss: AllowDataLoss = False,
    ) -> Outcome:
        """Delete failed events, or the subscription of a removed handler with its waiting events."""
        from sloth.operations.micro.deployment.target_cluster import TargetOptions
        from sloth.operations.micro.query_waiting_and_failed_events import Events

        where = TargetOptions(namespace=namespace, context=context, kubeconfig=kubeconfig)
        return Events(options, where, deployed).discard(names, dry_run=dry_run, is_allowed=allow_data_loss)
