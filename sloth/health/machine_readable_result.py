"""Builds the result of a cluster's health check for programs: the findings of `sloth health`, with risks and measurements."""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import dataclass, field

from sloth.backup import read_newest_for_status
from sloth.backup.last_drill import LastDrill, get_last_drill
from sloth.backup.state_entries import get_installed_schedule
from sloth.health import measure_latency_and_usage
from sloth.health.addons import judge_applications
from sloth.health.applications.verdict import Verdict
from sloth.health.backups import describe_backups, explain_restore_risk
from sloth.health.etcd import count_spare_members, find_leader_name, read_members
from sloth.health.maintenance import Rounds, describe_maintenance_runs
from sloth.health.mesh import find_relayed_pairs, list_pair_rows, list_reported_pairs
from sloth.health.nodes import read_readiness
from sloth.health.rule_input_types import View
from sloth.health.run_rules_and_report import assess_health
from sloth.model.change import RunOperation
from sloth.model.finding import Evidence, Finding
from sloth.model.managed_cluster_types import Member
from sloth.model.node import Lease

_MIB = 1 << 20


@dataclass(frozen=True, kw_only=True)
class Check:
    """A row of `sloth health`. `severity` is `healthy`, `warning`, `unknown` or `critical`."""

    area: str
    subject: str
    severity: str
    summary: str
    hint: str
    code: str = ""
    evidence: tuple[Evidence, ...] = ()
    fix: str = ""
    run: RunOperation | None = None  # the operation that `fix` names
    follows: str = ""  # the code of the finding that causes this one


def finding_to_check(finding: Finding) -> Check:
    """Return a finding as the API sends it."""
    return Check(**{**finding.as_dict(), "evidence": finding.evidence, "run": finding.operation})


@dataclass(frozen=True, kw_only=True)
class ProbedNode:
    """A node in the state. CPU is in cores, sizes are in bytes, and `disk` describes the fullest disk. Null means unknown."""

    name: str
    role: str
    pool: str
    provider: str
    region: str
    machine: str
    answers: bool
    ready: str
    version: str
    cpu: float | None
    cpu_used: float | None
    memory: float | None
    memory_used: float | None
    disk: float | None
    disk_used: float | None


@dataclass(frozen=True, kw_only=True)
class Link:
    """The connection between two nodes in the mesh. Null means unknown."""

    nodes: tuple[str, str]
    answers: bool | None
    milliseconds: float | None
    relay: str | None = None  # the node that passes its packets on; null = none
    why: str | None = None  # it needs one


@dataclass(frozen=True, kw_only=True)
class Quorum:
    """The voting members of etcd. `spare` is the number of further members that may fail, and is negative without a quorum."""

    members: int
    spare: int
    leader: str


@dataclass(frozen=True, kw_only=True)
class Probe:
    """The results of the checks over SSH.

    `at` is in Unix seconds, and `backup_age` in seconds. `risks` do not affect `severity`.
    """

    at: float
    severity: str
    findings: list[Check]
    risks: list[Check]
    nodes: list[ProbedNode]
    links: list[Link]
    etcd: Quorum | None
    backup_age: int | None
    backup_schedule: str
    backup_state: str = ""  # of the newest backup: `whole`, `partial`, `damaged` or `unknown`
    backup_protected: bool = False  # the backups could be restored today, without this machine
    backup_risk: Check | None = None  # why not, if no finding or risk says so
    last_drill: LastDrill | None = None
    maintenance: Rounds | None = None
    service: str = ""  # of a managed cluster, which is asked through its API and has no mesh: `Amazon EKS`
    applications: list[Verdict] = field(default_factory=list)


def build_probe_result(view: View, regions: Mapping[str, str]) -> Probe:
    """Apply all rules, and add the measurements."""
    report, ready = assess_health(view), read_readiness(view)
    nodes = [_describe_node(view, lease, regions.get(lease.name, ""), ready.get(lease.name, "unknown")) for lease in view.leases]
    if view.managed:
        nodes = [_describe_managed_node(member, view.managed.provider) for member in view.managed.members]
    voters = [each for each in read_members(view) if not each.learner]
    last_backup = read_newest_for_status.summarize_backups(view.record, view.backups, view.now) or {}
    risk = explain_restore_risk(view, [*report.findings, *report.risks])
    return Probe(
        at=view.now,
        severity=report.severity.word,
        findings=[finding_to_check(each) for each in report.findings],
        risks=[finding_to_check(each) for each in report.risks],
        nodes=nodes,
        links=_list_mesh_links(view),
        etcd=Quorum(members=len(voters), spare=count_spare_members(voters), leader=find_leader_name(view)) if voters else None,
        backup_age=last_backup.get("age"),
        backup_state=last_backup.get("state", ""),
        backup_protected=(describe_backups(view, [*report.findings, *report.risks]) or {}).get("protected", False),
        backup_risk=finding_to_check(risk) if risk else None,
        last_drill=get_last_drill(view.record),
        backup_schedule=get_installed_schedule(view.record)[0],
        maintenance=describe_maintenance_runs(view),
        service=view.managed.service if view.managed else "",
        applications=judge_applications(view),
    )


def _list_mesh_links(view: View) -> list[Link]:
    """List the mesh connection of each pair of nodes. If each node pings only a sample, list only the tested pairs."""
    answers = {tuple(row["nodes"]): row["answers"] for row in list_pair_rows(view)}
    relayed, links = find_relayed_pairs(view), []
    for one, other in answers or list_reported_pairs(view, "ping.", "mesh.silent."):
        measured = measure_latency_and_usage.measure_round_trip(view, one, other)
        unreachable = view.fact(one).get(f"mesh.silent.{other}") or view.fact(other).get(f"mesh.silent.{one}")
        if answers or unreachable or measured is not None:
            relay, why = relayed.get((one, other), (None, None))
            answered = answers.get((one, other), not unreachable)
            links.append(Link(nodes=(one, other), answers=answered, milliseconds=measured, relay=relay, why=why))
    return links


def _describe_node(view: View, lease: Lease, region: str, ready: str) -> ProbedNode:
    fact = view.fact(lease.name)
    cpus, percent, memory, available = (
        _parse_number(fact.get(key)) for key in ("cpus", "cpu.used", "memory", "memory.available")
    )
    sizes = [[_parse_number(word) or 0 for word in value.split()] for value in fact.below("disk.").values()]
    disk, free = min((each for each in sizes if len(each) == 2 and each[0]), key=lambda each: each[1] / each[0], default=(0, 0))
    return ProbedNode(
        name=lease.name,
        role=lease.role,
        pool=lease.pool,
        provider=lease.provider,
        region=region,
        machine=view.machine(lease.name),
        answers=view.answered(lease.name),
        ready=ready,
        version=fact.get("kube.version"),
        cpu=cpus,
        cpu_used=cpus * percent / 100 if cpus and percent is not None else None,
        memory=memory and memory * _MIB,
        memory_used=(memory - available) * _MIB if memory and available is not None else None,
        disk=disk * _MIB or None,
        disk_used=(disk - free) * _MIB if disk else None,
    )


def _describe_managed_node(member: Member, provider: str) -> ProbedNode:
    unmeasured = dict.fromkeys(("cpu", "cpu_used", "memory", "memory_used", "disk", "disk_used"))
    return ProbedNode(
        name=member.name,
        role="worker",
        pool=member.pool,
        provider=provider,
        region=member.zone,
        machine="running",
        answers=member.ready,
        ready="Ready" if member.ready else "NotReady",
        version=member.version,
        **unmeasured,
    )


def _parse_number(text: str) -> float | None:
    return float(text) if text.isascii() and text.replace(".", "", 1).isdigit() else None
