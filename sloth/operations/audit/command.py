"""`sloth audit`: show and verify the log of changes."""

from __future__ import annotations

from typing import Annotated

import typer

from sloth.model.options import Options, Outcome
from sloth.runtime.command import verb

Last = Annotated[int, typer.Option("--last", min=0, help="Number of entries, newest last; 0 shows all.")]
OfCluster = Annotated[str, typer.Option("--of", help="Only this cluster: name of the context, or server.", show_default=False)]
Kind = Annotated[str, typer.Option("--kind", help="Only this kind: configmaps, deployments.apps.", show_default=False)]
Name = Annotated[str, typer.Option("--name", help="Only objects with this name.", show_default=False)]
Plan = Annotated[
    str, typer.Option("--plan", help="Only calls of the plan with this digest, or a prefix of it.", show_default=False)
]
Failed = Annotated[bool, typer.Option("--failed", help="Only calls that failed or whose result is unknown.")]
Wet = Annotated[bool, typer.Option("--no-dry-runs", help="Omit dry runs.")]
Anchor = Annotated[
    str, typer.Option("--contains", help="Require the line with this hash, which an earlier verify printed.", show_default=False)
]


def register(group: typer.Typer) -> None:
    """Add the verbs of the group."""

    @verb(group, "show")
    def show(
        options: Options,
        *,
        last: Last = 50,
        of: OfCluster = "",
        kind: Kind = "",
        name: Name = "",
        plan: Plan = "",
        failed: Failed = False,
        no_dry_runs: Wet = False,
    ) -> Outcome:
        """List the calls that could change a cluster, with user and result."""
        from sloth.operations.audit.actions import Wanted, show_entries

        return show_entries(options, Wanted(last, of, kind, name, plan, failed, no_dry_runs))

    @verb(group, "verify")
    def verify(options: Options, contains: Anchor = "") -> Outcome:
        """Check the log for changed, moved or deleted lines, and name the first one."""
        from sloth.operations.audit.actions import verify_log

        return verify_log(options, contains)
