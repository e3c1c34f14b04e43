"""Defines the commands `sloth propose` and `sloth reconcile`."""

from __future__ import annotations

import sys
import time
from dataclasses import asdict, replace
from functools import partial
from typing import TYPE_CHECKING, Annotated, Literal

import typer

from sloth.model.common_command_options import Options, Outcome
from sloth.runtime.cli_command import subcommand
from sloth.runtime.duration_option import DurationOption
from sloth.runtime.execute_and_print_outcome import show_outcome
from sloth.runtime.shared_cli_flags import dry_run_flag

if TYPE_CHECKING:
    from sloth.gitops.open_pull_request import Proposal

Digest = Annotated[
    str, typer.Argument(metavar="[DIGEST]", help="A waiting plan. Default: the edits of the checkout.", show_default=False)
]
Publish = Annotated[bool, typer.Option("--pr", help="Push a branch and open the pull request, or update it.")]
Title = Annotated[str, typer.Option("--title", help="Title of the commit and of a new pull request.", show_default=False)]
Branch = Annotated[
    str, typer.Option("--branch", help="Branch of the pull request. Default: sloth/CLUSTER/….", show_default=False)
]
DryRun = Annotated[bool, dry_run_flag("Show what would be applied; change nothing.")]
Watch = Annotated[bool, typer.Option("--watch", "-w", help="Repeat until Ctrl-C.")]
Every = Annotated[float, DurationOption("--every", min="1s", max="7d", help="Time between runs with --watch or --timer.")]
Timer = Annotated[
    Literal["print", "install"] | None,
    typer.Option("--timer", help="Print or install systemd units that repeat it.", show_default=False),
]
Accept = Annotated[
    str,
    typer.Option("--accept", metavar="COMMIT", help="Apply this commit although the history was rewritten.", show_default=False),
]
PruneBackups = Annotated[
    bool, typer.Option("--prune-backups", help="Also delete the backups that spec.backup.keep does not keep.")
]
Approved = Annotated[str, typer.Option("--approved", hidden=True)]  # by `sloth approve`: the digest of the outcome
Repeated = Annotated[
    bool, typer.Option("--repeated", help="Read a cloud only for a new commit or when it is due, as --watch does.")
]


def register(app: typer.Typer) -> None:
    """Register the commands."""

    @subcommand(app, "propose")
    def propose(
        options: Options, digest: Digest = "", *, publish: Publish = False, title: Title = "", branch: Branch = ""
    ) -> Outcome:
        """Turn a change of the spec or of manifests into a pull request with its plan. Without --pr, only show it."""
        from sloth.gitops.open_pull_request import propose_files

        changes = None
        if digest:
            from sloth.cli.select_assistant_cluster import run_in_cluster
            from sloth.fleet.plans.propose import load_plan_and_fix
            from sloth.runtime.load_spec_and_state import cluster_name

            fix = run_in_cluster(options, "record", cluster_name(options), "", partial(load_plan_and_fix, prefix=digest))[1]
            changes, title = fix.changes, title or fix.title
        proposal = propose_files(options, changes, title=title, branch=branch, publish=publish)
        return Outcome(
            "Proposal", data=asdict(proposal), text=_format_proposal(proposal, options), warnings=tuple(proposal.warnings)
        )

    @subcommand(app, "reconcile")
    def reconcile(
        options: Options,
        *,
        dry_run: DryRun = False,
        watch: Watch = False,
        every: Every = 60.0,
        timer: Timer = None,
        accept: Accept = "",
        prune_backups: PruneBackups = False,
        repeated: Repeated = False,
        approved: Approved = "",
    ) -> Outcome:
        """Make the cluster what its branch in Git says. What removes a node or a volume waits for `sloth approve`."""
        from sloth.errors import UsageError

        if timer and (watch or dry_run or accept):
            raise UsageError(
                "usage/not-together",
                "--timer goes only with --every and --prune-backups",
                hint=f"sloth reconcile --timer {timer}",
            )
        if timer:
            from sloth.gitops.reconcile_systemd_timer import set_up_timer

            return set_up_timer(options, every, install=timer == "install", prune=prune_backups)
        from sloth.gitops.reconcile_loop import reconcile_once, reconcile_repeatedly
        from sloth.gitops.throttle_cloud_reads import ReconcileThrottle

        once = partial(reconcile_once, options, dry_run=dry_run, accept=accept, approved=approved, prune=prune_backups)
        if watch:
            throttle = ReconcileThrottle(options=options, run=once)
            return Outcome("", exit=reconcile_repeatedly(throttle, every, partial(_print_reconcile_result, options), time.sleep))
        # A dry run must not pass for the round that has applied a commit.
        if repeated and not (dry_run or accept or approved):
            return ReconcileThrottle(options=options, run=once, saves=True)()
        return once()


def _print_reconcile_result(options: Options, result: Outcome | Exception) -> None:
    from sloth.runtime.show_errors import report_error

    if isinstance(result, Outcome):
        show_outcome(options, replace(result, text=f"{time.strftime('%Y-%m-%d %H:%M:%S')}\n{result.text}"))
    else:
        report_error(result, options)
    sys.stdout.flush()


def _format_proposal(proposal: Proposal, options: Options) -> str:
    from shlex import join

    lines = [
        proposal.title,
        f"{proposal.branch} → {proposal.base} of {proposal.repository}",
        *(f"  {x}" for x in proposal.files),
        "",
    ]
    lines += proposal.lines or ([] if proposal.warnings else ["nothing changes in the cluster"])
    lines += [f"not compared: {each}" for each in proposal.warnings]
    lines += [f"needs an approval after the merge: {each}" for each in proposal.risks]
    if proposal.url:
        return "\n".join([*lines, "", f"pull request {proposal.number} {proposal.state}: {proposal.url}"])
    return "\n".join([*lines, "", "nothing was pushed", f"next: {join(['sloth', *options.command, '--pr'])}"])
