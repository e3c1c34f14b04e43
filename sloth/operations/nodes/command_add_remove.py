"""`sloth nodes add|remove|replace`: edit the spec, then run `sloth up`."""

from __future__ import annotations

from functools import partial
from typing import TYPE_CHECKING, Annotated

import typer

from sloth.errors import UsageError
from sloth.model.common_command_options import Options, Outcome
from sloth.runtime.cli_command import subcommand
from sloth.runtime.destructive_command_dry_run import run_destructive
from sloth.runtime.shared_cli_flags import AllowDataLoss, DryRun, Yes

if TYPE_CHECKING:
    from sloth.cluster.change.request import ReplacementOrder

Names = Annotated[list[str], typer.Argument(metavar="NODE...", help="Node names from `sloth nodes list`.")]
Pool = Annotated[str, typer.Argument(metavar="POOL", help="A pool in the spec.")]
Count = Annotated[int, typer.Option("--count", min=1, help="Number of nodes to add.")]
AddFirst = Annotated[bool, typer.Option("--add-first", help="Join nodes with new names before the old ones are drained.")]
RemoveFirst = Annotated[bool, typer.Option("--remove-first", help="At a cloud, delete each server without a spare one.")]
KeepVolumes = Annotated[
    bool,
    typer.Option("--keep-volumes", help="Copy the data of local-path PVCs to the new nodes. The old ones are deleted first."),
]


def register(group: typer.Typer) -> None:
    """Add the subcommands `add`, `remove` and `replace`."""

    @subcommand(group, "add")
    def add(
        options: Options,
        pool: Pool,
        *,
        count: Count = 1,
        dry_run: DryRun = False,
        yes: Yes = False,
        lose_volumes: AllowDataLoss = False,
    ) -> Outcome:
        """Raise a pool's count in the spec file, then create the nodes: sloth nodes add work --count 2"""
        from sloth.operations.nodes.action_add_remove import add_nodes

        work = partial(add_nodes, name=pool, count=count, yes=yes, lose_volumes=lose_volumes)
        return run_destructive(options, work, dry_run=dry_run)

    @subcommand(group, "remove")
    def remove(
        options: Options, names: Names, *, dry_run: DryRun = False, yes: Yes = False, lose_volumes: AllowDataLoss = False
    ) -> Outcome:
        """Drain and delete these nodes and lower the spec's count. Their numbers stay free for new nodes."""
        from sloth.operations.nodes.action_add_remove import remove_nodes

        return run_destructive(options, partial(remove_nodes, names=names, yes=yes, lose_volumes=lose_volumes), dry_run=dry_run)

    @subcommand(group, "replace")
    def replace(
        options: Options,
        names: Names,
        *,
        dry_run: DryRun = False,
        yes: Yes = False,
        lose_volumes: AllowDataLoss = False,
        keep_volumes: KeepVolumes = False,
        add_first: AddFirst = False,
        remove_first: RemoveFirst = False,
    ) -> Outcome:
        """Replace these nodes: drain, delete, create again with the same names. Works for every control-plane node."""
        from sloth.model.lost_node_hints import REPLACING_DELETES
        from sloth.operations.nodes.action_add_remove import replace_nodes

        if add_first and (keep_volumes or remove_first):
            other = "--keep-volumes" if keep_volumes else "--remove-first"
            summary = f"--add-first takes new names, but {other} needs a node of the same name"
            hint = f"sloth nodes replace {' '.join(names)} {other}"
            raise UsageError("usage/not-together", summary, detail=REPLACING_DELETES, hint=hint)
        flags: dict[ReplacementOrder, bool] = {"add-first": add_first, "keep-volumes": keep_volumes, "remove-first": remove_first}
        order: ReplacementOrder = next((name for name, is_set in flags.items() if is_set), "default")
        work = partial(replace_nodes, names=names, yes=yes, lose_volumes=lose_volumes, order=order)
        return run_destructive(options, work, dry_run=dry_run)
