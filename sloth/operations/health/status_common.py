"""Shared by `sloth status` and `sloth health`: one check of a cluster, its outcome, and `--watch`."""

from __future__ import annotations

import sys
import time
from collections.abc import Callable, Sequence
from dataclasses import replace
from typing import TYPE_CHECKING, Annotated, Any

import typer

from sloth.hints import with_cluster, with_options
from sloth.model.options import Options, Outcome
from sloth.runtime.run_command import show_outcome

if TYPE_CHECKING:
    from sloth.health.finding import Finding
    from sloth.health.report import Report
    from sloth.health.view import View
    from sloth.model.node import Lease
    from sloth.model.spec import ClusterSpec
    from sloth.runtime.context import RunContext

Watch = Annotated[bool, typer.Option("--watch", "-w", help="Repeat until Ctrl-C.")]
Every = Annotated[float, typer.Option("--every", min=1.0, help="Seconds between repetitions with --watch.")]
Look = Callable[[], Outcome]


def check_cluster(options: Options, verb: str, *, quiet: bool = False) -> tuple[dict[str, Any], Report]:
    """Check the cluster; return the data and the report. Raises SlothError."""
    from sloth.runtime.context import run_context
    from sloth.runtime.spec import known_spec

    loaded = known_spec(options)
    with run_context(options, loaded, verb, lock=False, quiet=quiet) as context:
        return look_from(context)


def look_from(context: RunContext, more: Sequence[Finding] = ()) -> tuple[dict[str, Any], Report]:
    """Like `check_cluster`, within a running command. `more` = additional findings."""
    from sloth.backup.record import summary
    from sloth.health.etcd import leader, members
    from sloth.health.mesh import pairs
    from sloth.health.report import Report, assess
    from sloth.phases.health_probe import view_of
    from sloth.phases.looks import phases

    tools = context.tools
    cluster = context.run(phases(tools), context.cluster(as_recorded=True))
    view = view_of(cluster, tools.distribution, time.time())
    view = replace(view, switched_off=_is_switched_off(context, view))
    report = assess(view, more)
    report = Report(
        findings=[
            replace(each, hint=with_options(with_cluster(each.hint, cluster.spec.name), context.options))
            for each in report.findings
        ]
    )
    machines = {node.name: node.machine.address for node in cluster.nodes}
    data: dict[str, Any] = {
        "cluster": cluster.spec.name,
        "kubernetes": cluster.version,
        "healthy": report.healthy,
        "severity": report.severity.word,
        "nodes": [_row(lease, view, machines) for lease in view.leases],
        "mesh": pairs(view),
        "etcd": {"leader": leader(view), "members": len(members(view))} if view.etcd else None,
        "addons": dict(cluster.record.addons),
        "ingress": _ingress(context, cluster.spec),
        "findings": [finding.as_dict() for finding in report.findings],
        "backup": summary(cluster.record, time.time()),
    }
    return data, report


def _is_switched_off(context: RunContext, view: View) -> bool:
    from sloth.contracts.provider import Stops

    startable = (lease.name in view.stopped and isinstance(context.machines(lease.provider), Stops) for lease in view.leases)
    return bool(view.leases) and all(startable)


def _ingress(context: RunContext, spec: ClusterSpec) -> dict[str, str] | None:
    """Ports of this machine that lead to the cluster's ingress, empty before `up` has opened them.

    None if there is no ingress, or if the nodes have addresses of their own.
    """
    from sloth.catalogue.ingress import has_ingress
    from sloth.contracts.provider import Exposes

    if not has_ingress(spec):
        return None
    machines = [context.machines(name) for name in sorted({pool.provider for pool in spec.pools})]
    return next(({"http": "", "https": "", **each.exposed()} for each in machines if isinstance(each, Exposes)), None)


def _row(lease: Lease, view: View, machines: dict[str, str]) -> dict[str, Any]:
    from sloth.health.nodes import readiness

    fact = view.fact(lease.name)
    return {
        "name": lease.name,
        "role": lease.role,
        "provider": lease.provider,
        "address": machines.get(lease.name, ""),
        "mesh": lease.mesh_address,
        "machine": view.machine(lease.name),
        "version": fact.get("kube.version", "unknown"),
        "state": fact.get("kube.state", "unknown"),
        "ready": readiness(view).get(lease.name, "unknown"),
    }


def watch_checks(options: Options, once: Look, every: float, pause: Callable[[float], None] = time.sleep) -> Outcome:
    """Repeat the check until Ctrl-C; return the last exit code."""
    from sloth.errors import Interrupted

    last = Outcome("")
    try:
        while True:
            last = once()
            if options.output == "text" and sys.stdout.isatty():
                sys.stdout.write("\x1b[H\x1b[2J")
            show_outcome(options, last)
            sys.stdout.flush()
            pause(every)
    except (KeyboardInterrupt, Interrupted):
        return replace(last, kind="", show=None)
