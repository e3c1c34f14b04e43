"""Reports the last run of `sloth maintain` and the next window, and checks that maintenance runs continue."""

from __future__ import annotations

import time
from collections.abc import Iterator
from dataclasses import dataclass

from sloth import registry
from sloth.health.finding_constructors import UP, unknown, warning
from sloth.health.rule_input_types import View
from sloth.model.finding import Finding
from sloth.model.maintenance_settings import MAINTENANCE_STATE_FILE, MAINTENANCE_TIMER
from sloth.model.maintenance_state import MaintenanceState, find_unfinished_job, parse_newest_state
from sloth.model.text_formatting import format_age, make_printable

AREA = "maintenance"
PROBE = f"""[ ! -s {MAINTENANCE_STATE_FILE} ] || sed 's/^/round.state=/' {MAINTENANCE_STATE_FILE}
timer=missing
[ ! -e /etc/systemd/system/{MAINTENANCE_TIMER} ] || timer=$(systemctl is-active {MAINTENANCE_TIMER} 2>/dev/null)
echo "round.timer=${{timer:-unread}}"
"""
_OVERDUE = 3600  # seconds


@dataclass(frozen=True, kw_only=True)
class Rounds:
    """The time of the last maintenance run and the start of the next window, in Unix seconds, or null."""

    last_round: int | None
    by: str
    next_window: int | None
    summary: str


def read_maintenance_state(view: View) -> MaintenanceState:
    """Return the newest maintenance state among those on this computer and on the control-plane nodes."""
    return parse_newest_state([view.local_round, *(text for _, text in view.spoken("round.state"))])


def is_updating_hosts(view: View) -> bool:
    """Return whether a recent maintenance run has begun to update hosts, and will continue unattended."""
    state = read_maintenance_state(view)
    is_recent = view.spec.has_rounds and view.now - state.at < _OVERDUE
    return find_unfinished_job(view.record) == "os" and is_recent and state.jobs[:1] == ["os"] and not state.halt


def describe_maintenance_runs(view: View) -> Rounds | None:
    """Return the maintenance status for `status` and the web UI; None if the cluster has no maintenance runs."""
    state, maintenance = read_maintenance_state(view), view.spec.maintenance
    if not (view.spec.has_rounds or state.at):
        return None
    if (service := registry.managed(view.spec.kubernetes.distribution)) and not service.updates_images:
        maintenance = None  # that cloud has no window
    parts = [f"{_describe_last_run(view, state.at)} by {make_printable(state.by)}" if state.at else "no maintenance run yet"]
    if maintenance and (start := maintenance.find_open_window(view.now)):
        parts.append(f"window open until {_format_time(start + maintenance.duration)}")
    if next_window := maintenance.find_next_window(view.now) if maintenance else None:
        parts.append(f"next window {_format_time(next_window)}")
    return Rounds(last_round=state.at or None, by=state.by, next_window=next_window, summary=", ".join(parts))


def summarize_maintenance(view: View) -> str:
    """Summarize the last maintenance run and the next window in part of a line; "" if the cluster has no maintenance runs."""
    runs = describe_maintenance_runs(view)
    if runs is None:
        return ""
    parts = [_describe_last_run(view, runs.last_round) if runs.last_round else "no maintenance run yet"]
    if runs.next_window:
        parts.append(time.strftime("next window %a %d %b %H:%M UTC", time.gmtime(runs.next_window)))
    return ", ".join(parts)


def _describe_last_run(view: View, at: int) -> str:
    return f"last maintenance run {format_age(max(0, int(view.now) - at))} ago"


def check_maintenance(view: View) -> Iterator[Finding]:
    """Check that maintenance runs continue, and that their messages are delivered."""
    state, spec = read_maintenance_state(view), view.spec
    yield from _check_timers(view, state)
    since = state.at or (view.record.history.at if view.record.round_key else 0)  # the timer may never have worked
    if not (since and spec.has_rounds):
        return
    busy_until = state.window + spec.maintenance.duration if state.jobs and spec.maintenance else 0
    if view.now - max(since, busy_until) > _OVERDUE and not view.managed:  # there, the user sets the pace
        summary = f"maintenance runs have stopped: there was none for {format_age(int(view.now) - since)}"
        yield warning(AREA, "", summary, "sloth explain rounds-stopped", code="rounds-stopped")
    if state.outbox and spec.notify.url:
        yield warning(AREA, "", "the webhook has not accepted the last message", "sloth maintain --test", code="message-unsent")


def _check_timers(view: View, state: MaintenanceState) -> Iterator[Finding]:
    is_run_elsewhere = view.now - state.at < _OVERDUE and state.by not in view.names
    if not view.spec.has_rounds or is_run_elsewhere:
        return
    for name, timer in view.spoken("round.timer"):  # no node of a managed cluster is probed
        if timer == "unread":
            yield unknown(
                AREA, name, "cannot read its maintenance timer", f"sloth ssh {name} -- systemctl status {MAINTENANCE_TIMER}"
            )
        elif timer != "active":
            summary = f"its maintenance timer is {'missing' if timer == 'missing' else 'stopped'}"
            yield warning(AREA, name, summary, UP, code="rounds-not-scheduled")


def _format_time(seconds: float) -> str:
    return time.strftime("%a %Y-%m-%d %H:%M UTC", time.gmtime(seconds))
