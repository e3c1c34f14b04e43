"""Defines when a backup is overdue: after its schedule has missed two runs. `due.awk` applies the same rule on the nodes."""

from __future__ import annotations

from sloth.model.cron_to_systemd_calendar import list_runs_before

MISSED_RUNS = 2
GRACE_SECONDS = 300  # seconds that a run has to store its backup before it counts as missed
UNSCHEDULED_DAYS = 7


def compute_overdue_cutoff(schedule: str, now: float) -> int:
    """Return the time before which a backup is overdue, in Unix seconds. Raises ValueError for an invalid schedule."""
    if schedule:
        runs = list_runs_before(schedule, now - GRACE_SECONDS, MISSED_RUNS)
        if len(runs) == MISSED_RUNS:
            return runs[-1]
    return int(now) - UNSCHEDULED_DAYS * 86400  # also for a schedule that never fires, such as one for 30 February
