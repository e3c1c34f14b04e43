"""Applies scan exceptions, which accept a finding for a stated reason until a given date."""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import replace
from datetime import date
from fnmatch import fnmatchcase

from sloth.model.spec import ScanException
from sloth.security.finding_types import ScanFinding, ScanReport


def apply_exceptions(report: ScanReport, exceptions: Sequence[ScanException], today: date) -> None:
    """Move the findings that `exceptions` cover to `report.accepted`. Add a note for each expired or unmatched exception."""
    findings = list(report.findings)
    for each in exceptions:
        name = each.check if each.subject == "*" else f"{each.check} for {each.subject}"
        if each.until < today.isoformat():
            report.notes.append(f"The exception of {name} ended on {each.until}.")
        elif not any(_is_finding_covered(each, finding) for finding in findings):
            report.notes.append(f"The exception of {name} matches no finding.")
        else:
            covered = [finding for finding in report.findings if _is_finding_covered(each, finding)]
            report.accepted += [replace(finding, reason=each.reason, until=each.until) for finding in covered]
            report.findings = [finding for finding in report.findings if not _is_finding_covered(each, finding)]


def _is_finding_covered(exception: ScanException, finding: ScanFinding) -> bool:
    pairs = ((finding.check, exception.check), (finding.subject, exception.subject))
    return all(fnmatchcase(text, pattern.replace("[", "[[]").replace("?", "[?]")) for text, pattern in pairs)
