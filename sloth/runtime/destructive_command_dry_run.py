"""Runs a destructive command, either for real or as a dry run.

Both modes call the same function. In a dry run, the function's runs get dry-run adapters, and confirmation questions are recorded
instead of asked. The function calls `end_dry_run` before the first change that no adapter simulates, such as a change to a file.
"""

from __future__ import annotations

import shlex
from collections.abc import Callable, Mapping, Sequence
from contextlib import suppress
from dataclasses import dataclass, replace
from typing import TYPE_CHECKING, Any

from sloth.model import shared_cli_flag_names
from sloth.model.common_command_options import Options, Outcome
from sloth.model.dry_run_report import DryRunReport
from sloth.model.user_interaction import AcceptingUser

if TYPE_CHECKING:
    from pathlib import Path

    from sloth.errors import SlothError
    from sloth.model.progress_event_types import Event, EventListener

_STEPS_SHOWN = 8  # of a phase; the JSON has all


class _DryRunEnded(BaseException):
    """Ends a dry run early. It is not an Exception, so that no handler before the command mistakes it for a failure."""


class _DryRunUser(AcceptingUser):
    """The user of a dry run."""

    def make_listeners(self) -> list[EventListener]:
        return [_DryRunNoteFilter(view) for view in super().make_listeners()]


@dataclass
class _DryRunNoteFilter:
    """Hides the notes that follow a predicted change: "work-1 was rebooted" is not true in a dry run."""

    view: EventListener
    has_predicted: bool = False

    def take(self, event: Event) -> None:
        if event.kind == "phase-started":
            self.has_predicted = False
        self.has_predicted = self.has_predicted or event.changed
        if event.kind != "note" or not self.has_predicted:
            self.view.take(event)

    def close(self) -> None:
        self.view.close()


def run_destructive(options: Options, work: Callable[[Options], Outcome], *, dry_run: bool, accepted: bool = False) -> Outcome:
    """Run `work` for real or as a dry run, and raise its errors. `work` must not skip its confirmation in a dry run.

    `accepted`: the question is printed instead of asked.
    """
    if dry_run:
        return _run_dry_run(options, work)
    return work(accept_losses(options) if accepted else options)


def accept_losses(options: Options) -> Options:
    """Return the options with a user that prints each question and answers yes."""

    def show(question: str) -> None:
        options.user.notify(question.removesuffix("Continue?").rstrip())

    return replace(options, user=AcceptingUser(options.user, show))


def end_dry_run(options: Options, *lines: str) -> None:
    """End a dry run here; `lines` say what the real run does next. Does nothing in a real run."""
    if options.dry_run is not None:
        options.dry_run.add("\n".join(lines))
        raise _DryRunEnded


def refuse_summary_in_dry_run(summary: Path | None, *, dry_run: bool) -> None:
    """Raise UsageError for a `--summary` that a dry run would not write."""
    from sloth.errors import UsageError

    if summary and dry_run:
        raise UsageError("usage/not-together", "this dry run cannot be combined with --summary", hint="leave --summary out")


def _run_dry_run(options: Options, work: Callable[[Options], Outcome]) -> Outcome:
    """Run `work` as a dry run. A refusal that `--allow-data-loss` would lift becomes part of the result.

    Any other error is raised, as in a real run.
    """
    from sloth.errors import ManyErrors, SlothError

    report = DryRunReport()
    try:
        with suppress(_DryRunEnded):
            work(replace(options, dry_run=report, user=_DryRunUser(options.user, report.add)))
    except (SlothError, ManyErrors) as error:
        if isinstance(error, SlothError) and (
            error.code == "addons/data-loss" or shared_cli_flag_names.ALLOW_DATA_LOSS in error.hint
        ):
            return _build_dry_run_outcome(options, report, error)
        if report.lines:
            options.user.notify("\n".join(report.lines))
        raise
    return _build_dry_run_outcome(options, report, None)


def _build_dry_run_outcome(options: Options, report: DryRunReport, refusal: SlothError | None) -> Outcome:
    words = [word for word in options.command if word not in shared_cli_flag_names.DRY_RUN]
    lines = [*report.lines, *_format_steps(report.steps)] or ["nothing to change"]
    data: dict[str, Any] = {"lines": report.lines, "steps": report.steps, "refusal": None}
    if refusal:
        data["refusal"] = {"code": refusal.code, "summary": refusal.summary, "detail": refusal.detail}
        lines = [*report.lines] or refusal.detail.splitlines()
        lines.append(
            f"without {shared_cli_flag_names.ALLOW_DATA_LOSS}, the real run is refused ({refusal.code}): {refusal.summary}"
        )
        words = [
            *words[: _end_of_options(words)],
            shared_cli_flag_names.ALLOW_DATA_LOSS,
            *shared_cli_flag_names.DRY_RUN,
            *words[_end_of_options(words) :],
        ]
    text = "\n".join([*lines, "dry run: nothing was changed", f"next: {shlex.join(['sloth', *words])}"])
    return Outcome("DryRun", data=data, text=text, warnings=tuple(report.warnings))


def _end_of_options(words: Sequence[str]) -> int:
    return words.index("--") if "--" in words else len(words)


def _format_steps(steps: Sequence[Mapping[str, Any]]) -> list[str]:
    """Format the steps as lines below their phases. A step that runs on several nodes gets one line."""
    phases: dict[str, dict[str, list[str]]] = {}
    for step in steps:
        nodes = phases.setdefault(step["phase"], {}).setdefault(step["title"], [])
        if step["node"] and step["node"] not in nodes:
            nodes.append(step["node"])
    lines = []
    for phase, titles in phases.items():
        listed = [f"{', '.join(nodes)}: {title}" if nodes else title for title, nodes in titles.items()]
        shown = [line for at, line in enumerate(listed) if at < _STEPS_SHOWN or "delete" in line]
        more = [f"and {len(listed) - len(shown)} more"] if len(shown) < len(listed) else []
        lines += [f"{phase}:", *(f"  {line}" for line in (*shown, *more))]
    return lines
