"""Applies all health rules to the data read from a cluster, and collects the findings in a report."""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import dataclass

from sloth.health.autoscaling import list_scaling_nodes
from sloth.health.rule_input_types import View
from sloth.health.rule_registry import RULES
from sloth.model.finding import Finding
from sloth.model.severity import Severity, find_worst_severity


@dataclass(frozen=True, kw_only=True)
class Report:
    """Findings in the order of the rules."""

    findings: Sequence[Finding]
    risks: Sequence[Finding] = ()  # of the rules that do not count for the severity

    @property
    def severity(self) -> Severity:
        """The worst severity."""
        return find_worst_severity(finding.severity for finding in self.findings)

    @property
    def healthy(self) -> bool:
        """Whether everything was read and is healthy."""
        return self.severity == Severity.HEALTHY

    @property
    def problems(self) -> list[Finding]:
        """All findings that are not healthy, the worst first."""
        bad = [finding for finding in self.findings if finding.severity != Severity.HEALTHY]
        return sorted(bad, key=lambda finding: -finding.severity)


def assess_health(view: View) -> Report:
    """Apply every rule that fits this kind of cluster."""
    findings: list[Finding] = []
    risks: list[Finding] = []
    for rule in RULES:
        if rule.applies_to(view):
            (findings if rule.counts else risks).extend(rule.apply(view))
    scaling = list_scaling_nodes(view)  # half set up, as they should be
    return Report(findings=[each for each in findings if scaling.isdisjoint(each.subject.split())], risks=risks)
