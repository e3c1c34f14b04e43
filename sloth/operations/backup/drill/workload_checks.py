"""Checks whether each workload of a drill cluster has started, and if not, why. Pure functions of the cluster's objects."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Collection, Iterable, Mapping, Sequence
from dataclasses import dataclass
from datetime import datetime
from typing import NamedTuple

from sloth.backup.volume_selection import HELD_REPLICAS
from sloth.kube.pod_security_violations import get_pod_template
from sloth.kube.workloads.find_pod_workload import WORKLOADS, find_workload
from sloth.kube.workloads.health_result_type import FOREVER
from sloth.kube.workloads.object_health import ENDED, evaluate_container, list_container_statuses, read_state
from sloth.kube.workloads.object_relations import controller
from sloth.kube.workloads.typed_view_base import Map, images, number, part, parts, text
from sloth.model.local_volume_types import list_pod_claims
from sloth.model.redaction import redact
from sloth.operations.backup.drill.container_escape_policy import explain_escape_risk
from sloth.operations.backup.drill.result import Check, State

_KINDS = {plural: kind for kind, plural in WORKLOADS.items()}
_FINISHING_OWNERS = ("Job", "Node")  # jobs are not judged, and the restore has waited for the static pods
_OUT_OF_ROOM = ("OOMKilled", "Evicted", "OutOfmemory", "OutOfcpu", "OutOfpods")
# Seconds for which a state must last until it is believed.
_STEADY_SECONDS = 10.0
_AFTER_CRASH_SECONDS = 30.0
_GIVE_UP_SECONDS = 90.0


class Key(NamedTuple):
    """The identity of a workload."""

    kind: str  # `Deployment`, or that of another controller of pods, or `Pod`
    namespace: str
    name: str


@dataclass(frozen=True)
class Workload:
    """A workload and its pods.

    `item` is empty unless the workload is a Deployment, StatefulSet or DaemonSet. `held` is the reason why the workload's pods
    are rejected.
    """

    key: Key
    item: Map
    pods: Sequence[Map]
    held: str = ""

    @property
    def templates(self) -> list[Map]:
        """The workload's pod template and its pods, to which admission may have added containers."""
        return [*([get_pod_template(self.item)] if self.item else []), *self.pods]

    @property
    def images(self) -> list[str]:
        return list(dict.fromkeys(image for each in self.templates for image in images(part(each, "spec"))))

    @property
    def claims(self) -> set[str]:
        return {claim for pod in self.pods for claim in list_pod_claims(pod)}


@dataclass(frozen=True)
class Judgement:
    """A provisional check result, which becomes final if nothing changes for `patience` seconds."""

    check: Check
    patience: float


def group_pods_by_workload(
    items: Iterable[Map], pods: Iterable[Map], earlier: Iterable[Key], host_claims: Collection[str] = ()
) -> list[Workload]:
    """Return the workloads that should run. `earlier`: the other owners of pods that ran when the backup was made."""
    by_owner: dict[Key, list[Map]] = defaultdict(list, {key: [] for key in earlier})
    for pod in pods:
        key = find_owner_key(pod)
        has_ended = text(part(pod, "status"), "phase") in ENDED and key.kind not in WORKLOADS
        if key.kind not in _FINISHING_OWNERS and not has_ended and not part(pod, "metadata").get("deletionTimestamp"):
            by_owner[key].append(pod)
    known = {Key(item["kind"], item["metadata"]["namespace"], item["metadata"]["name"]): item for item in items}
    wanted = {key: item for key, item in known.items() if count_desired_replicas(item)}
    keys = sorted({*wanted, *(by_owner.keys() - known.keys())}, key=lambda key: (key.namespace, key.name, key.kind))
    held = {key: explain_escape_risk(item, host_claims) for key, item in wanted.items()}
    return [Workload(key, wanted.get(key, {}), by_owner[key], held.get(key, "")) for key in keys]


def list_held_jobs(items: Iterable[Map], host_claims: Collection[str]) -> list[Check]:
    """Return a check for each Job or CronJob in `items` whose pods would be held back. Other jobs are not checked."""
    checks = []
    for item in items:
        ends = [each for each in parts(part(item, "status"), "conditions") if each["type"] in ("Complete", "Failed")]
        is_active = not part(item, "spec").get("suspend") and not any(each["status"] == "True" for each in ends)
        reason = explain_escape_risk(item, host_claims) if is_active else ""
        if reason:
            checks.append(Check(item["kind"].lower(), "{namespace}/{name}".format(**item["metadata"]), "not-drilled", reason))
    return checks


def count_desired_replicas(item: Map) -> int:
    """Return a workload's desired replicas, even if a backup hook had scaled it to zero when the snapshot was taken."""
    held = text(part(part(item, "metadata"), "labels"), HELD_REPLICAS)
    return number(part(item, "spec"), "replicas", 1) or (int(held) if held.isdecimal() else 0)


def find_owner_key(pod: Map) -> Key:
    found = find_workload(dict(pod))
    if found.kind in _KINDS:
        return Key(_KINDS[found.kind], found.namespace, found.name)
    owner = controller(dict(pod))
    return Key(owner["kind"], found.namespace, owner["name"]) if owner else Key("Pod", found.namespace, found.name)


def check_workload(workload: Workload, lacking: Mapping[str, str], restored: Collection[str], now: float) -> Judgement:
    """Check whether a workload has started. `lacking`: image -> why the node lacks it. `restored`: the PVCs with data."""
    state, detail, patience = _assess_workload(workload, lacking, restored, now)
    key = workload.key
    return Judgement(Check(key.kind.lower(), f"{key.namespace}/{key.name}", state, redact(detail)), patience)


def _assess_workload(
    workload: Workload, lacking: Mapping[str, str], restored: Collection[str], now: float
) -> tuple[State, str, float]:
    if workload.held:
        return "not-drilled", workload.held, 0.0
    without_data = sorted(workload.claims - set(restored))
    if without_data:
        return "not-drilled", f"PVC {without_data[0]} has no restored data", _STEADY_SECONDS
    ready = sum(_is_steadily_ready(pod, now) for pod in workload.pods)
    wanted = count_desired_replicas(workload.item) if workload.key.kind == "StatefulSet" else 1
    if not workload.item:  # an operator's pods may each have data of their own
        wanted = max(1, len(workload.pods))
    if ready >= wanted:
        return "passed", "ready", 0.0
    missing = [image for image in workload.images if image in lacking]
    if missing:
        return "not-drilled", f"image {missing[0]} {lacking[missing[0]]}", _STEADY_SECONDS
    waiting = [pod for pod in workload.pods if not _is_steadily_ready(pod, now)]
    found = [_explain_pod(pod, restored) for pod in waiting] or [_explain_no_pod(workload)]
    state, detail, patience = max(found, key=lambda each: (each[0] == "failed", each[2]))
    return state, f"{ready} of {wanted} ready; {detail}" if wanted > 1 else detail, patience


def _explain_no_pod(workload: Workload) -> tuple[State, str, float]:
    if workload.key.kind == "Pod":
        return "not-drilled", "it has no controller that would start it on another node", 0.0
    if not workload.item:
        return "not-drilled", "its operator has created no pod", _GIVE_UP_SECONDS
    if workload.key.kind == "DaemonSet" and not number(part(workload.item, "status"), "desiredNumberScheduled"):
        return "not-drilled", "it does not select the copy's node", _STEADY_SECONDS
    state = read_state(workload.item)
    why = state.messages if state.code == "pods-refused" else ()
    return "not-drilled", ": ".join(("no pod was created", *why)), _GIVE_UP_SECONDS


def _explain_pod(pod: Map, restored: Collection[str]) -> tuple[State, str, float]:
    state = read_state(pod)
    statuses = list_container_statuses(pod)
    if state.words in _OUT_OF_ROOM or any(_get_last_termination(each).get("reason") in _OUT_OF_ROOM for each in statuses):
        return "not-drilled", "it ran out of memory or disk in the copy", _GIVE_UP_SECONDS
    if state.code == "unschedulable":
        return "not-drilled", f"it does not fit the copy's one node: {' '.join(state.messages)}", _AFTER_CRASH_SECONDS
    crashed = [each for each in statuses if evaluate_container(each).code == "crash" or _has_crashed(each)]
    if crashed and state.tone != "good":
        end = f"container {text(crashed[0], 'name')} exits with code {_get_last_termination(crashed[0]).get('exitCode')}"
        used = sorted(list_pod_claims(pod).intersection(restored))
        if used:
            return "failed", f"{end} on the data of PVC {used[0]}", _GIVE_UP_SECONDS
        return "not-drilled", f"{end}; it may need something outside the copy", _GIVE_UP_SECONDS
    if state.tone == "bad":
        return "not-drilled", ": ".join(filter(None, (state.words, *state.messages))), _GIVE_UP_SECONDS
    return "not-drilled", f"it was not ready in time ({state.summary or state.words})", FOREVER


def _is_steadily_ready(pod: Map, now: float) -> bool:
    """Return whether a pod is ready, and not just briefly before a crash: without a probe, every running container is ready."""
    if read_state(pod).tone != "good":
        return False
    for container in list_container_statuses(pod):
        started = text(part(part(container, "state"), "running"), "startedAt")
        needed = _AFTER_CRASH_SECONDS if container.get("restartCount") else _STEADY_SECONDS
        if started and now - datetime.fromisoformat(started).timestamp() < needed:
            return False
    return True


def _get_last_termination(container: Map) -> Map:
    return part(part(container, "state"), "terminated") or part(part(container, "lastState"), "terminated")


def _has_crashed(container: Map) -> bool:
    return bool(_get_last_termination(container).get("exitCode")) and not container.get("ready")
