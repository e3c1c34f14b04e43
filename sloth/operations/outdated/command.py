"""`sloth outdated`: compare pinned versions with their projects' releases."""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import replace
from functools import partial
from typing import Annotated

import typer

from sloth.model.common_command_options import Options, Outcome
from sloth.runtime.cli_command import subcommand

All = Annotated[bool, typer.Option("--all", help="Check all distributions, addons and installed clouds, not only the spec's.")]
ExitCode = Annotated[bool, typer.Option("--exit-code", help="Exit with 3 if something has a newer release.")]
_COLUMNS = ("kind", "name", "pinned", "patch", "newest")


def register(app: typer.Typer) -> None:
    """Add the command `sloth outdated`."""

    @subcommand(app, "outdated")
    def outdated(options: Options, *, everything: All = False, exit_code: ExitCode = False) -> Outcome:
        """List pinned tools, images, addons, databases, engine plugins and Python packages that have a newer release."""
        from sloth.operations.outdated.actions import list_outdated

        outcome = list_outdated(options, everything=everything, exit_code=exit_code)
        return replace(outcome, show=partial(_print_outcome, outcome))


def _print_outcome(outcome: Outcome, options: Options) -> None:
    from sloth.runtime.show_errors import report_error

    typer.echo("\n".join([_format_outdated_table(outcome.data["pins"]), *outcome.data.get("managed", {}).get("notes", ())]))
    for warning in outcome.warnings:
        typer.echo(f"warning: {warning}", err=True)
    if outcome.failure:
        report_error(outcome.failure, options)


def _format_outdated_table(rows: Sequence[dict[str, str]]) -> str:
    from sloth.kube.plain_table import align_columns

    old = [[row[column] or "-" for column in _COLUMNS] for row in rows if row["newest"]]
    table = [align_columns([[column.upper() for column in _COLUMNS], *old])] if old else []
    if any(row["newest"] and row["kind"] == "database" for row in rows):
        table.append('To update a database, set its `version` to the newer release, such as "18.2", and run `sloth up`.')
    return "\n".join([*table, f"{sum(not row['error'] for row in rows)} checked, {len(old)} with a newer release"])
