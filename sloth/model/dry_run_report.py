"""The report in which a dry run collects its results."""

from __future__ import annotations

from dataclasses import dataclass, field
from typing import Any


@dataclass
class DryRunReport:
    """A dry run's results, filled while the command runs.

    A run with a report in its options uses dry-run adapters and no lock.
    """

    lines: list[str] = field(default_factory=list)  # what the real run would list, or ask about
    steps: list[dict[str, Any]] = field(default_factory=list)  # as `RunContext.planned` returns them
    warnings: list[str] = field(default_factory=list)

    def add(self, text: str) -> None:
        """Add the lines of a list or confirmation prompt, without the final "Continue?"."""
        lines = text.removesuffix("Continue?").rstrip().splitlines()
        self.lines += [line for line in lines if line not in self.lines]
