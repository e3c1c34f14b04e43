"""`sloth plan`: preview `sloth up`."""

from __future__ import annotations

from pathlib import Path
from typing import Annotated, Any

import typer

from sloth.model.options import Options, Outcome
from sloth.runtime.command import SummaryFile, Targets, verb

PlanOutput = Annotated[
    str,
    typer.Option(
        "--output", "-o", metavar="text|json|FILE", help="Output format on stdout; or a file for the plan, as with --out."
    ),
]
Out = Annotated[Path | None, typer.Option("--out", help="Save the plan to this file, for `sloth up FILE`.", show_default=False)]
Json = Annotated[bool, typer.Option("--json", help="Same as --output json.")]
ExitCode = Annotated[bool, typer.Option("--exit-code", help="Exit 3 if there are changes, else 0.")]


def register(app: typer.Typer) -> None:
    """Add the verb."""

    @verb(app, "plan", output=PlanOutput, adapt=adapt)
    def plan(
        options: Options,
        *,
        out: Out = None,
        target: Targets = None,
        json: Json = False,
        exit_code: ExitCode = False,
        summary: SummaryFile = None,
    ) -> Outcome:
        """Preview `sloth up`: machines, mesh, steps on every node, Kubernetes. Changes nothing."""
        from sloth.cluster.plan_action import show_plan

        return show_plan(options, out=out, targets=target or (), exit_code=exit_code, summary=summary)


def adapt(values: dict[str, Any]) -> None:
    """Convert `-o FILE` to `--out FILE`, and `--json` to `-o json`. Raises typer.BadParameter for other values."""
    word = values["output"]
    if word not in ("text", "json"):
        if not {"/", "."} & set(word):
            raise typer.BadParameter(
                f"`{word}` is neither text nor json; to save to a file, use --out {word}", param_hint="'--output' / '-o'"
            )
        if values["out"] not in (None, Path(word)):
            raise typer.BadParameter("the plan can be saved to one file only", param_hint="'--output' / '-o'")
        values.update(out=Path(word), output="text")
    if values["json"]:
        values["output"] = "json"
