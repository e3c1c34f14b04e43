"""Compares a stack that refreshes on every run with its cloud, and preserves the values that were set outside sloth.

The stacks of managed clusters and of DNS names refresh on every run.
"""

from __future__ import annotations

from collections.abc import Callable
from dataclasses import replace

from sloth.model.cloud_drift import DriftRules
from sloth.pulumi.build_stack_program import Adjustments, build_program_from_function
from sloth.pulumi.decide_which_drift_to_undo import Policy, find_tolerated_drift
from sloth.pulumi.find_externally_added_resources import find_added_entries, get_live_resources
from sloth.pulumi.preserve_external_values import correct_stored_inputs
from sloth.pulumi.stack import PulumiStack
from sloth.pulumi.translate_progress_events import Report


def compare_refreshed_stack(stack: PulumiStack, declare: Callable[[], None], rules: DriftRules) -> tuple[Report, Adjustments]:
    """Return the changes to sloth's own values, and the adjustments with which `up` keeps all others. Raises SlothError."""
    plain = Adjustments()
    report = stack.preview(build_program_from_function(declare, None, plain))
    correct_stored_inputs(stack, report, plain.marks)
    tolerated = find_tolerated_drift(report, Policy(marks=plain.marks))
    entries = find_added_entries(rules, get_live_resources(report))
    others = replace(plain, ignored=tolerated.ignored, kept=tolerated.kept, entries=entries)
    report.kept |= {change.name for change in report.changes.values() if tolerated.covers(change)}
    report.changes = {urn: change for urn, change in report.changes.items() if not tolerated.covers(change)}
    # What remains may only follow from a change that is ignored now.
    if entries or (report.changes and tolerated):
        report = stack.preview(build_program_from_function(declare, None, others))
    return report, others
