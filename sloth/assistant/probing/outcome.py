"""What a probe finds, and the error for one that cannot run."""

from __future__ import annotations

from dataclasses import dataclass

from sloth.errors import UsageError


@dataclass(frozen=True)
class Outcome:
    """`summary` is in sloth's words. `detail` is what the API server said. Neither holds output of a container."""

    works: bool
    summary: str
    detail: str = ""


class ProbeTimeout(UsageError):
    """A probe that was allowed, and gave no answer."""

    def __init__(self, reason: str) -> None:
        super().__init__("assistant/no-probe", reason, hint="sloth ask what is wrong")


def refuse(reason: str, hint: str = "sloth ask what is wrong") -> UsageError:
    return UsageError("assistant/no-probe", reason, hint=hint)
