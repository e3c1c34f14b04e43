"""Converts a health report into a command's outcome, whose exit code follows the report's severity."""

from __future__ import annotations

from collections.abc import Callable
from typing import TYPE_CHECKING, Any

from sloth.model.common_command_options import Options, Outcome

if TYPE_CHECKING:
    from sloth.errors import KubernetesError
    from sloth.health.run_rules_and_report import Report
    from sloth.model.finding import Finding


def build_health_outcome(kind: str, data: dict[str, Any], report: Report, show: Callable[[Options], None]) -> Outcome:
    """Build a command's outcome with the severity's exit code. Warnings stay warnings; worse findings become errors."""
    from sloth.errors import ManyErrors
    from sloth.model.severity import Severity

    bad = [finding for finding in report.problems if finding.severity > Severity.WARNING]
    errors = [_finding_to_error(finding) for finding in bad]
    failure = errors[0] if len(errors) == 1 else ManyErrors("the cluster has problems", errors) if errors else None
    warnings = tuple(_format_finding(finding) for finding in report.problems if finding.severity == Severity.WARNING)
    return Outcome(kind, data=data, show=show, exit=report.severity.exit, warnings=warnings, failure=failure)


def _format_finding(finding: Finding) -> str:
    return f"{finding.area} {finding.subject}: {finding.summary}".replace(" :", ":")


def _finding_to_error(finding: Finding) -> KubernetesError:
    from sloth.errors import KubernetesError
    from sloth.model.severity import Severity

    code = "health/unknown" if finding.severity == Severity.UNKNOWN else "health/critical"
    error = KubernetesError(code, _format_finding(finding), where=finding.subject, hint=finding.hint or "sloth health")
    error.exit = finding.severity.exit
    return error
