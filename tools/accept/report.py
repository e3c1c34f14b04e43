"""Collects the results of a run, and writes them without secrets."""

from __future__ import annotations

import time
from collections.abc import Callable
from dataclasses import dataclass, field
from pathlib import Path
from textwrap import indent
from typing import Literal

from sloth.operations.support.redact import redact_text
from tools.accept.commands import Failed, Stopped, say

Result = Literal["passed", "failed", "interrupted"]


@dataclass(frozen=True)
class Step:
    """One check that ran."""

    title: str
    result: Result
    seconds: float
    evidence: str


@dataclass
class Report:
    """The results so far. `left` is None until the provider has said what is left."""

    facts: dict[str, str]
    delete_command: str
    steps: list[Step] = field(default_factory=list)
    left: list[str] | None = None

    def record(self, title: str, check: Callable[[], str]) -> bool:
        """Run a check, note its result, and return whether it passed."""
        say(f"==> {title}")
        start = time.monotonic()
        result: Result = "failed"
        try:
            evidence = check()
            result = "passed"
        except Stopped:
            evidence = "stopped by a signal"
            result = "interrupted"
        except Failed as error:
            evidence = str(error)
        except Exception as error:  # such as output that is not JSON: the cluster must still be deleted
            evidence = f"{type(error).__name__}: {error}"
        self.steps.append(Step(title, result, time.monotonic() - start, redact_text(evidence)))
        return result == "passed"

    @property
    def result(self) -> Result:
        results = {step.result for step in self.steps}
        if self.left != [] or "failed" in results:
            return "failed"
        if "interrupted" in results:
            return "interrupted"
        return "passed"

    def render(self) -> str:
        """Return the report as Markdown."""
        lines = [f"# Acceptance run: {self.result}", ""]
        lines += [f"- {name}: {value}" for name, value in self.facts.items()]
        for step in self.steps:
            lines += ["", f"## {step.title}: {step.result} ({step.seconds:.0f} s)", "", indent(step.evidence, "    ")]
        lines += ["", "## What is left", "", *self._describe_left(), ""]
        return redact_text("\n".join(lines))

    def write(self, file: Path) -> None:
        file.parent.mkdir(parents=True, exist_ok=True)
        file.write_text(self.render(), "utf-8")

    def _describe_left(self) -> list[str]:
        if self.left == []:
            return ["Nothing is left."]
        advice = ["", "To delete the cluster:", "", f"    {self.delete_command}"]
        if self.left is None:
            return ["Unknown. Resources may still exist and cost money.", *advice]
        return ["`sloth down` left these, which may cost money:", "", *(f"- {name}" for name in self.left), *advice]
