"""Phase: read the state of the backup timers on control-plane nodes."""

from __future__ import annotations

from dataclasses import dataclass, field, replace
from typing import Any

from sloth.backup.remove_systemd_timer import SEND, UNIT
from sloth.backup.scripts import RUN
from sloth.backup.volume_selection import get_scheduled_selection
from sloth.model.cluster_run_snapshot import Cluster
from sloth.model.node_step_types import Ask, Do, Script, Step, run_steps
from sloth.model.phase_and_request_types import Each, PhaseRun
from sloth.phases.unreachable import mark_stopped_unreachable

# The times of a timer are printed as dates, empty or `n/a` where there is none (systemctl(1), show).
# In UTC, because the date of uutils takes a zone such as CST for that of another country.
_WHEN = (
    f'when() {{ t=$(TZ=UTC systemctl show -p "$1" --value {UNIT}.timer 2>/dev/null); '
    'case $t in ""|n/a) echo 0 ;; *) date -d "$t" +%s ;; esac; }'
    "; echo last $(when LastTriggerUSec); echo next $(when NextElapseUSecRealtime)"
)


@dataclass(frozen=True)
class ReadTimers:
    """A phase that reads the backup timer of every control-plane node. Fails for a node that lacks the backup directory."""

    seen: dict[str, dict[str, Any]] = field(default_factory=dict)  # node -> what its timer says
    title: str = "Read the timers"

    def run(self, cluster: Cluster) -> PhaseRun:
        """Query the reachable control-plane nodes in parallel."""
        backup = cluster.spec.backup
        checks: list[Step] = [_MOUNTED] if backup.schedule and backup.to.startswith("file:") else []
        scripts = {node.name: _query_timer(checks) for node in cluster.answering_control_plane}
        self.seen.update((yield Each(title=self.title, scripts=scripts)))
        if get_scheduled_selection(backup):
            cluster = mark_stopped_unreachable(cluster)
        else:  # workers have no part in it
            servers = {lease.name for lease in cluster.record.leases if lease.role == "control-plane"}
            cluster = mark_stopped_unreachable(replace(cluster, stopped=cluster.stopped & servers))
        return cluster.with_waiting("its part in the schedule", cluster.silent)


def _query_timer(checks: list[Step]) -> Script[dict[str, Any]]:
    results = yield from run_steps([*checks, *_build_timer_query()])
    return parse_timer_state(results[-1].out)


_MOUNTED = Do(
    title="check whether the backup directory is mounted",
    unless=f"sh {SEND} 2>/dev/null",
    run=f"sh {SEND}",
    hint="if the directory is new, run `sloth backup create`; else mount it on that node. Then run `sloth backup schedule`",
)


def _build_timer_query() -> list[Step]:
    text = (
        f"echo active $(systemctl is-active {UNIT}.timer); {_WHEN}; "
        f"echo result $(systemctl show -p Result --value {UNIT}.service 2>/dev/null); echo sent $(cat {RUN}/sent 2>/dev/null); "
        f"journalctl -u {UNIT}.service -n 1 -o cat --no-pager 2>/dev/null | sed 's/^/said /'"
    )
    return [Ask(title="read the timer's state", run=text, check=False)]


def parse_timer_state(text: str) -> dict[str, Any]:
    """State of a node's timer: `active`, `last` and `next` (Unix seconds, 0 = never), `result`, `sent` (name), `said`."""
    words = {line.partition(" ")[0]: line.partition(" ")[2].strip() for line in text.splitlines()}
    sent = words.get("sent", "").split()
    return {
        "active": words.get("active") == "active",
        "last": _parse_int_or_zero(words.get("last", "")),
        "next": _parse_int_or_zero(words.get("next", "")),
        "result": words.get("result", "") or "unknown",
        "sent": sent[1] if len(sent) == 2 else "",
        "said": words.get("said", ""),
    }


def _parse_int_or_zero(text: str) -> int:
    return int(text) if text.isdigit() else 0
