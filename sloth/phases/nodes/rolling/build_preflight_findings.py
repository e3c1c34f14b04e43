"""Builds the findings of the checks before an upgrade or update. The checks are listed in docs/reference/upgrade.md."""

from __future__ import annotations

from sloth.model.finding import Finding
from sloth.model.severity import Severity

_LEVELS = {Severity.CRITICAL: "blocks", Severity.UNKNOWN: "unknown", Severity.WARNING: "warns"}


def build_blocker(check: str, text: str, hint: str) -> Finding:
    """Build a finding that blocks the operation."""
    return _build_finding(Severity.CRITICAL, check, text, hint)


def build_unknown_finding(check: str, text: str, hint: str) -> Finding:
    """Build a finding for a check whose result could not be determined."""
    return _build_finding(Severity.UNKNOWN, check, text, hint)


def build_warning(check: str, text: str, hint: str) -> Finding:
    """Build a finding that is only a warning."""
    return _build_finding(Severity.WARNING, check, text, hint)


def get_severity_label(finding: Finding) -> str:
    """Return the finding's severity as plans print it."""
    return _LEVELS[finding.severity]


def finding_to_json(finding: Finding) -> dict[str, str]:
    """Convert a finding to its representation in a plan's JSON."""
    return {"level": get_severity_label(finding), "check": finding.code, "text": finding.summary, "hint": finding.hint}


def _build_finding(severity: Severity, check: str, text: str, hint: str) -> Finding:
    return Finding(code=check, severity=severity, subject="", summary=text, hint=hint)
