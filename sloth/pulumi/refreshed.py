"""Preserves values set outside sloth in a stack that refreshes on every run: that of a managed cluster or a DNS name."""

from __future__ import annotations

from collections.abc import Callable
from dataclasses import replace

from sloth.model.cloud_drift import DriftRules
from sloth.pulumi.additions import find_entries, live_resources
from sloth.pulumi.drift import Policy, find_tolerated
from sloth.pulumi.events import Report
from sloth.pulumi.keeping import correct_stored
from sloth.pulumi.program import Adjustments, declaring
from sloth.pulumi.stack import EngineStack


def compare_refreshed(stack: EngineStack, declare: Callable[[], None], rules: DriftRules) -> tuple[Report, Adjustments]:
    """Return the changes to sloth's own values, and the adjustments with which `up` keeps all others. Raises SlothError."""
    plain = Adjustments()
    report = stack.preview(declaring(declare, None, plain))
    correct_stored(stack, report, plain.marks)
    tolerated = find_tolerated(report, Policy(marks=plain.marks))
    entries = find_entries(rules, live_resources(report))
    others = replace(plain, ignored=tolerated.ignored, kept=tolerated.kept, entries=entries)
    report.kept |= {change.name for change in report.changes.values() if tolerated.covers(change)}
    report.changes = {urn: change for urn, change in report.changes.items() if not tolerated.covers(change)}
    # What remains may only follow from a change that is ignored now.
    if entries or (report.changes and tolerated):
        report = stack.preview(declaring(declare, None, others))
    return report, others
