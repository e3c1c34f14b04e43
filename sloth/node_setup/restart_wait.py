"""Waits until restarted nodes report their status. For 50 s after a node stopped, it and its pods still count as Ready."""

from __future__ import annotations

from collections.abc import Mapping
from shlex import quote

from sloth.model.node_step_types import Ask, Step
from sloth.model.timeout_factor import SHELL_FACTOR

_SECONDS = 120
# A line for each node (its last heartbeat) and each pod (its node, and the starts of its containers), by the nodes' clocks.
_TIMES = (
    '{range .items[*]}{.metadata.name} {.spec.nodeName} {.status.conditions[?(@.type=="Ready")].lastHeartbeatTime} '
    '{.status.containerStatuses[*].state.running.startedAt}{"\\n"}{end}'
)
_NONE_BEFORE_BOOT = (
    "{ node = ($1 in boot) ? $1 : $2; for (i = 2; i <= NF; i++) if ($i ~ /Z$/ && $i < boot[node]) old = 1 } "
    "END { exit old || !NR }"
)

# The boot id is the kernel's; a container keeps that of its host, so the time at which its first process began counts, too.
READ_BOOT = "cat /proc/sys/kernel/random/boot_id; cut -d' ' -f22 /proc/1/stat"


def wait_for_restarted_nodes(booted: Mapping[str, str], kubectl: str) -> list[Step]:
    """Return the step that waits until restarted nodes report their status.

    `booted` has each node's restart time by its own clock.

    Never fails: a clock that was set meanwhile is no fault, and the wait for readiness reports a node that stays silent.
    """
    if not booted:
        return []
    table = " ".join(f'boot["{name}"] = "{time}";' for name, time in booted.items())
    listed = f"{kubectl} get nodes,pods -n kube-system -o jsonpath='{_TIMES}'"
    current = f"{listed} | awk {quote(f'BEGIN {{ {table} }} {_NONE_BEFORE_BOOT}')}"
    run = (
        f'set -- $(($(date +%s) + {_SECONDS} * {SHELL_FACTOR})); until {current} || [ "$(date +%s)" -ge "$1" ]; do sleep 1; done'
    )
    return [Ask(title="wait for restarted nodes to report", run=run, timeout=2.0 * _SECONDS)]
