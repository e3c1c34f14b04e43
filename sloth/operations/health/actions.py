"""Implements `sloth status` and `sloth health`."""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import asdict, dataclass, replace
from typing import Any

from sloth.add_options_to_hints import add_cluster_option, add_selection_options
from sloth.health import cluster_link_checks
from sloth.health.addons import judge_applications, list_applications
from sloth.health.applications.verdict import Verdict
from sloth.health.autoscaling import describe_pools
from sloth.health.backup_wal import describe_database_losses
from sloth.health.backups import describe_backups
from sloth.health.etcd import find_leader_name, read_members
from sloth.health.find_root_causes import UNREACHABLE_CODES, find_causes
from sloth.health.maintenance import describe_maintenance_runs, summarize_maintenance
from sloth.health.mesh import list_pair_rows
from sloth.health.mesh_clients import list_clients
from sloth.health.nodes import read_readiness
from sloth.health.pending_os_update_checks import check_updates
from sloth.health.report_to_exit_code import build_health_outcome
from sloth.health.rule_input_types import Managed, View
from sloth.health.run_rules_and_report import Report, assess_health
from sloth.managed.list_and_drain_nodes import node_rows
from sloth.managed.saved_pool_layout import parse_minor_version
from sloth.managed.support_period_and_fee import find_support
from sloth.model.cluster_run_snapshot import Cluster
from sloth.model.command_preconditions import READING, Command
from sloth.model.common_command_options import Options, Outcome
from sloth.model.finding import Finding
from sloth.model.node import Lease
from sloth.model.severity import Severity
from sloth.model.spec import ClusterSpec
from sloth.node_setup.os_updates import build_updates_query
from sloth.operations.health.problem_summary import summarize_causes
from sloth.runtime.applied_spec import find_spec_with_dropped_hosts
from sloth.runtime.gather_health_facts import find_local_ingress, probe_cluster_health
from sloth.runtime.run_context import RunContext, run_context

_APT_SECONDS = 12  # well within the limit of the whole probe, so that a slow apt does not make a node count as silent


@dataclass(frozen=True)
class _CheckResult:
    data: dict[str, Any]
    report: Report
    view: View


def show_status(options: Options, *, quiet: bool = False) -> Outcome:
    """Check the cluster and show the table of nodes. The exit code reflects the findings' severity. Raises SlothError."""
    checked = _run_cluster_check(options, "status", quiet=quiet, with_dependencies=True)
    return build_health_outcome(
        "Status", checked.data, checked.report, lambda chosen: _print_check_result(checked, "status", chosen)
    )


def show_health(options: Options, *, quiet: bool = False) -> Outcome:
    """Check the cluster and show the table of findings. The exit code reflects the findings' severity. Raises SlothError."""
    checked = _run_cluster_check(options, "health", quiet=quiet)
    return build_health_outcome(
        "Health", checked.data, checked.report, lambda chosen: _print_check_result(checked, "health", chosen)
    )


def check_cluster(options: Options, verb: str, *, quiet: bool = False) -> tuple[dict[str, Any], Report]:
    """Check the cluster; return the data and the report. Raises SlothError."""
    checked = _run_cluster_check(options, verb, quiet=quiet)
    return checked.data, checked.report


def _run_cluster_check(options: Options, verb: str, *, quiet: bool, with_dependencies: bool = False) -> _CheckResult:
    loaded = find_spec_with_dropped_hosts(options)
    with run_context(options, loaded, Command(verb, READING), lock=False, quiet=quiet) as context:
        return _probe_and_assess(context, with_updates=verb == "health", with_dependencies=with_dependencies)


def _probe_and_assess(context: RunContext, *, with_updates: bool, with_dependencies: bool = False) -> _CheckResult:
    """Probe the cluster and assess the answers."""
    lookups = None
    if list_applications(context.loaded.spec, context.record):
        from sloth.operations.health import check_site_dns_records

        lookups = check_site_dns_records.start_lookups(context.loaded.spec, context.record)
    view, cluster = probe_cluster_health(context, more=build_updates_query(_APT_SECONDS) if with_updates else "")
    own = _describe_managed(view.managed, cluster) if view.managed else _describe_nodes(context, view, cluster)
    found = assess_health(view)
    if lookups:
        found = replace(found, findings=[*found.findings, *check_site_dns_records.check_dns_records(view, cluster, lookups)])
    away = {finding.subject: finding.hint for finding in found.findings if finding.code in UNREACHABLE_CODES}
    if with_updates and not view.managed:
        own["updates"] = [_complete_hint(finding, context, away).as_dict() for finding in check_updates(view)]
    report = Report(
        findings=[_complete_hint(finding, context, away) for finding in found.findings],
        risks=[_complete_hint(finding, context, away) for finding in found.risks],
    )
    data: dict[str, Any] = {
        "cluster": context.loaded.spec.name,
        "healthy": report.healthy,
        "severity": report.severity.word,
        **own,
        "addons": dict(context.record.addons),
        "findings": [finding.as_dict() for finding in report.findings],
        "risks": [finding.as_dict() for finding in report.risks],
        "objects": {"checked": False, "hint": add_selection_options("sloth ask what is wrong", context.options)},
        "backup": describe_backups(view, [*found.findings, *found.risks]),
    }
    if databases := describe_database_losses(view):
        data["databases"] = databases
    if images := {name: seen.image for name, seen in view.applications.items() if seen.image}:
        data["images"] = images
    if verdicts := judge_applications(view):
        data["applications"] = [_describe_verdict(verdict, context) for verdict in verdicts]
    if with_dependencies and lookups and (lines := check_site_dns_records.describe_dependencies(context, view, cluster, lookups)):
        data["dependencies"] = lines
    if pools := describe_pools(view):
        data["autoscaling"] = pools
    if maintenance := describe_maintenance_runs(view):
        data["maintenance"] = asdict(maintenance)
    return _CheckResult(data, report, view)


def _complete_hint(finding: Finding, context: RunContext, away: Mapping[str, str]) -> Finding:
    """Add the command's options to a finding's hint.

    A value that was not read on a node in `away` gets that node's hint, because no login would work.
    """
    node = finding.nodes[0] if finding.nodes else finding.subject
    hint = away.get(node, finding.hint) if finding.code == "not-read" else finding.hint
    return replace(finding, hint=add_selection_options(add_cluster_option(hint, context.loaded.spec.name), context.options))


def _describe_verdict(verdict: Verdict, context: RunContext) -> dict[str, Any]:
    name = context.loaded.spec.name
    faults = [
        replace(fault, hint=add_selection_options(add_cluster_option(fault.hint, name), context.options))
        for fault in verdict.faults
    ]
    return asdict(replace(verdict, faults=faults))


def _describe_managed(managed: Managed, cluster: Cluster) -> dict[str, Any]:
    seen, support = managed.at_cloud, find_support(cluster.spec, parse_minor_version(cluster.version))
    return {
        "kubernetes": seen.version if seen else support.version,
        "nodes": node_rows(managed.members, managed.provider),
        "mesh": [],
        "etcd": None,
        "ingress": None,
        "managed": {**support.as_dict(), "state": seen.state if seen else "missing"},
    }


def _describe_nodes(context: RunContext, view: View, cluster: Cluster) -> dict[str, Any]:
    machines = {node.name: node.machine.address for node in cluster.nodes}
    ready = read_readiness(view)
    data: dict[str, Any] = {
        "kubernetes": cluster.version,
        "nodes": [_build_node_row(lease, view, machines, ready) for lease in view.leases],
        "mesh": list_pair_rows(view),
        "links": cluster_link_checks.list_links(view),
        "clients": list_clients(view),
        "etcd": {"leader": find_leader_name(view), "members": len(read_members(view))} if view.etcd else None,
        "ingress": find_local_ingress(context),
    }
    if unchecked := _list_unchecked(cluster.spec):
        data["unchecked"] = unchecked
    return data


def _list_unchecked(spec: ClusterSpec) -> list[str]:
    """List the load balancer and DNS name of the API, which the probes bypass because `access.api` may exclude this machine."""
    parts = {"load balancer": spec.kubernetes.load_balancer == "provider", "DNS name": bool(spec.kubernetes.hostname)}
    return [part for part, exists in parts.items() if exists]


def _build_node_row(lease: Lease, view: View, machines: dict[str, str], ready: dict[str, str]) -> dict[str, Any]:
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
        "ready": ready.get(lease.name, "unknown"),
    }


def _print_check_result(checked: _CheckResult, verb: str, options: Options) -> None:
    from sloth.operations.health import print_command_output
    from sloth.terminal.node_doctor_provider_tables import is_for_terminal, show_not_created

    data, view = checked.data, checked.view
    has_all_rows = options.verbose or not is_for_terminal(options)  # scripts read them
    if not (view.record.is_created or view.unfinished):
        if verb == "health" and has_all_rows:
            print_command_output.print_checks(data, options)
        show_not_created(data["cluster"], options)
        return
    causes = find_causes(view, checked.report.problems)
    data = {**data, "causes": [finding.as_dict() for finding in summarize_causes(view, causes)]}
    data["rounds"] = summarize_maintenance(view)
    if not has_all_rows:
        unread = {id(finding) for finding in causes.effects if finding.severity == Severity.UNKNOWN}
        data["findings"] = [finding.as_dict() for finding in checked.report.findings if id(finding) not in unread]
        data["updates"] = [row for row in data.get("updates", ()) if view.answered(row["subject"])]
    (print_command_output.print_findings if verb == "health" else print_command_output.print_status)(data, options)
