"""Converts `spec.maintenance` to GKE's recurring maintenance window.

Source: cloud.google.com, "Configure maintenance windows and exclusions".
"""

from __future__ import annotations

from collections.abc import Iterator
from datetime import UTC, datetime, timedelta

from sloth.api import MaintenanceSpec, SlothError, not_possible, read_recurrence, window_problems

_WEEKDAYS = ("SU", "MO", "TU", "WE", "TH", "FR", "SA")
_MIN_HOURS = 48  # in any 92 days; four hours a week are enough


def check_maintenance(maintenance: MaintenanceSpec) -> Iterator[SlothError]:
    """Yield an error for each maintenance setting that GKE does not support."""
    if set(maintenance.updates) != {"os", "patches"}:
        text = "GKE always installs patches of Kubernetes together with new images of nodes"
        yield not_possible("spec.maintenance.updates", text, "remove spec.maintenance.updates")
    if problems := window_problems(maintenance, "GKE"):
        yield from problems
        return
    days = read_recurrence(maintenance.window).days
    if days and 3 * sum(day <= 28 for day in days) * maintenance.duration < _MIN_HOURS * 3600:
        text = f"GKE needs windows of {_MIN_HOURS} hours together in any 92 days"
        yield not_possible("spec.maintenance.window", text, 'use a weekly window, such as "0 3 * * 0"')


def build_recurring_window(maintenance: MaintenanceSpec) -> dict[str, str]:
    """Return Pulumi's `recurring_window` for the maintenance window. The date only sets when the recurrence begins."""
    when = read_recurrence(maintenance.window)
    start = datetime(2024, 1, 1, when.hour, when.minute, tzinfo=UTC)
    end = start + timedelta(seconds=maintenance.duration)
    rule = "FREQ=DAILY"
    if when.weekdays:
        rule = f"FREQ=WEEKLY;BYDAY={','.join(_WEEKDAYS[day] for day in when.weekdays)}"
    elif when.days:
        rule = f"FREQ=MONTHLY;BYMONTHDAY={','.join(map(str, when.days))}"
    return {"start_time": f"{start:%Y-%m-%dT%H:%M:%SZ}", "end_time": f"{end:%Y-%m-%dT%H:%M:%SZ}", "recurrence": rule}
