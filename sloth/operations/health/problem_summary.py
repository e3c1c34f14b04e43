"""Summarizes a cluster's problems for `sloth status`, with one line for each cause."""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import replace

from sloth.add_options_to_hints import add_program_path
from sloth.health.etcd import read_members
from sloth.health.find_root_causes import UNREACHABLE_CODES, Causes, is_static_pod_finding
from sloth.health.maintenance import is_updating_hosts
from sloth.health.rule_input_types import UNREACHABLE_CODE, View
from sloth.health.system_pods import get_owning_workload
from sloth.health.unfinished_operations import describe_pending_change
from sloth.model.finding import Finding
from sloth.model.severity import Severity
from sloth.model.text_formatting import format_short_list, sort_node_names


def summarize_causes(view: View, causes: Causes) -> list[Finding]:
    """Return one finding for each cause. The summary of a finding without an area is a complete sentence."""
    if view.switched_off:
        return [replace(each, area="") if each.code == "cluster-stopped" else each for each in causes.others]
    causes = _drop_expected_findings(view, causes)
    servers_away = sum(not view.answered(lease.name) for lease in view.servers)
    groups: dict[str, list[Finding]] = {}
    for finding in causes.down.values():
        if finding.code not in ("api-down", "etcd-down") or 2 * servers_away < len(view.servers):  # else it lacks its quorum
            groups.setdefault(_classify_node_outage(view, finding) or _describe_node_faults(finding, causes), []).append(finding)
    lines = [_summarize_node_group(view, fault, group) for fault, group in groups.items()]
    if lines:
        lines[-1] = replace(lines[-1], summary=" ".join([lines[-1].summary, *_describe_effects(view, causes)]))
    return [*lines, *causes.others]


def _drop_expected_findings(view: View, causes: Causes) -> Causes:
    """Omit findings about work that an unfinished operation has yet to do. The operation's own finding names the next step."""
    record = view.record
    updating = record.update.begun if record.update else ()
    others = [each for each in causes.others if not (each.code == "node-cordoned" and each.subject in updating)]
    if is_updating_hosts(view):  # `--resume` would only meet the round's lock
        begun = [error.summary for error in view.unfinished if error.code == "update/unfinished"]
        summary = f"maintenance is updating {format_short_list(updating) if updating else 'the nodes'}"
        others = [replace(each, summary=summary, hint="") if each.summary in begun else each for each in others]
    if not record.goal or describe_pending_change(record) not in (each.summary for each in others):
        return replace(causes, others=others)
    new = {name for name in record.goal.add if not record.node(name).joined}
    joining = {name for name, finding in causes.down.items() if name in new and finding.code == "node-not-joined"}
    is_first_up = set(view.names) <= set(record.goal.add)

    def is_to_come(finding: Finding) -> bool:
        if finding.code == "backup-not-scheduled":
            return is_first_up
        return finding.subject in joining and finding.code in ("not-read", "mesh-down")

    # A risk to etcd is told in the line of its node.
    is_etcd_at_risk = any(each.area == "etcd" and each.severity != Severity.UNKNOWN for each in causes.effects)
    down = {name: finding for name, finding in causes.down.items() if is_etcd_at_risk or name not in joining}
    return Causes(down, causes.effects, [each for each in others if not is_to_come(each)])


def _classify_node_outage(view: View, finding: Finding) -> str:
    """Return `stopped`, `missing` or `unreachable` for a node, or "" if the fault needs more detail, such as a refused login."""
    if finding.code == "machine-down":
        return view.machine(finding.subject)
    return "unreachable" if view.fact(finding.subject).get(UNREACHABLE_CODE) == "connect/unreachable" else ""


def _describe_node_faults(finding: Finding, causes: Causes) -> str:
    if finding.code in UNREACHABLE_CODES:
        return finding.summary.replace(f": {finding.subject}: ", ": ")  # errors of SSH begin with the node
    services = [each.summary for each in causes.effects if (each.code, each.subject) == ("service-stopped", finding.subject)]
    return "; ".join([finding.summary, *services])


def _summarize_node_group(view: View, fault: str, group: Sequence[Finding]) -> Finding:
    first, names = group[0], format_short_list(sort_node_names([finding.subject for finding in group]))
    link = ":" if not _classify_node_outage(view, first) else " is" if len(group) == 1 else " are"
    hint = first.hint
    if fault == "unreachable":
        is_cut_off = not any(map(view.answered, view.names))
        step = "check your network and the machines" if is_cut_off else f"start {names if len(group) == 1 else 'them'}"
        hint = f"{step}, or run {add_program_path(hint)}"
    return replace(first, area="", summary=f"{names}{link} {fault}.", hint=hint)


def _describe_effects(view: View, causes: Causes) -> list[str]:
    """Return sentences about the effects that are an outage, or one failure away from an outage."""
    codes = {finding.code for finding in causes.effects}
    voters = [member for member in read_members(view) if not member.learner]
    count = f"etcd has {sum(member.answered for member in voters)} of {len(voters)} members"
    sentences = []
    if "etcd-no-quorum" in codes:
        sentences.append(f"{count} and no quorum.")
    elif "etcd-no-leader" in codes:
        sentences.append("etcd has no leader.")
    elif "etcd-no-spare" in codes:
        sentences.append(f"{count} and cannot lose another.")
    elif {state for _, state in view.spoken("kube.api")} == {"down"}:
        sentences.append("The API is down.")
    elif "api-not-read" in codes:
        sentences.append("Kubernetes could not be checked.")
    failed = [each for each in causes.effects if each.code == "pods-not-ready" and each.severity == Severity.CRITICAL]
    if workloads := sorted({get_owning_workload(each.subject).split()[-1] for each in failed if not is_static_pod_finding(each)}):
        sentences.append(f"Also down: {', '.join(workloads)}.")
    return sentences
