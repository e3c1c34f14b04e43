"""`sloth kube diff`: what `apply` would change."""

from __future__ import annotations

from pathlib import Path
from typing import Annotated

from sloth.cli.kube.cluster_and_user_options import KubeTarget
from sloth.cli.kube.declare_subcommands import Option, verb
from sloth.cli.kube.manifest_sources import ManifestOptions
from sloth.cli.kube.verbs.apply import (
    Allowlist,
    Every,
    Force,
    How,
    Labels,
    Manager,
    Prune,
    PruneGuarded,
    Recreate,
    ServerSide,
    SetName,
    TakeOver,
    show_plan,
)
from sloth.cli.kube.write_options import Validate, WriteOptions
from sloth.model.common_command_options import Outcome

Out = Annotated[Path | None, Option("--out", help="Save the plan to this file, for `apply FILE`.")]


@verb("diff", "sloth kube diff -f app.yaml", many=True)
def diff(
    target: KubeTarget,
    *,
    given: ManifestOptions,
    set_name: SetName = "",
    labels: Labels = "",
    force: Force = False,
    recreate: Recreate = False,
    prune: Prune = False,
    prune_guarded: PruneGuarded = False,
    every: Every = False,
    allowlist: Allowlist = None,
    manager: Manager = "",
    take_over: TakeOver = None,
    validate: Validate = "strict",
    out: Out = None,
    server_side: ServerSide = None,
) -> Outcome:
    """Show what `apply` would change, field by field. Values of Secrets are masked."""
    how = How(
        set_name,
        force=force,
        recreate=recreate,
        prune=prune or prune_guarded,
        guarded=prune_guarded,
        every=every,
        allowlist=tuple(allowlist or ()),
        take_over=tuple(take_over or ()),
        server_side=server_side,
        writing=WriteOptions(manager=manager, validate=validate),
        labels=labels,
    )
    return show_plan(target, given.sources(target, set_name), how, out)
