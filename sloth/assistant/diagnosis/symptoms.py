"""Reads the symptoms that Kubernetes reports for a pod or a workload. This is the first step of a diagnosis.

The reasons are the kubelet's and the scheduler's: kubernetes, pkg/kubelet/events/event.go and pkg/kubelet/images/types.go.
"""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import dataclass
from typing import Literal

from sloth.kube.object_readiness import index_conditions
from sloth.kube.wire import Object
from sloth.kube.workloads.object_health import evaluate_container, is_sick, list_container_statuses, summarize_state
from sloth.kube.workloads.typed_view_base import Map, part, parts, text

Branch = Literal["gate", "scheduling", "eviction", "image", "crash", "start", "probe", "mount", "sandbox", "failure", "refusal"]
_EXIT_CODES = {126: "its command is not executable", 127: "its command was not found", 137: "killed", 143: "terminated"}
_BY_EVENT: dict[str, tuple[Branch, str]] = {
    "FailedMount": ("mount", "A volume cannot be mounted"),
    "FailedAttachVolume": ("mount", "A volume cannot be attached"),
    "FailedCreatePodSandBox": ("sandbox", "The pod's network or sandbox cannot be set up"),
    "FailedScheduling": ("scheduling", "No node can take the pod"),
}


@dataclass(frozen=True)
class Symptom:
    """A problem that Kubernetes reports. `branch` selects the rules that investigate further.

    `previous` is true if the terminated run of `container` is not the container's latest state.
    """

    branch: Branch
    title: str
    detail: str = ""
    container: str = ""
    previous: bool = False


def find_workload_symptoms(item: Object, events: Sequence[Object]) -> list[Symptom]:
    """Return the symptoms of a workload that its pods do not show. `events` are the workload's events, newest first."""
    found = index_conditions(item)
    failure = found.get("ReplicaFailure", {})
    refusal = text(failure, "message") if failure.get("status") == "True" else ""
    if item["kind"] != "Deployment" and events and events[0].get("reason") == "FailedCreate":  # these have no such condition
        refusal = refusal or text(events[0], "message")
    if refusal:
        return [Symptom("refusal", "A quota forbids more pods" if "quota" in refusal else "Its pods cannot be created", refusal)]
    failed = found.get("Failed", {})
    return [Symptom("failure", "It has given up", text(failed, "message"))] if failed.get("status") == "True" else []


def group_similar_sick_pods(pods: Sequence[Object]) -> list[list[Object]]:
    """Group the unhealthy pods by state and images, worst first. One pod of each group is then examined."""
    groups: dict[tuple[str, ...], list[Object]] = {}
    for pod in pods:
        tone, words = summarize_state(pod)
        if is_sick(tone) and not pod["metadata"].get("deletionTimestamp"):
            groups.setdefault((tone, words, *(text(each, "image") for each in pod["spec"]["containers"])), []).append(pod)
    return [groups[key] for key in sorted(groups)]


def find_pod_symptoms(pod: Object, events: Sequence[Object]) -> list[Symptom]:
    """Return the symptoms that keep a pod from being ready. `events` are the pod's events, newest first."""
    status, scheduled = part(pod, "status"), index_conditions(pod).get("PodScheduled", {})
    if scheduled.get("status") == "False":
        if scheduled.get("reason") == "SchedulingGated":
            return [Symptom("gate", "A scheduling gate holds the pod", text(scheduled, "message"))]
        return [Symptom(*_BY_EVENT["FailedScheduling"], text(scheduled, "message"))]
    if status.get("reason") == "Evicted":
        return [Symptom("eviction", "Its node evicted the pod", text(status, "message"))]
    warnings = [each for each in events if each.get("type") == "Warning"]
    if symptoms := [found for each in list_container_statuses(pod) if (found := _find_container_symptom(pod, each, warnings))]:
        return symptoms
    known = next((each for each in warnings if each.get("reason") in _BY_EVENT), None)
    if known and (known["reason"] != "FailedScheduling" or not pod["spec"].get("nodeName")):
        return [Symptom(*_BY_EVENT[known["reason"]], text(known, "message"))]
    return [Symptom("failure", "The pod has failed", text(status, "message"))] if status.get("phase") == "Failed" else []


def list_containers(spec: Map) -> list[Map]:
    """Return all containers of a pod spec, init containers first."""
    return [*parts(spec, "initContainers"), *parts(spec, "containers")]


def find_by_name(items: Sequence[Map], name: str) -> Map:
    return next((each for each in items if each.get("name") == name), {})


def _find_container_symptom(pod: Object, container: Map, warnings: Sequence[Object]) -> Symptom | None:
    name, state = text(container, "name"), part(container, "state")
    waiting, ended = part(state, "waiting"), part(state, "terminated")
    own = [text(each, "message") for each in warnings if is_about_container(each, name)]
    reason = text(waiting, "reason")
    code = evaluate_container(container).code
    if code == "image-pull":
        image = text(find_by_name(list_containers(pod["spec"]), name) or container, "image")
        pulls = [message for message in own if not _names_other_image(message, image)]
        detail = _find_by_prefix(pulls, "Failed to pull") or text(waiting, "message")
        return Symptom("image", f"The image {image} cannot be pulled", detail, name)
    if code == "crash":
        last = ended or part(part(container, "lastState"), "terminated")
        verb = "keeps crashing" if container.get("restartCount") or not ended else "has failed"
        title = f"Container {name} {verb}: {describe_exit(last)}"
        return Symptom("crash", title, text(last, "message"), name, previous=not ended)
    if code == "cannot-start":
        return Symptom("start", f"Container {name} cannot start: {reason}", text(waiting, "message"), name)
    if "running" in state and not container.get("ready"):
        probe = _find_by_prefix(own, "Readiness probe", "Startup probe", "Liveness probe")
        if probe:
            return Symptom("probe", f"The {probe.split()[0].lower()} probe of container {name} fails", probe, name)
    return None


def _names_other_image(message: str, image: str) -> bool:
    """Return whether `message` names an image other than `image`. A pod's image can be changed in place."""
    named = message.partition('image "')[2].partition('"')[0]
    return named not in ("", image, f"{image}:latest")


def is_about_container(event: Object, container: str) -> bool:
    """Whether an event of a pod concerns this container, or the whole pod."""
    path = text(part(event, "involvedObject"), "fieldPath")  # spec.containers{app}
    return not path or path.endswith(f"{{{container}}}")


def _find_by_prefix(messages: Sequence[str], *beginnings: str) -> str:
    return next((each for each in messages if each.startswith(beginnings)), "")


def describe_exit(ended: Map) -> str:
    code = int(ended.get("exitCode") or 0)
    if ended.get("reason") == "OOMKilled":
        return f"out of memory (exit code {code})"
    return f"exit code {code} ({_EXIT_CODES[code]})" if code in _EXIT_CODES else f"exit code {code}"
