"""Separates root causes from their effects, for `status`, `health` and the messages of `maintain`."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from dataclasses import dataclass

from sloth.health.nodes import read_readiness
from sloth.health.rule_input_types import View
from sloth.model.finding import Finding
from sloth.model.severity import Severity

UNREACHABLE_CODES = ("machine-down", "node-silent")
_SYMPTOMS = {"etcd-down": 1, "api-down": 2, "node-not-ready": 3}  # each may follow from a lower one, and from any other fault


@dataclass(frozen=True)
class Causes:
    """The findings that are not healthy. Each is in exactly one of the collections."""

    down: Mapping[str, Finding]  # node -> why it does not work
    effects: Sequence[Finding]
    others: Sequence[Finding]


def find_causes(view: View, problems: Sequence[Finding]) -> Causes:
    """Sort the problems into node failures, effects and others. A problem not known to follow from another is independent."""
    down: dict[str, Finding] = {}
    for finding in sorted(filter(_is_node_fault, problems), key=lambda each: _SYMPTOMS.get(each.code, 0)):
        down.setdefault(finding.subject, finding)
    away = {name for name, finding in down.items() if finding.code in UNREACHABLE_CODES}
    outage = _Outage(
        down=set(down),
        away=away,
        not_ready={name for name, state in read_readiness(view).items() if state == "NotReady" and name in down},
        off_mesh=away | {finding.subject for finding in problems if finding.code == "mesh-down"},
        lacks_majority=not view.managed and 2 * sum(lease.name in down for lease in view.servers) >= len(view.servers),
    )
    effects: list[Finding] = []
    others: list[Finding] = []
    for finding in problems:
        if down.get(finding.subject) is not finding:
            (effects if finding.follows or _is_node_fault(finding) or outage.explains(finding) else others).append(finding)
    return Causes(down, effects, others)


def is_static_pod_finding(finding: Finding) -> bool:
    """Return whether the finding is about a node's static control-plane pod, whose name the kubelet ends with the node's name."""
    return finding.area == "pods" and any(finding.subject.endswith(f"-{node}") for node in finding.nodes)


def _is_node_fault(finding: Finding) -> bool:
    return finding.area in ("machines", "nodes") and finding.severity == Severity.CRITICAL and bool(finding.subject)


@dataclass(frozen=True, kw_only=True)
class _Outage:
    down: set[str]
    away: set[str]
    not_ready: set[str]
    off_mesh: set[str]
    lacks_majority: bool

    def explains(self, finding: Finding) -> bool:
        if finding.code == "pods-not-ready" and not is_static_pod_finding(finding):
            return bool(finding.nodes) and self.not_ready.issuperset(finding.nodes)
        if finding.nodes:
            return (self.away if finding.severity == Severity.UNKNOWN else self.down).issuperset(finding.nodes)
        if finding.code == "mesh-pair-silent":
            return not self.off_mesh.isdisjoint(finding.subject.split())
        if finding.code in ("api-not-read", "etcd-no-leader") or (finding.area, finding.code) == ("etcd", "not-read"):
            return self.lacks_majority
        is_unread = finding.code == "not-read" and finding.area in ("mesh", "virtual-ip") and not finding.subject
        if is_unread or finding.code == "api-service-unavailable":
            return bool(self.away)
        return finding.code in ("not-read", "operation-unfinished") and finding.subject in self.away
