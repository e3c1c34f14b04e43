"""Defines `Cause`, the type of one finding of a diagnosis."""

from __future__ import annotations

from dataclasses import dataclass
from typing import Literal

from sloth.assistant.object_lookup import Target
from sloth.model.finding import Evidence, Finding, create_evidence
from sloth.model.severity import Severity

__all__ = ["Cause", "Evidence", "Weight", "create_evidence"]

# fault: something does not work. choice: a setting that may be meant, such as a cordon; it is a cause only for who asks about
# that object. passing: under way or over, so no cause. suspicion: odd, though Kubernetes sees no failure; a cause only
# where nothing better is proved.
Weight = Literal["fault", "choice", "suspicion", "passing"]


@dataclass(frozen=True, kw_only=True)
class Cause(Finding):
    """A finding of a diagnosis. Only the evidence may quote a log or an `env` value; `summary` and `advice` never do.

    `leads` are the objects to examine next. A cause that is found in such an object replaces this cause.
    """

    severity: Severity = Severity.CRITICAL
    advice: str = ""  # what to do where no plan can
    affects: tuple[str, ...] = ()  # other objects that suffer from it
    pod: Target | None = None  # the pod in which it was seen
    container: str = ""
    leads: tuple[Target, ...] = ()
    weight: Weight = "fault"
    doubt: str = ""  # why it is only possible; empty if it is proved
    guess: str = ""  # a fix that may be right, such as a near name; never a plan
