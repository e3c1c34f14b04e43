"""Shorthand constructors for the findings of `sloth health`. An area is a row of the table in docs/reference/health.md."""

from __future__ import annotations

from dataclasses import dataclass

from sloth.model.change import Mend, RunOperation
from sloth.model.finding import Finding
from sloth.model.severity import Severity


@dataclass(frozen=True)
class Repair:
    """An operation of sloth that fixes a finding: as a command for people, and as data for plans and buttons."""

    command: str
    fix: Mend


def build_repair(command: str, title: str, verb: str, **values: object) -> Repair:
    """Build the fix for a finding, as a command and as an operation.

    `verb` and `values` name an operation and its values, as defined in sloth/fleet/plans/allowed_operations.py.
    """
    return Repair(command, Mend(title=title, changes=(RunOperation(verb=verb, values=values),)))


UP = build_repair("sloth up", "Bring the nodes back to the spec with `sloth up`", "up")
RECOVER = build_repair("sloth recover", "Repair the nodes with `sloth recover`", "recover")
RENEW = build_repair("sloth certs rotate", "Renew the certificates", "certs-rotate")
BACK_UP = build_repair("sloth backup create", "Back up now", "backup")


def healthy(area: str, subject: str, summary: str) -> Finding:
    return build_finding(Severity.HEALTHY, area, subject, summary, "", code="ok")


def warning(area: str, subject: str, summary: str, then: str | Repair, *, code: str) -> Finding:
    """Return a finding for a subject that works, but needs attention."""
    return build_finding(Severity.WARNING, area, subject, summary, then, code=code)


def unknown(area: str, subject: str, summary: str, then: str | Repair, *, code: str = "not-read") -> Finding:
    """Return a finding for a subject that could not be read."""
    return build_finding(Severity.UNKNOWN, area, subject, summary, then, code=code)


def critical(area: str, subject: str, summary: str, then: str | Repair, *, code: str) -> Finding:
    """Return a finding for a subject that does not work."""
    return build_finding(Severity.CRITICAL, area, subject, summary, then, code=code)


def build_finding(severity: Severity, area: str, subject: str, summary: str, then: str | Repair, *, code: str) -> Finding:
    """Build a finding. `then` is the hint or the fix that tells the user what to do next."""
    hint, fix = (then.command, then.fix) if isinstance(then, Repair) else (then, None)
    return Finding(code=code, severity=severity, area=area, subject=subject, summary=summary, hint=hint, fix=fix)
