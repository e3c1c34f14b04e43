"""Rules for machines and nodes: running, reachable, members, Ready, services active."""

from __future__ import annotations

from collections.abc import Iterator, Mapping
from dataclasses import dataclass

from sloth.health.containerd_database_damage import find_damage
from sloth.health.finding_constructors import RECOVER, UP, Repair, build_repair, critical, healthy, unknown, warning
from sloth.health.rule_input_types import NODES, View
from sloth.health.unreachable import explain_unreachable
from sloth.kube.workloads.object_health import list_pressures
from sloth.model.finding import Finding
from sloth.model.node import BY_DRAIN, NO_BALANCERS_LABEL
from sloth.model.unregistered_nodes import list_unregistered_nodes

_DELETED = "deleted"
# Tab-separated, one node per line, for `kubectl -o jsonpath`; `parse_kube_nodes` parses it.
COLUMNS = (
    '{.metadata.name}{"\\t"}{.status.nodeInfo.kubeletVersion}{"\\t"}{.spec.unschedulable}{"\\t"}'
    '{range .status.conditions[*]}{.type}={.status} {end}{"\\t"}'
    "{.metadata.labels." + NO_BALANCERS_LABEL.replace(".", "\\.") + '}{"\\t"}'
    '{.status.conditions[?(@.status=="Unknown")].lastTransitionTime}{"\\n"}'
)


@dataclass(frozen=True, kw_only=True)
class KubeNode:
    """A node in Kubernetes."""

    version: str
    cordoned: bool
    conditions: Mapping[str, str]  # Ready -> True | False | Unknown
    exclusion: str  # value of NO_BALANCERS_LABEL
    silent_since: str = ""  # when Kubernetes noticed that the kubelet had stopped reporting, in RFC 3339


def parse_kube_nodes(text: str) -> dict[str, KubeNode]:
    """Parse kubectl's node listing into nodes by name. Other lines are skipped."""
    found = {}
    for line in text.splitlines():
        cells = [*line.split("\t"), "", ""]  # empty last columns may have been stripped
        if len(cells) in (6, 7, 8):
            conditions = dict(word.partition("=")[::2] for word in cells[3].split())
            found[cells[0]] = KubeNode(
                version=cells[1],
                cordoned=cells[2] == "true",
                conditions=conditions,
                exclusion=cells[4],
                silent_since=max(cells[5].split(), default=""),
            )
    return found


def read_kube_nodes(view: View) -> dict[str, KubeNode]:
    """Return the Kubernetes nodes as listed by the first control-plane node that responded."""
    return next((parse_kube_nodes(text) for _, text in view.spoken(NODES)), {})


def read_readiness(view: View) -> dict[str, str]:
    """Map each node's name to `Ready` or `NotReady`, according to the first control-plane node that responded."""
    for _, text in view.spoken("kube.nodes"):
        return dict(word.rpartition(":")[::2] for word in text.split())
    return {}


def check_machines(view: View) -> Iterator[Finding]:
    """Every machine must be running."""
    if not view.leases:
        yield critical("machines", "", "this cluster has no nodes", UP, code="no-nodes")
    if view.switched_off:
        yield critical("machines", "", "the cluster is stopped", "sloth start", code="cluster-stopped")
    for name in view.names:
        if view.machine(name) == "running":
            yield healthy("machines", name, "running")
        elif view.machine(name) == "unknown":
            yield unknown("machines", name, "its host is unreachable, and no provider knows whether it runs", "sloth recover")
        else:
            yield critical(
                "machines",
                name,
                f"its machine is {view.machine(name)}",
                "sloth start" if view.switched_off else UP,
                code="machine-down",
            )


def check_nodes(view: View) -> Iterator[Finding]:
    """Check that every node responds, is a Ready member of Kubernetes, and has active services."""
    ready = read_readiness(view)
    seen = read_kube_nodes(view)
    ready |= dict.fromkeys(list_unregistered_nodes(view.record, view.facts), _DELETED)
    for name in view.names:
        found = list(_check_node(view, name, ready.get(name, "unknown"), seen.get(name)))
        yield from found or [healthy("nodes", name, "Ready")]
    for name in sorted(set(ready) - set(view.names)):
        yield warning(
            "nodes",
            name,
            "Kubernetes has a node that is not in this cluster's state",
            f"kubectl describe node {name}",
            code="node-unrecorded",
        )


def _check_node(view: View, name: str, ready: str, seen: KubeNode | None) -> Iterator[Finding]:
    fact = view.fact(name)
    if name not in view.running:
        yield unknown("nodes", name, "its machine is stopped, so nothing else could be checked", UP)
        return
    if not view.answered(name):
        cause, hint = explain_unreachable(view, name)
        yield critical("nodes", name, cause, hint or "sloth recover", code="node-silent")
        return
    yield from _check_membership(name, fact.get("kube.state"))
    yield from _check_services(name, view)
    if ready == "NotReady":
        yield critical("nodes", name, "not Ready in Kubernetes", f"kubectl describe node {name}", code="node-not-ready")
    elif ready == _DELETED:
        yield critical("nodes", name, "its Node object was deleted from Kubernetes", RECOVER, code="node-deleted")
    elif ready != "Ready":
        yield unknown("nodes", name, "no control-plane node reports whether it is Ready", "sloth health", code="api-not-read")
    if seen:
        yield from _check_conditions(name, seen)


def _check_membership(name: str, state: str) -> Iterator[Finding]:
    if state == "broken":
        yield critical(
            "nodes", name, "its membership is broken: a join or a removal was interrupted", RECOVER, code="membership-broken"
        )
    elif state == "none":
        yield critical("nodes", name, "it is not a member of Kubernetes", UP, code="node-not-joined")
    elif state != "joined":
        yield unknown("nodes", name, "it did not report whether it is a member of Kubernetes", f"sloth ssh {name}")


def _check_services(name: str, view: View) -> Iterator[Finding]:
    fact = view.fact(name)
    if fact.get("kube.state") != "joined":
        return
    if cause := find_damage(fact):
        yield critical("nodes", name, cause, RECOVER, code="containerd-damaged")
    for key, value in sorted(fact.values.items()):
        if key.startswith("unit.") and value != "active":
            unit = key.removeprefix("unit.")
            yield critical("nodes", name, f"its service {unit} is {value}", RECOVER, code="service-stopped")
    server = any(lease.name == name for lease in view.servers)
    if server and view.kubectl and not fact.get("kube.api"):
        yield unknown("nodes", name, "it did not report whether its API server is ready", f"sloth ssh {name}")
    if fact.get("kube.api") == "down":
        yield critical("nodes", name, "its API server is not ready", RECOVER, code="api-down")
    if fact.get("kube.etcd") == "down":
        yield critical("nodes", name, "its etcd is not ready", RECOVER, code="etcd-down")


def build_uncordon_repair(name: str) -> Repair:
    """Return the operation that makes a node schedulable."""
    return build_repair(f"sloth nodes uncordon {name}", f"Uncordon {name}", "nodes-uncordon", nodes=[name])


def check_balancer_exclusion(name: str, exclusion: str, *, cordoned: bool) -> Iterator[Finding]:
    """Warn if an uncordoned node still has a drain's label that excludes it from load balancers, as after `kubectl uncordon`."""
    if exclusion == BY_DRAIN and not cordoned:
        summary = "it is uncordoned, but still excluded from load balancers since its drain"
        yield warning("nodes", name, summary, build_uncordon_repair(name), code="node-excluded")


def _check_conditions(name: str, seen: KubeNode) -> Iterator[Finding]:
    listed = [{"type": kind, "status": status} for kind, status in seen.conditions.items()]
    pressed = list_pressures({"status": {"conditions": listed}})
    if pressed:
        yield warning(
            "nodes", name, f"Kubernetes reports {', '.join(pressed)}", f"kubectl describe node {name}", code="node-pressure"
        )
    if seen.cordoned:
        yield warning(
            "nodes", name, "it is cordoned: no pods are scheduled on it", build_uncordon_repair(name), code="node-cordoned"
        )
    yield from check_balancer_exclusion(name, seen.exclusion, cordoned=seen.cordoned)
