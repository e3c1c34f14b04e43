"""Maps `spec.maintenance` to AKS's upgrade channels and planned maintenance, within the limits that the Pulumi SDK documents."""

from __future__ import annotations

from collections.abc import Iterator
from typing import Any

from sloth.api import MaintenanceSpec, ManagedPlan, SlothError, not_possible, read_recurrence, window_problems

_WEEKDAYS = ("Sunday", "Monday", "Tuesday", "Wednesday", "Thursday", "Friday", "Saturday")


def check_maintenance(maintenance: MaintenanceSpec) -> Iterator[SlothError]:
    """Yield an error for each maintenance setting that AKS does not support."""
    if problems := window_problems(maintenance, "AKS"):
        yield from problems
        return
    if maintenance.duration % 3600:
        hint = f"set duration: {maintenance.duration // 3600:.0f}h"
        yield not_possible("spec.maintenance.duration", "a window of AKS lasts whole hours", hint)
    when = read_recurrence(maintenance.window)
    if len(when.weekdays) + len(when.days) > 1:
        text = "a window of AKS opens daily, on one day of the week, or on one day of the month"
        yield not_possible("spec.maintenance.window", text, 'use for example "0 3 * * 0"')


def build_maintenance_properties(plan: ManagedPlan) -> dict[str, Any]:
    """Return the cluster's properties for automatic updates. By default, AKS installs node images but no Kubernetes patches."""
    maintenance = plan.maintenance
    if maintenance is None:
        return {"automatic_upgrade_channel": "patch"} if plan.maintains_itself else {}
    when = read_recurrence(maintenance.window)
    window: dict[str, Any] = {"frequency": "Daily", "interval": 1, "duration": int(maintenance.duration // 3600)}
    window |= {"start_time": f"{when.hour:02d}:{when.minute:02d}", "utc_offset": "+00:00"}
    if when.weekdays:
        window |= {"frequency": "Weekly", "day_of_week": _WEEKDAYS[when.weekdays[0]]}
    elif when.days:
        window |= {"frequency": "AbsoluteMonthly", "day_of_month": when.days[0]}
    return {
        "automatic_upgrade_channel": "patch" if "patches" in maintenance.updates else None,
        "node_os_upgrade_channel": "NodeImage" if "os" in maintenance.updates else "None",
        "maintenance_window_auto_upgrade": window,
        "maintenance_window_node_os": window,
    }
