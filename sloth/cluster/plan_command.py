"""`sloth plan`: preview `sloth up`."""

from __future__ import annotations

from collections.abc import Sequence
from pathlib import Path
from typing import Annotated, Any

import typer

from sloth.model.options import Options, Outcome
from sloth.runtime.command import SummaryFile, Targets, verb

CHANGES = 3  # exit code of --exit-code when there is something to do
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


def show_plan(
    options: Options,
    *,
    out: Path | None = None,
    targets: Sequence[str] = (),
    exit_code: bool = False,
    summary: Path | None = None,
) -> Outcome:
    """Run the flow of `up` with rehearsing adapters and show the changes. Raises SlothError."""
    from sloth.cluster.plan_file import check_target, save
    from sloth.cluster.rehearsal import rehearse, saved
    from sloth.cluster.summary import plan_lines
    from sloth.cluster.summary_file import write_summary
    from sloth.engine.plan_data import changes
    from sloth.runtime.spec import load

    with write_summary(summary, "plan") as page:
        if out:
            check_target(out)
        loaded = load(options)
        page.cluster = loaded.spec.name
        found = rehearse(options, loaded, targets)
        data: dict[str, Any] = dict(found.data)
        if out:
            plan = saved(loaded, revision=found.revision, version=found.version, data=found.data, world=found.world)
            data["saved"] = {"file": str(out), "digest": save(out, plan)}
        page.lines = plan_lines(data)
    code = CHANGES if exit_code and changes(data) else 0
    return Outcome("Plan", data=data, show=lambda chosen: _show(data, chosen), exit=code)


def _show(data: dict[str, Any], options: Options) -> None:
    from sloth.cluster.plan_table import plan

    plan(data, options)
