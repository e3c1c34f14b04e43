"""Health rules for the pods of kube-system. Each workload is judged as a whole, so one pod's restart raises no alarm."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Iterator, Sequence
from dataclasses import dataclass, replace
from datetime import UTC, datetime

from sloth.health.finding_constructors import UP, build_finding, healthy, unknown, warning
from sloth.health.rule_input_types import PODS, View
from sloth.kube.workloads.object_health import evaluate_ready_count, is_leftover_pod, list_crash_looping
from sloth.kube.workloads.typed_view_base import Map
from sloth.kube.workloads.unhealthy_state_to_finding import SEVERITIES
from sloth.model.finding import Finding

AREA = "pods"
NAMESPACE = "kube-system"
WORKLOAD_CODES = ("pods-not-ready", "pods-refused", "rollout-failed")  # those of the judge that are faults at once
# What stands beside each API server that is a static pod, and what fails without it.
CONTROLLERS = {"kube-scheduler": "no pod is placed", "kube-controller-manager": "workloads get no pods"}
# What the judge reads of a container's last two runs. Whole statuses would be many times as large.
_RUNS = (
    "{.restartCount},{.ready},{.state.running.startedAt},"
    "{.lastState.terminated.reason},{.lastState.terminated.startedAt},{.lastState.terminated.finishedAt}"
)
# Tab-separated, one pod a line.
COLUMNS = (
    '{.metadata.name}{"\\t"}{.metadata.ownerReferences[0].kind}{"\\t"}{.metadata.ownerReferences[0].name}{"\\t"}{.spec.nodeName}'
    '{"\\t"}{.status.phase}{"\\t"}{.status.conditions[?(@.type=="Ready")].status}{"\\t"}'
    '{range .status.containerStatuses[*]}{.state.waiting.reason} {end}{"\\t"}'
    f'{{range .status.containerStatuses[*]}}{_RUNS} {{end}}{{"\\n"}}'
)


@dataclass(frozen=True, kw_only=True)
class Pod:
    """One pod of the system."""

    name: str
    kind: str  # of its owner: Node (a static pod), DaemonSet, ReplicaSet, …
    owner: str
    node: str
    phase: str
    ready: bool
    reason: str  # why a container waits
    restarted: Sequence[Map] = ()  # statuses of the containers that run again

    @property
    def workload(self) -> str:
        """The pod's workload. A static pod is its own workload."""
        return self.name if self.kind in ("Node", "") else f"{self.kind} {self.owner}"

    @property
    def family(self) -> str:
        """The key by which pods are grouped. It omits the last part of a ReplicaSet's name, which varies within a Deployment."""
        return self.workload.rsplit("-", 1)[0] if self.kind == "ReplicaSet" else self.workload


def parse_pods(text: str) -> list[Pod]:
    """Parse kubectl's pod listing. Other lines are skipped."""
    rows = (line.split("\t") for line in text.splitlines())
    return [
        Pod(
            name=x[0],
            kind=x[1],
            owner=x[2],
            node=x[3],
            phase=x[4],
            ready=x[5] == "True",
            reason=" ".join(sorted(set(x[6].split()))),
            restarted=tuple(_parse_restarted("".join(x[7:]))),
        )
        for x in rows
        if len(x) in (7, 8)
    ]


def _parse_restarted(column: str) -> Iterator[Map]:
    for container in column.split():
        match container.split(","):
            case [restarts, ready, since, reason, started, finished] if restarts.isdecimal() and since and finished:
                yield {
                    "restartCount": int(restarts),
                    "ready": ready == "true",
                    "state": {"running": {"startedAt": since}},
                    "lastState": {"terminated": {"reason": reason, "startedAt": started, "finishedAt": finished}},
                }


def check_crashes(view: View) -> Iterator[Finding]:
    """Report the workloads with a pod that is ready between two crashes."""
    now = datetime.fromtimestamp(view.cluster_now, UTC)
    found = next((parse_pods(text) for _, text in view.spoken(PODS)), [])
    looping = [pod for pod in found if pod.ready and list_crash_looping({"status": {"containerStatuses": pod.restarted}}, now)]
    for owner, pod in {get_owning_workload(pod.workload): pod for pod in looping}.items():
        hint = f"sloth kube describe pod {pod.name} --namespace {NAMESPACE}"
        yield warning(AREA, owner, "it is ready, but restarting after a crash", hint, code="pods-restarting")


def check_system_pods(view: View) -> Iterator[Finding]:
    """Check the pods of kube-system. Critical if no pod of a workload is ready, and a warning if some pods are not ready."""
    if not view.kubectl:
        return
    found = next((parse_pods(text) for _, text in view.spoken(PODS)), [])
    if not found:
        yield unknown(
            "pods", "", f"no control-plane node could list the pods of {NAMESPACE}", "sloth health", code="api-not-read"
        )
        return
    groups: dict[str, list[Pod]] = defaultdict(list)
    for pod in found:
        groups[pod.family].append(pod)
    bad = [finding for _, group in sorted(groups.items()) for finding in _check_workload(group)]
    bad += _check_controllers(view, found)
    yield from bad or [healthy("pods", "", f"{sum(pod.ready for pod in found)} pods in {NAMESPACE} are ready")]


def get_owning_workload(workload: str) -> str:
    """Return the Deployment if `workload` is a ReplicaSet, and any other workload unchanged."""
    kind, _, name = workload.partition(" ")
    return f"Deployment {name.rsplit('-', 1)[0]}" if kind == "ReplicaSet" else workload


def _check_controllers(view: View, found: Sequence[Pod]) -> Iterator[Finding]:
    """Find the static pods whose manifest is missing. No workload counts static pods."""
    static = {pod.name for pod in found if pod.kind == "Node"}
    servers = [lease.name for lease in view.servers if f"kube-apiserver-{lease.name}" in static]
    for controller, effect in CONTROLLERS.items():
        without = [name for name in servers if f"{controller}-{name}" not in static]
        if not without:
            continue
        tone = evaluate_ready_count(len(servers) - len(without), len(servers))
        summary = f"it has no pod on {', '.join(without)}" + (f", so {effect}" if tone == "bad" else "")
        yield build_finding(SEVERITIES[tone], AREA, controller, summary, UP, code="control-plane-down")


def _check_workload(group: Sequence[Pod]) -> Iterator[Finding]:
    counted = [pod for pod in group if not is_leftover_pod(pod.phase, pod.kind)]
    if not counted:  # nothing has taken their place
        counted = [pod for pod in group if pod.phase == "Failed" and pod.kind == "ReplicaSet"]
    ill = [pod for pod in counted if not pod.ready]
    tone = evaluate_ready_count(len(counted) - len(ill), len(counted))
    if tone == "good":
        return
    one = ill[0]
    if tone == "warning":
        summary = f"{len(ill)} of its {len(counted)} pods are not ready"
    else:
        summary = "is not ready" if len(counted) == 1 else f"none of its {len(counted)} pods is ready"
    summary += f" (on {', '.join(sorted({pod.node or 'no node' for pod in ill}))})"
    summary += f": {one.reason}" if one.reason else ""
    hint = f"kubectl -n {NAMESPACE} describe pod {one.name}"
    finding = build_finding(SEVERITIES[tone], "pods", one.workload, summary, hint, code="pods-not-ready")
    yield replace(finding, nodes=_list_suspect_nodes(ill))


def get_pods_fact_key(namespace: str) -> str:
    """Return the key of the fact that lists a namespace's pods."""
    return PODS if namespace == NAMESPACE else f"{PODS}.{namespace}"


def find_nodes_of_unready_pods(view: View, workload: str, namespace: str = NAMESPACE) -> tuple[str, ...]:
    """Return the nodes whose failure would explain the unready pods of a workload, such as `Deployment coredns`."""
    found = next((parse_pods(text) for _, text in view.spoken(get_pods_fact_key(namespace))), [])
    own = [pod for pod in found if get_owning_workload(pod.workload) == workload and not is_leftover_pod(pod.phase, pod.kind)]
    return _list_suspect_nodes([pod for pod in own if not pod.ready])


def _list_suspect_nodes(unready: Sequence[Pod]) -> tuple[str, ...]:
    # A pod that crashes or lacks its image has its own fault, and may be why its node is not Ready.
    if any("BackOff" in pod.reason and pod.kind != "Node" for pod in unready):
        return ()
    return tuple(sorted({pod.node for pod in unready if pod.node}))
