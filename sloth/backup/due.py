"""Defines when a backup is overdue: after its schedule has missed two runs. `due.awk` applies the same rule on the nodes."""

from __future__ import annotations

from sloth.model.calendar import runs_before

MISSED_RUNS = 2
GRACE = 300  # seconds that a run has to store its backup before it counts as missed
UNSCHEDULED_DAYS = 7


def due_time(schedule: str, now: float) -> int:
    """Return the time before which a backup is overdue, in Unix seconds. Raises ValueError for an invalid schedule."""
    if schedule:
        runs = runs_before(schedule, now - GRACE, MISSED_RUNS)
        if len(runs) == MISSED_RUNS:
            return runs[-1]
    return int(now) - UNSCHEDULED_DAYS * 86400  # also for a schedule that never fires, such as one for 30 February
