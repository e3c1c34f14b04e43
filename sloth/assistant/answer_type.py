"""Defines the assistant's answer to a question, which the terminal, the API, the web page and a model all use."""

from __future__ import annotations

from dataclasses import dataclass, replace
from typing import Any

from sloth.fleet.plans.plan import Plan


@dataclass(frozen=True, kw_only=True)
class Answer:
    """An answer to a question. `text` is plain text.

    `data` has the same content for programs, in the format that `kind` names.
    """

    kind: str
    text: str
    data: Any = None
    plans: tuple[Plan, ...] = ()

    def with_evidence(self) -> Answer:
        """Return a copy with the detailed text if the answer is a diagnosis. Return any other answer unchanged."""
        return replace(self, text=self.data.get("details", self.text)) if self.kind in ("diagnosis", "health") else self
