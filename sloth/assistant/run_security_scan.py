"""Runs the security scan of `sloth scan` for the command line, the web page and the assistant's intent and tool."""

from __future__ import annotations

import asyncio
from collections.abc import Awaitable
from dataclasses import asdict, replace
from shlex import quote

import msgspec

from sloth.assistant.answer_type import Answer
from sloth.files.msgspec_thread_safety import prepare
from sloth.fleet.cluster_sources import ClusterInfo
from sloth.fleet.request_scope import Scope
from sloth.fleet.run_in_daemon_thread import run_in_daemon_thread
from sloth.kube.request import Request
from sloth.model.spec import ScanSpec
from sloth.model.user_interaction import User
from sloth.operations.scan.actions import Settings, scan_cluster
from sloth.operations.scan.text_report import format_text
from sloth.runtime.check_network_policy_enforced import is_enforcing
from sloth.runtime.load_spec_and_state import load_selected_spec, peek_record
from sloth.security.finding_types import NodeScan, NotChecked, ScanReport

_SHOWN = 15  # checks: a model has little room


async def build_scan_answer(scope: Scope) -> Answer:
    """Run the security scan, and return the report as an answer. Raises SlothError."""
    report = await run_security_scan(scope)
    return Answer(kind="scan", text=format_text(report, _SHOWN), data=asdict(report))


async def run_security_scan(
    scope: Scope, settings: Settings | None = None, nodes: Awaitable[NodeScan] | None = None
) -> ScanReport:
    """Scan the cluster. By default, use the settings in the state, and scan the nodes only for their owner. Raises SlothError."""
    settings = settings or Settings(await read_scan_settings(scope))
    if scope.cluster.source == "record":
        record = await asyncio.to_thread(peek_record, scope.options, scope.cluster.name_in_source)
        settings = replace(settings, enforces_policies=is_enforcing(record) if record and record.document else None)
    trusted = bool(nodes) or scope.actor.is_owner
    report = await scan_cluster(scope.cluster.name, scope.client, nodes or fetch_node_scan(scope, allowed=trusted), settings)
    report.findings = [replace(each, mend=_add_cluster_option(each.mend, scope.cluster)) for each in report.findings]
    return report if trusted else replace(report, notes=[])  # they name what exceptions are about, seen or not


def _add_cluster_option(mend: str, cluster: ClusterInfo) -> str:
    """Add the cluster option to a `sloth kube` command, which would otherwise change the cluster of the current context."""
    option = "--context" if cluster.source == "context" else "--cluster"
    name = quote(cluster.name_in_source) if cluster.source in ("context", "record", "stored") else "NAME"
    return mend.replace("`sloth kube ", f"`sloth kube {option} {name} ", 1)


async def read_scan_settings(scope: Scope) -> ScanSpec:
    """`spec.scan` as `sloth up` last saved it. Raises SlothError."""
    return (
        (await asyncio.to_thread(load_selected_spec, scope.options)).spec.scan if scope.cluster.source == "record" else ScanSpec()
    )


async def fetch_node_scan(scope: Scope, *, allowed: bool = True) -> NodeScan:
    """Scan the nodes, or report why they were not checked. The caller must have checked the permission."""
    if allowed and scope.cluster.is_demo:
        return msgspec.convert(await scope.client.ask(Request("GET", "/demo/scan")), prepare(NodeScan))
    if allowed and scope.cluster.source == "record":
        from sloth.operations.scan.nodes import scan_nodes  # with paramiko and the providers

        return await run_in_daemon_thread(lambda: scan_nodes(replace(scope.options, files=(), env="", user=User())), "scan")
    why = "you may not see what is read on nodes" if scope.cluster.source == "record" else "sloth did not create these nodes"
    gaps = [NotChecked("cis", why, failed=False), NotChecked("exposure", f"ports of nodes: {why}", failed=False)]
    return NodeScan(ScanReport(not_checked=gaps))
