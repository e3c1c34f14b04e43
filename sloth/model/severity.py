"""Severities and their exit codes."""

from __future__ import annotations

from collections.abc import Iterable
from enum import IntEnum


class Severity(IntEnum):
    """The severity of a finding, from good to bad. Unknown is worse than a warning, because it can hide anything."""

    HEALTHY = 0
    WARNING = 1
    UNKNOWN = 2
    CRITICAL = 3

    @property
    def word(self) -> str:
        """The name in texts and JSON."""
        return self.name.lower()

    @property
    def exit(self) -> int:
        """The exit code of `status` and `health` (docs/reference/exit-codes.md)."""
        return _EXIT[self]


_EXIT = {Severity.HEALTHY: 0, Severity.WARNING: 4, Severity.UNKNOWN: 5, Severity.CRITICAL: 15}


def find_worst_severity(severities: Iterable[Severity]) -> Severity:
    """The worst severity; unknown for an empty list."""
    return max(severities, default=Severity.UNKNOWN)
