"""`sloth audit`: show and verify the log of changes, and show the API servers' logs."""

from __future__ import annotations

from typing import Annotated

import typer

from sloth.model.common_command_options import Options, Outcome
from sloth.runtime.cli_command import subcommand

Last = Annotated[int, typer.Option("--last", min=0, help="Number of entries, newest last; 0 shows all, with --api 1000.")]
OfCluster = Annotated[str, typer.Option("--of", help="Only this cluster: name of the context, or server.", show_default=False)]
Kind = Annotated[str, typer.Option("--kind", help="Only this kind: configmaps, deployments.apps.", show_default=False)]
Name = Annotated[str, typer.Option("--name", help="Only objects with this name.", show_default=False)]
Plan = Annotated[
    str, typer.Option("--plan", help="Only calls of the plan with this digest, or a prefix of it.", show_default=False)
]
Failed = Annotated[bool, typer.Option("--failed", help="Only calls that failed or whose result is unknown.")]
NoDryRuns = Annotated[bool, typer.Option("--no-dry-runs", help="Omit dry runs.")]
Api = Annotated[bool, typer.Option("--api", help="Show the requests that the cluster's API servers have logged.")]
User = Annotated[str, typer.Option("--user", help="Only this user, also where somebody acted as them.", show_default=False)]
Namespace = Annotated[str, typer.Option("--namespace", "-n", help="Only objects in this namespace.", show_default=False)]
Since = Annotated[str, typer.Option("--since", help="Only from then on: 1d, 90m, 2026-03-01T09:30 (UTC).", show_default=False)]
Until = Annotated[str, typer.Option("--until", help="Only before then, in the same forms.", show_default=False)]
Anchor = Annotated[
    str, typer.Option("--contains", help="Require the line with this hash, which an earlier verify printed.", show_default=False)
]


def register(group: typer.Typer) -> None:
    """Register the subcommands of `sloth audit`."""

    @subcommand(group, "show")
    def show(
        options: Options,
        *,
        api: Api = False,
        last: Last = 50,
        user: User = "",
        since: Since = "",
        until: Until = "",
        namespace: Namespace = "",
        of: OfCluster = "",
        kind: Kind = "",
        name: Name = "",
        plan: Plan = "",
        failed: Failed = False,
        no_dry_runs: NoDryRuns = False,
    ) -> Outcome:
        """List the changes made from this computer, with author and result; with --api, everybody's requests."""
        from sloth.operations.audit.filters import AuditFilter, parse_time

        times = parse_time("--since", since), parse_time("--until", until)
        wanted = AuditFilter(last, of, kind, name, plan, failed, no_dry_runs, user, namespace, *times)
        for doubt in wanted.list_doubts():
            options.user.warn(doubt)
        if api:
            from sloth.operations.audit.show_api_log import show_api_log

            return show_api_log(options, wanted)
        from sloth.operations.audit.actions import show_entries

        return show_entries(options, wanted)

    @subcommand(group, "verify")
    def verify(options: Options, contains: Anchor = "") -> Outcome:
        """Check the log for changed, moved or deleted lines, and name the first one."""
        from sloth.operations.audit.actions import verify_log

        return verify_log(options, contains)
