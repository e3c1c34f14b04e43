"""Previews `up`: the work of `sloth plan`."""

from __future__ import annotations

from collections.abc import Sequence
from pathlib import Path
from typing import Any

from sloth.cluster.plan_file import check_target, save
from sloth.cluster.rehearsal import rehearse, saved
from sloth.cluster.summary import plan_lines
from sloth.cluster.summary_file import write_summary
from sloth.engine.plan_data import changes, leaves_drift
from sloth.model.options import Options, Outcome
from sloth.runtime.spec import load

CHANGES = 3  # exit code of --exit-code when there is something to do


def show_plan(
    options: Options,
    *,
    out: Path | None = None,
    targets: Sequence[str] = (),
    exit_code: bool = False,
    summary: Path | None = None,
) -> Outcome:
    """Run the flow of `up` with rehearsing adapters and show the changes. Raises SlothError."""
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
        page.lines = [*plan_lines(data), *(line for text in found.warnings for line in ("", f"**Warning:** {text}"))]
    code = CHANGES if exit_code and (changes(data) or leaves_drift(data)) else 0
    return Outcome("Plan", data=data, warnings=found.warnings, show=lambda chosen: _show(data, chosen), exit=code)


def _show(data: dict[str, Any], options: Options) -> None:
    from sloth.cluster.plan_table import plan

    plan(data, options)
