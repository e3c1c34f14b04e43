"""Defines the `sloth plan` command, which previews `sloth up`."""

from __future__ import annotations

from pathlib import Path
from typing import Annotated, Any

import typer

from sloth.model.common_command_options import Options, Outcome
from sloth.runtime.cli_command import SpecFile, SummaryFile, subcommand, take_spec_argument
from sloth.runtime.shared_cli_flags import Targets, output_format_flag, output_path_flag

PlanOutput = Annotated[
    str, output_format_flag("Output format on stdout; or a file for the plan, as with --out.", metavar="text|json|FILE")
]
Out = Annotated[Path | None, output_path_flag("Save the plan to this file, for `sloth up FILE`.")]
ExitCode = Annotated[bool, typer.Option("--exit-code", help="Exit 3 if there are changes, else 0.")]
OrValidate = Annotated[bool, typer.Option("--or-validate", help="Without usable credentials, only check the spec, and exit 0.")]


def register(app: typer.Typer) -> None:
    """Register the command."""

    @subcommand(app, "plan", output=PlanOutput, adapt=adapt)
    def plan(
        options: Options,
        file: SpecFile = None,
        *,
        out: Out = None,
        target: Targets = None,
        exit_code: ExitCode = False,
        summary: SummaryFile = None,
        or_validate: OrValidate = False,
    ) -> Outcome:
        """Show what `sloth up` would change. Changes nothing."""
        from sloth.cluster.plan_action import show_plan

        return show_plan(options, out=out, targets=target or (), exit_code=exit_code, summary=summary, or_validate=or_validate)


def adapt(values: dict[str, Any]) -> None:
    """Convert `FILE` to `--file FILE`, and `-o FILE` to `--out FILE`. Raises typer.BadParameter for other values."""
    take_spec_argument(values)
    word = values["output"]
    if word not in ("text", "json"):
        if not {"/", "."} & set(word):
            raise typer.BadParameter(
                f"`{word}` is neither text nor json; to save to a file, use --out {word}", param_hint="'--output' / '-o'"
            )
        if values["out"] not in (None, Path(word)):
            raise typer.BadParameter("the plan can be saved to one file only", param_hint="'--output' / '-o'")
        values.update(out=Path(word), output="text")
