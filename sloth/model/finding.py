"""Defines findings: the results of checks, shared by every part of sloth that reports whether something is healthy."""

from __future__ import annotations

from dataclasses import dataclass
from typing import Any

from sloth.model.change import Mend, RunOperation
from sloth.model.redaction import redact
from sloth.model.severity import Severity

_LONGEST = 500


@dataclass(frozen=True, kw_only=True)
class Evidence:
    """A quoted fact. Texts of `log` and `env` may hold secrets.

    `source` is `event`, `status`, `spec`, `log`, `env` or `node`, or `effect` for a consequence of the cause.
    """

    source: str
    text: str


@dataclass(frozen=True)
class Part:
    """A Kubernetes object of an application. `kind` is written as in `Deployment`."""

    kind: str
    namespace: str
    name: str

    def __str__(self) -> str:
        return f"{self.kind} {self.namespace}/{self.name}"


@dataclass(frozen=True, kw_only=True)
class Finding:
    """The result of one check. Programs decide by `code`, `severity` and `fix`; the texts are for people, and may change."""

    code: str  # stable, as in `disk-full`; `ok` if healthy
    severity: Severity
    subject: str  # a node, a pair of nodes, an object; "" = the whole cluster
    summary: str
    area: str = ""  # the group of checks, such as `etcd`
    evidence: tuple[Evidence, ...] = ()
    fix: Mend | None = None  # becomes a plan or a button
    hint: str = ""  # what to type next
    nodes: tuple[str, ...] = ()  # if all of these are down, it only follows from that
    about: Part | None = None  # the object in which the cause shows
    brief: str = ""  # a few words for a list of applications, as in `Responds with 200`
    follows: str = ""  # the code of the finding that causes this one
    endangers_restore: bool = True  # for the area `backup`, as its rule declares

    @property
    def operation(self) -> RunOperation | None:
        """The fix, if it is one of sloth's operations."""
        first = self.fix.changes[0] if self.fix else None
        return first if isinstance(first, RunOperation) else None

    def as_dict(self) -> dict[str, Any]:
        """Return the finding as a row of JSON output."""
        return {
            "area": self.area,
            "subject": self.subject,
            "severity": self.severity.word,
            "summary": self.summary,
            "hint": self.hint,
            "code": self.code,
            "evidence": [{"source": fact.source, "text": fact.text} for fact in self.evidence],
            "fix": self.fix.title if self.fix else "",
            **({"follows": self.follows} if self.follows else {}),
            **({} if self.endangers_restore else {"endangers_restore": False}),
        }


def create_evidence(source: str, *texts: str) -> tuple[Evidence, ...]:
    """Create redacted evidence from the non-empty `texts`.

    A long text loses its middle, because Go's errors end with the reason.
    """
    half = _LONGEST // 2
    return tuple(
        Evidence(source=source, text=text if len(text) <= _LONGEST else f"{text[:half]} … {text[-half:]}")
        for text in (redact(each.strip()) for each in texts)  # half a secret would not be recognized
        if text
    )
