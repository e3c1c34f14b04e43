"""Rules for autoscaled pools: their range, why they cannot grow, and whether cluster-autoscaler reaches sloth."""

from __future__ import annotations

import json
from collections.abc import Iterator
from contextlib import suppress
from typing import Any

from sloth.health.finding_constructors import UP, unknown, warning
from sloth.health.rule_input_types import View
from sloth.model.autoscaler_server_placement import AUTOSCALER as AREA
from sloth.model.autoscaler_server_placement import SERVE, find_autoscaler_spec, is_autoscaler_served_on_nodes
from sloth.model.finding import Finding
from sloth.model.maintenance_settings import AUTOSCALER_REPORT, AUTOSCALER_SERVICE
from sloth.model.spec import PoolSpec
from sloth.model.text_formatting import format_short_list, make_printable, pluralize

WAITING = "vitals.waiting"  # key of the answer to `build_pending_pods_query`
PROBE = f"""if [ -e /etc/systemd/system/{AUTOSCALER_SERVICE} ]; then
  echo "autoscaler.service=$(systemctl is-active {AUTOSCALER_SERVICE} 2>/dev/null)"
  written=$(stat -c %Y {AUTOSCALER_REPORT} 2>/dev/null) && echo "autoscaler.age=$(($(date +%s) - written))" &&
    sed 's/^/autoscaler.failures=/' {AUTOSCALER_REPORT}
fi
"""
_OVERDUE = 300  # seconds; cluster-autoscaler calls every ten, and needs about two minutes to leave a lost node
_STUCK = 900  # seconds without a change of the state; a new machine gets 420 to boot
_END = "end"
_LOG = "sloth kube logs -n autoscaler deploy/cluster-autoscaler"


def build_pending_pods_query(kubectl: str) -> str:
    """Return the command that prints a line for each pod without a node."""
    columns = '{.metadata.namespace}/{.metadata.name} {.status.conditions[?(@.type=="PodScheduled")].reason}'
    listing = f"{kubectl} get pods -A --field-selector spec.nodeName=,status.phase=Pending"
    return f"{listing} -o 'jsonpath={{range .items[*]}}{columns}{{\"\\n\"}}{{end}}' 2>/dev/null && echo {_END}"


def describe_pools(view: View) -> list[dict[str, Any]]:
    """List the size and the range of each autoscaled pool, for `status`."""
    rows, scaling = [], list_scaling_nodes(view)
    for pool in _list_autoscaled_pools(view):
        count = _count_nodes(view, pool)
        summary = f"{pluralize(count, 'node')}, autoscaled from {pool.count} to {pool.most}{' (paused)' * _is_paused(view)}"
        if changing := [lease.name for lease in view.leases if lease.pool == pool.name and lease.name in scaling]:
            summary += f"; scaling now: {format_short_list(changing)}"
        rows.append({"pool": pool.name, "nodes": count, "min": pool.count, "max": pool.most, "summary": summary})
    return rows


def list_scaling_nodes(view: View) -> set[str]:
    """Return the nodes that a server on the control plane is creating or deleting right now."""
    record = view.record
    is_served = any(age < _OVERDUE for age in _read_last_call_ages(view).values())
    if not (record.goal and record.goal.commands == (SERVE,) and is_served and view.now - record.history.at < _STUCK):
        return set()
    return {*record.goal.add, *(name for name, node in record.nodes.items() if node.leaving)}


def check_pool_growth(view: View) -> Iterator[Finding]:
    """Report each pool that cannot grow while pods wait for a node."""
    if _is_paused(view) or not (pools := _list_autoscaled_pools(view)) or not view.kubectl:
        return
    lines = next((text.splitlines() for _, text in view.spoken(WAITING) if text.split()[-1:] == [_END]), None)
    if lines is None:
        yield unknown(AREA, "", "no control-plane node could list the waiting pods", "sloth health", code="api-not-read")
        return
    waiting = [line.split()[0] for line in lines if line.endswith(" Unschedulable")]
    failures = _read_failures(view)
    names = {pool.name for pool in pools}
    is_growing = any(lease.pool in names and not view.record.node(lease.name).is_complete for lease in view.leases)
    pods = f"{format_short_list(waiting)} {'waits' if len(waiting) == 1 else 'wait'} for a node"
    for pool in pools if waiting else ():
        if failure := failures.get(pool.name):
            summary = f"it cannot grow, and {pods}: {make_printable(failure['summary'])}"
            yield warning(AREA, pool.name, summary, f"sloth explain {make_printable(failure['code'])}", code="pool-cannot-grow")
        elif _count_nodes(view, pool) >= pool.most and not is_growing:
            summary = f"it has its `max` of {pluralize(pool.most, 'node')}, and {pods}"
            yield warning(AREA, pool.name, summary, "sloth explain pool-at-max", code="pool-at-max")


def check_autoscaler_servers(view: View) -> Iterator[Finding]:
    """Check that each control-plane node runs its server for cluster-autoscaler, and that cluster-autoscaler calls a server."""
    if AREA not in view.addons or not is_autoscaler_served_on_nodes(view.spec):
        return
    servers = [lease.name for lease in view.servers if view.answered(lease.name) and view.record.node(lease.name).joined]
    stopped = [name for name in servers if view.fact(name).get("autoscaler.service") != "active"]
    for name in stopped:
        yield warning(AREA, name, "its server for cluster-autoscaler is not running", UP, code="autoscaler-stopped")
    ages = _read_last_call_ages(view)
    if ages and min(ages.values()) > _OVERDUE and not stopped:
        summary = "cluster-autoscaler has called no control-plane node for five minutes"
        yield warning(AREA, "", summary, _LOG, code="autoscaler-silent")
    elif servers and not (ages or stopped) and view.now - view.record.history.at > _OVERDUE:
        hint = f"sloth ssh {servers[0]} -- journalctl -n 20 -u {AUTOSCALER_SERVICE}"
        yield warning(AREA, "", "no server for cluster-autoscaler can read the state", hint, code="autoscaler-silent")


def _list_autoscaled_pools(view: View) -> list[PoolSpec]:
    return [] if view.managed else [pool for pool in view.spec.pools if pool.autoscale]


def _is_paused(view: View) -> bool:
    entry = find_autoscaler_spec(view.spec)
    return entry is not None and not entry.enabled


def _count_nodes(view: View, pool: PoolSpec) -> int:
    return sum(lease.pool == pool.name for lease in view.leases)


def _read_last_call_ages(view: View) -> dict[str, int]:
    """Return the seconds since each node's server has started, or was last called."""
    return {name: int(age) for name, age in view.spoken("autoscaler.age") if age.lstrip("-").isdecimal()}


def _read_failures(view: View) -> dict[str, dict[str, str]]:
    ages = _read_last_call_ages(view)
    failures: dict[str, dict[str, str]] = {}
    for name, text in view.spoken("autoscaler.failures"):
        if ages.get(name, _OVERDUE) < _OVERDUE:
            with suppress(ValueError):
                failures |= json.loads(text)
    return failures
