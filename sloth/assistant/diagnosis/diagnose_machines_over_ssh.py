"""Finds causes below Kubernetes, over SSH: the problems of `sloth recover` and the findings of `sloth health`.

Consequences of another cause are omitted. For example, a machine that is off also makes its mesh connections and its etcd member
unreachable.
"""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterator
from dataclasses import replace

from sloth.assistant.diagnosis import cpu_pressure
from sloth.assistant.diagnosis.cause import Cause, create_evidence
from sloth.assistant.step_progress_and_timeouts import NODE_SECONDS
from sloth.health.addons import judge_applications, list_applications
from sloth.health.applications.site_and_deploy_checks import AREA
from sloth.health.applications.verdict import Verdict
from sloth.health.finding_constructors import RECOVER
from sloth.health.rule_input_types import ETCD_LOG, UNREACHABLE_CODE, View
from sloth.health.run_rules_and_report import assess_health
from sloth.health.system_pods import WORKLOAD_CODES
from sloth.model.common_command_options import Options
from sloth.model.finding import Finding
from sloth.model.severity import Severity
from sloth.operations.recover.diagnosis import DiagnosisInput, Problem, diagnose
from sloth.runtime.load_spec_and_state import state_of

_AWAY = ("machine-stopped", "machine-lost", "node-silent")
# The areas of `sloth health` that may be why a node or a pod fails. Findings of the others stand alone.
_AREAS = ("disk", "clock", "host", "mesh", "volumes", "etcd", "certificates", "virtual-ip")
# The diagnosis finds these through the API or as problems of `sloth recover`, and follows them to their causes.
_TRACED_AREAS = ("machines", "nodes", "cluster")
_UNTRACED_CODES = ("node-unrecorded", "node-excluded")
_TRACED_CODES = (*WORKLOAD_CODES, "dns-down", "nodes-not-ready", "load-balancer-failed", "no-load-balancer")
# `sloth recover` names these, or what they follow from.
_REPORTED_BY_RECOVER = ("certificate-expired", "etcd-member-missing", "etcd-no-quorum", "etcd-no-spare")
_FULL_MIB = 16
# Between two crashes systemd calls a unit active. A start by hand resets NRestarts.
_CRASHES = r"""
for unit in kubelet containerd sloth-containerd k3s k3s-agent rke2-server rke2-agent; do
  [ "$(systemctl show -p NRestarts --value $unit 2>/dev/null)" -ge 2 ] 2>/dev/null || continue
  began=$(date -d "$(LC_ALL=C TZ=UTC systemctl show -p ExecMainStartTimestamp --value $unit)" +%s 2>/dev/null) || continue
  [ $(($(date +%s) - began)) -lt 20 ] || continue
  echo "crashes.$unit=$(journalctl -u $unit -n 100 -o cat 2>/dev/null | grep -iE 'fatal|error|err=' | tail -n 1 | cut -c 1-600)"
done
"""


def diagnose_machines(options: Options, *, api: bool) -> tuple[list[Cause], list[str], list[Verdict]]:
    """Return the machines' causes, the control-plane nodes' names, and the applications' verdicts. Blocks. Raises SlothError."""
    from sloth.operations.health.probe_for_polling_servers import (
        read_health_view,
    )  # loads the SSH library, which most questions do without

    view, cluster = read_health_view(options, more=_CRASHES + cpu_pressure.PROBE, api=api, patience=NODE_SECONDS)
    members = frozenset(name for name in view.names if cluster.record.node(name).joined)
    causes = find_machine_causes(DiagnosisInput(view=view, members=members, stopped=view.stopped))
    causes = _mark_slow_nodes_uncertain(view, causes)
    holder = state_of(options, cluster.spec.name).holder if causes else ""
    causes = cpu_pressure.add_cpu_pressure_causes(
        add_lock_holder_evidence(causes, holder), {x: view.fact(x).get(cpu_pressure.FACT) for x in view.names}
    )
    return causes + list_unchecked(view, api=api), [each.name for each in view.servers], judge_applications(view)


def read_verdicts(options: Options) -> list[Verdict]:
    """Return the verdict on each application. Blocks. Raises SlothError."""
    from sloth.operations.health.probe_for_polling_servers import read_health_view

    return judge_applications(read_health_view(options, patience=NODE_SECONDS)[0])


def _mark_slow_nodes_uncertain(view: View, causes: list[Cause]) -> list[Cause]:
    """Mark the causes about nodes that did not respond in time as uncertain.

    Nobody should replace such a node, or restore etcd, only because the check did not wait.
    """
    late = {name for name in view.names if view.fact(name).get(UNREACHABLE_CODE) == "step/overdue"}
    subjects = {f"Node {name}" for name in late}
    if any(server.name in late for server in view.servers):
        subjects.add("etcd")
    return [
        replace(cause, doubt="a node may only be slow", fix=None, advice="Next: `sloth health`, which waits longer.")
        if cause.subject in subjects and cause.code != "etcd-alarm"
        else cause
        for cause in causes
    ]


def list_unchecked(view: View, *, api: bool) -> list[Cause]:
    """Return the checks that could not run, with one entry for each node that does not respond."""
    unknown = [x for x in assess_health(view).problems if x.severity == Severity.UNKNOWN and x.area not in _TRACED_AREAS]
    unknown = [x for x in unknown if api or x.area in _AREAS]  # the API was not asked
    unreachable = sorted({x.subject for x in unknown if x.subject in view.names and not view.answered(x.subject)})
    rows = [(x.code, f"{x.area} {x.subject}", x.summary) for x in unknown if x.subject not in unreachable]
    for name in unreachable:
        areas = sorted({finding.area for finding in unknown if finding.subject == name})
        rows.append(("not-read", f"{', '.join(areas)} of {name}", "the node does not respond"))
    return [
        Cause(code=code, subject=subject, summary=summary, severity=Severity.UNKNOWN, weight="passing")
        for code, subject, summary in rows
    ]


def add_lock_holder_evidence(causes: list[Cause], holder: str) -> list[Cause]:
    """Add the cluster lock's holder to the evidence, because a node that `sloth up` is adding looks broken.

    The causes are kept, because the holder may have died.
    """
    evidence = (
        create_evidence("status", f"a run may still be at work on this: the cluster is locked by {holder}") if holder else ()
    )
    return [replace(each, evidence=(*each.evidence, *evidence)) for each in causes]


def find_machine_causes(snapshot: DiagnosisInput) -> list[Cause]:
    """Return the causes in a snapshot of the machines, starting with the problems that `sloth recover` would repair."""
    view = snapshot.view
    if view.switched_off:
        return [Cause(code="cluster-stopped", subject="Cluster", summary="its machines are stopped", advice="Run `sloth start`.")]
    problems = [] if view.managed else diagnose(snapshot)
    away = {each.node for each in problems if each.kind in _AWAY}
    explained = away | {each.node for each in problems if each.kind != "api-down"}
    findings = [x for x in assess_health(view).problems if x.severity != Severity.UNKNOWN and away.isdisjoint(x.subject.split())]
    applications = list_applications(view.spec, view.record)  # their verdicts join the diagnosis later
    findings = [each for each in findings if not (each.area == AREA and each.subject in applications)]
    causes = list(_find_crashing_services(view))
    crashing = {("service-stopped", each.subject) for each in causes}  # to start it once more would not help
    causes += [
        _cause_from_problem(x)
        for x in problems
        if x.kind not in ("api-down", "mesh-cut") and (x.kind, f"Node {x.node}") not in crashing
    ]
    found = {_get_dedup_key(cause): cause for each in findings[::-1] if (cause := _cause_from_finding(view, each, explained))}
    causes += _merge_mesh_pair_causes(view, list(found.values())[::-1])
    causes += _find_full_disks(view, causes)
    if not any(each.code in ("mesh-pair-silent", "mesh-down") for each in causes):
        causes += [_cause_from_problem(each) for each in problems if each.kind == "mesh-cut"]
    known = {each.subject for each in causes if each.code.startswith("etcd-")} | {f"Node {each}" for each in explained}
    return causes + [each for each in _find_down_control_plane(view) if each.subject not in known and "etcd" not in known]


def _get_dedup_key(cause: Cause) -> tuple[str, str, str]:
    """Return the key by which duplicate causes are merged. Findings about one node share a cause.

    Standalone findings are all kept, because several may be about the backups.
    """
    return cause.code, cause.subject, cause.summary if cause.area else ""


def _find_crashing_services(view: View) -> Iterator[Cause]:
    for name in (each for each in view.names if view.fact(each).get("kube.state") == "joined"):
        for unit, line in view.fact(name).below("crashes.").items():
            yield Cause(
                code="service-crashing",
                subject=f"Node {name}",
                summary=f"its service {unit} ends again and again",
                evidence=create_evidence("log", line),
                advice=f"Next: `sloth ssh {name} -- journalctl -u {unit} -n 50`",
            )


def _cause_from_problem(problem: Problem) -> Cause:
    fix = problem.as_finding().fix
    subject, advice = f"Node {problem.node}" if problem.node else "etcd", "" if fix else f"Next: `{problem.command}`"
    return Cause(code=problem.kind, subject=subject, summary=problem.cause, fix=fix, advice=advice)


def _cause_from_finding(view: View, finding: Finding, explained: set[str]) -> Cause | None:
    code = finding.code
    if finding.area not in _AREAS:
        return _convert_standalone_finding(finding)
    if code in _REPORTED_BY_RECOVER:
        return None
    nodes = [each for each in finding.subject.split() if each in view.names]
    if finding.area == "etcd" and code != "etcd-alarm" and explained.intersection(nodes or explained):
        return None
    subject = f"Node {nodes[0]}" if len(nodes) == 1 else f"{finding.area} {' and '.join(nodes) or finding.subject}".strip()
    if code == "etcd-alarm":  # every member reports it
        return _explain_etcd_alarm(finding)
    # `sloth recover` repairs only its own problems, and these are known already.
    fix = finding.fix if finding.fix != RECOVER.fix else None
    return Cause(
        code=code,
        subject=subject,
        summary=f"etcd: {finding.summary}" if nodes and finding.area == "etcd" else finding.summary,
        severity=finding.severity,
        evidence=create_evidence("log", *view.fact(nodes[0]).get(ETCD_LOG).splitlines()[-3:])
        if nodes and finding.area == "etcd"
        else (),
        fix=fix,
        advice="" if fix else f"Next: `{finding.hint}`",
        affects=tuple(f"Node {each}" for each in nodes) if len(nodes) > 1 else (),
    )


def _convert_standalone_finding(finding: Finding) -> Cause | None:
    """Convert a standalone finding to a Cause. The cause keeps the area, which shows that it explains no other failure."""
    if finding.code in _TRACED_CODES or (finding.area in _TRACED_AREAS and finding.code not in _UNTRACED_CODES):
        return None
    return Cause(
        code=finding.code,
        area=finding.area,
        subject=finding.subject if finding.area == "pods" else f"{finding.area} {finding.subject}".strip(),
        summary=finding.summary,
        severity=finding.severity,
        evidence=finding.evidence,
        fix=finding.fix,
        advice="" if finding.fix else f"Next: `{finding.hint}`",
    )


def _explain_etcd_alarm(finding: Finding) -> Cause:
    """Return the cause for an etcd alarm (etcd.io, "Maintenance", Space quota)."""
    summary, advice = "it reports an error", f"Next: `{finding.hint}`"
    alarms = " ".join(fact.text for fact in finding.evidence)  # in etcd's words
    if "NOSPACE" in alarms:
        summary = "its database has reached its quota (alarm NOSPACE), so nothing can be written"
    elif "CORRUPT" in alarms:
        summary = "the data of its members differs (alarm CORRUPT)"
    return Cause(code="etcd-alarm", subject="etcd", summary=summary, evidence=finding.evidence, advice=advice)


def _merge_mesh_pair_causes(view: View, causes: list[Cause]) -> list[Cause]:
    """Merge the unreachable mesh pairs into one cause for a node whose own mesh is down, or that no peer reaches."""
    pairs = [each for each in causes if each.code == "mesh-pair-silent"]
    rest = [each for each in causes if each not in pairs]
    for node, count in Counter(node for each in pairs for node in each.affects).items():
        own = [each for each in pairs if node in each.affects]
        if any(each.code == "mesh-down" and each.subject == node for each in rest):
            pairs = [each for each in pairs if each not in own]
        elif own and count == len(view.running) - 1 > 1:
            evidence = create_evidence("node", *(each.summary for each in own[:3]))
            rest.append(replace(own[0], subject=node, summary="no peer reaches it in the mesh", evidence=evidence, affects=()))
            pairs = [each for each in pairs if each not in own]
    return rest + pairs


def _find_full_disks(view: View, known: list[Cause]) -> Iterator[Cause]:
    """Yield a cause for each shared disk with almost no free space.

    `sloth health` does not evaluate the usage of a disk that nodes share, but a full disk still causes failures.
    """
    for name in view.unevicting - {x.subject.removeprefix("Node ") for x in known if x.code == "disk-full"}:
        for mount, sizes in view.fact(name).below("disk.").items():
            size, _, free = sizes.partition(" ")
            if size.isdigit() and free.isdigit() and int(free) < min(_FULL_MIB, int(size) / 20):
                summary, advice = f"only {free} of {size} MiB are free on {mount}", f"Next: `sloth ssh {name} -- df -h`"
                yield Cause(code="disk-full", subject=f"Node {name}", summary=summary, advice=advice)


def _find_down_control_plane(view: View) -> Iterator[Cause]:
    """Yield a cause for each node whose etcd or API server is down. etcd is checked first, because the API server needs it."""
    for name in (lease.name for lease in view.servers):
        fact, advice = view.fact(name), f"Next: `sloth ssh {name} -- /usr/local/lib/sloth/kube-why`"
        if fact.get("kube.etcd") == "down":
            evidence = create_evidence("log", *fact.get(ETCD_LOG).splitlines()[-3:])
            yield Cause(
                code="etcd-down", subject=f"Node {name}", summary="its etcd is not ready", evidence=evidence, advice=advice
            )
        elif fact.get("kube.api") == "down":
            yield Cause(code="api-down", subject=f"Node {name}", summary="its API server is not ready", advice=advice)
        elif view.kubectl and fact.get("kube.state") == "joined" and not fact.get("kube.api"):  # not asked without a manifest
            summary = "it runs no API server: its manifest is probably missing"
            yield Cause(code="api-down", subject=f"Node {name}", summary=summary, advice=advice)
