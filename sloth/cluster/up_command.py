"""Defines the `sloth up` command, which creates or updates the cluster."""

from __future__ import annotations

import dataclasses
import os
from collections.abc import Mapping
from functools import partial
from pathlib import Path
from typing import Annotated, Any

import typer

from sloth.errors import StateError, UsageError
from sloth.model.common_command_options import YAML_SUFFIXES, Options, Outcome
from sloth.runtime.cli_command import SummaryFile, subcommand, take_spec_argument
from sloth.runtime.destructive_command_dry_run import refuse_summary_in_dry_run, run_destructive
from sloth.runtime.shared_cli_flags import AllowDataLoss, RestoredSecrets, Targets, dry_run_flag, yes_flag

PlanFile = Annotated[
    Path | None,
    typer.Argument(metavar="[FILE]", help="Cluster spec; or a plan of `sloth plan --out`, which is applied exactly or refused."),
]
DryRun = Annotated[bool, dry_run_flag("Show the changes only, like `sloth plan`.")]
Replace = Annotated[
    list[str] | None,
    typer.Option(
        "--replace",
        metavar="NODE",
        help="Replace this node, or this pool of a managed cluster; can be repeated.",
        show_default=False,
    ),
]
RemoveFirst = Annotated[
    bool, typer.Option("--remove-first", help="Remove old nodes before new ones are created, where there is no room for both.")
]
TrustImport = Annotated[
    bool, typer.Option("--trust-import", help="Go on with an imported state that the cluster cannot confirm.")
]
Yes = Annotated[bool, yes_flag("Remove nodes that are no longer in the spec without a confirmation.")]


def register(app: typer.Typer) -> None:
    """Register the command."""

    @subcommand(app, "up", adapt=_adapt_file_argument)
    def up(
        options: Options,
        *,
        plan: PlanFile = None,
        dry_run: DryRun = False,
        yes: Yes = False,
        lose_volumes: AllowDataLoss = False,
        target: Targets = None,
        replace: Replace = None,
        remove_first: RemoveFirst = False,
        trust_import: TrustImport = False,
        restore_secret: RestoredSecrets = None,
        summary: SummaryFile = None,
    ) -> Outcome:
        """Create or update the cluster as the spec says. You can run it again at any time."""
        from sloth.cluster.create_or_update_cluster import bring_up

        options = dataclasses.replace(options, restored_secrets=frozenset(restore_secret or ()))
        if dry_run and plan is None and not replace and not remove_first:
            from sloth.cluster.plan_action import show_plan

            return show_plan(options, targets=target or (), summary=summary)
        only_plans = dry_run and not replace and not remove_first
        alone = remove_first and not replace  # with `--replace`, the flag only sets the order of that replacement
        _refuse_conflicting_options(
            plan, {"--dry-run": only_plans, "--remove-first": alone, "--target": target, "--replace": replace}
        )
        refuse_summary_in_dry_run(summary, dry_run=dry_run)
        if trust_import:
            _refuse_conflicting_options(plan, {"--trust-import": True})
            if dry_run:
                raise UsageError("usage/not-together", "--trust-import and --dry-run cannot be combined", hint="sloth plan")
        work = partial(
            bring_up,
            yes=yes,
            lose_volumes=lose_volumes,
            plan=plan,
            targets=target or (),
            to_replace=replace or (),
            remove_first=remove_first,
            summary=summary,
        )
        if trust_import:
            from sloth.cluster.check_imported_state import accept_import

            accept_import(options, replace or ())
        try:
            return run_destructive(options, work, dry_run=dry_run)
        except StateError as error:
            if plan is not None and error.code == "state/outdated-import":
                error.waiver = None  # confirming would add --trust-import, which cannot be combined with a saved plan
            raise


def _adapt_file_argument(values: dict[str, Any]) -> None:
    """Treat the file argument as the spec, unless the file is a saved plan.

    The file name matters only if the content is ambiguous.
    """
    if (path := values["plan"]) is None:
        return
    from sloth.config.detect_spec_or_plan_file import find_file_kind
    from sloth.runtime.find_spec_files import find_nearest_spec

    kind = find_file_kind(path)
    may_be_lost_plan = not os.path.isfile(path) and (values["files"] or values["cluster"] or find_nearest_spec())
    is_named_like_spec = str(path) == "-" or (path.suffix in YAML_SUFFIXES and not may_be_lost_plan)
    if kind != "plan" and (kind or is_named_like_spec):
        take_spec_argument(values, "plan")


def _refuse_conflicting_options(plan: Path | None, others: Mapping[str, object]) -> None:
    given = [name for name, value in others.items() if value]
    if plan is not None and given:
        raise UsageError(
            "usage/plan-and-more",
            f"a plan file cannot be combined with {given[0]}",
            hint=f"sloth up {plan}",
        )
    if len(given) > 1:
        raise UsageError(
            "usage/not-together", f"{' and '.join(given)} cannot be combined", hint=f"fill in `sloth up {given[-1]} NODE`"
        )
