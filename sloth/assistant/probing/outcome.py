"""Defines the result of a probe, and the errors for a probe that cannot run."""

from __future__ import annotations

from dataclasses import dataclass

from sloth.errors import UsageError


@dataclass(frozen=True)
class Outcome:
    """The result of a probe. `summary` is sloth's text, and `detail` is the API server's. Neither holds a container's output."""

    works: bool
    summary: str
    detail: str = ""


class ProbeTimeout(UsageError):
    """Raised if a probe was permitted but timed out."""

    def __init__(self, reason: str) -> None:
        super().__init__("assistant/no-probe", reason, hint="sloth ask what is wrong")


def build_probe_error(reason: str, hint: str = "sloth ask what is wrong") -> UsageError:
    return UsageError("assistant/no-probe", reason, hint=hint)
