"""Evaluates whether an object is unhealthy, and in what way. Every command, screen and diagnosis uses this module."""

from __future__ import annotations

from collections.abc import Callable
from datetime import datetime

from sloth.kube.object_readiness import health, index_conditions
from sloth.kube.workloads import custom_kind_states
from sloth.kube.workloads.health_result_type import FOREVER, NO_STATE, RECONCILING, STARTING, State
from sloth.kube.workloads.health_result_type import Tone as Tone  # noqa: PLC0414  part of a verdict
from sloth.kube.workloads.status_conventions import build_state_from_condition, judge_by_conventions
from sloth.kube.workloads.times import measure_age
from sloth.kube.workloads.typed_view_base import Map, number, part, parts, text

Verdict = tuple[Tone, str]
ENDED = ("Succeeded", "Failed")  # phases of a pod
# Owners that start no second pod beside one that has failed. A static pod's owner is its Node.
REPLACE_IN_PLACE = ("Node", "DaemonSet", "StatefulSet")
# kubernetes: pkg/kubelet/images/types.go
PULL_FAILURES = {"ErrImagePull", "ImagePullBackOff", "InvalidImageName", "ErrImageNeverPull", "RegistryUnavailable"}
_CONTAINER_IS_STARTING = ("", "ContainerCreating", "PodInitializing")
_POD_IS_BUSY = {"Pending", "ContainerCreating", "PodInitializing", "SchedulingGated", "Running", "NotReady", "Terminating"}
_PRESSURES = ("MemoryPressure", "DiskPressure", "PIDPressure", "NetworkUnavailable")
_PHASES: dict[str, Tone] = {
    "Active": "good", "Available": "good", "Bound": "good", "Released": "neutral", "Failed": "bad", "Lost": "bad",
}  # fmt: skip
_ROLLING_OUT = State("warning", "Rolling out", "rolling-out", "rolling out", patience=FOREVER)  # it has its own deadline
_FIRST_METRICS = 180  # seconds until new pods have some
RESTARTING = "Restarting"  # the one state that ends without a change of the object
_CRASH_MEMORY = 600  # seconds of running after which the kubelet forgets a crash
_LEAK_MEMORY = 3600  # seconds of running after which repeated memory kills are over


def summarize_state(item: Map, now: datetime | None = None) -> Verdict:
    """Return an object's tone and status text, such as `CrashLoopBackOff`.

    The text is empty for objects without a state, such as ConfigMaps.
    """
    return read_state(item, now)[:2]


def read_state(item: Map, now: datetime | None = None) -> State:
    """Evaluate the health of an object of any kind, from the object alone.

    With `now`, recent crashes count, so a pod is also unhealthy between crashes. Health reports pass `now`. Waits omit `now`,
    because a restart at start-up would delay them for minutes.
    """
    rule = _RULES.get((text(item, "apiVersion").rpartition("/")[0], text(item, "kind")), judge_by_conventions)
    deleted = text(part(item, "metadata"), "deletionTimestamp")
    if deleted and rule is not _evaluate_pod:
        return State("warning", "Terminating", "deletion-stuck", "its deletion does not end", (), RECONCILING, deleted)
    try:
        state = rule(item)
    except (AttributeError, TypeError, ValueError):  # the status of a custom kind may have any shape
        return NO_STATE
    if now and rule is _evaluate_pod and state.tone != "bad" and (looping := list_crash_looping(item, now)):
        messages = tuple(f"container {text(each, 'name')}, restarts: {number(each, 'restartCount')}" for each in looping)
        return State("warning", RESTARTING, "crash", "restarting after a crash", messages)
    return state


def list_crash_looping(pod: Map, now: datetime) -> list[Map]:
    """Return the statuses of the containers that are between two crashes, and so are running and may be ready."""
    if part(pod, "status").get("phase") in ENDED or part(pod, "metadata").get("deletionTimestamp"):
        return []
    return [container for container in list_container_statuses(pod) if _is_crash_looping(pod, container, now)]


def has_recovered(container: Map, now: datetime) -> bool:
    """Tell whether a running container has clearly outlived its previous run, or never ended by itself."""
    last = _find_last_termination(container)
    if not last:
        return True
    running = measure_age(part(part(container, "state"), "running").get("startedAt"), now)
    if last.get("reason") == "OOMKilled":
        # A leak kills again after about the same time, and must not count as over in between.
        expected = min(1.5 * _measure_run_duration(last, now), _LEAK_MEMORY) if number(container, "restartCount") > 1 else 0
        return running >= max(_CRASH_MEMORY, expected)
    margin = min(5 * number(container, "restartCount"), STARTING)
    return running >= 1.5 * _measure_run_duration(last, now) + margin


def _is_crash_looping(pod: Map, container: Map, now: datetime) -> bool:
    last, state = _find_last_termination(container), part(container, "state")
    if not last:
        return False
    if "terminated" in state:
        return part(pod, "spec").get("restartPolicy") == "Always" and container in parts(pod["status"], "containerStatuses")
    if "running" not in state or has_recovered(container, now):
        return False
    is_repeated = number(container, "restartCount") > (1 if container.get("ready") else 0)
    return last.get("reason") == "OOMKilled" or (is_repeated and _measure_run_duration(last, now) < _CRASH_MEMORY)


def _find_last_termination(container: Map) -> Map:
    last = part(part(container, "lastState"), "terminated")
    return {} if last.get("reason") in ("Unknown", "ContainerStatusUnknown") else last  # its node was restarted


def _measure_run_duration(ended: Map, now: datetime) -> float:
    """Return the seconds that a container ran. A container that could not start has no start time, or one in 1970."""
    if text(ended, "startedAt") < "1971" or not ended.get("finishedAt"):
        return 0
    return measure_age(ended["startedAt"], now) - measure_age(ended["finishedAt"], now)


def evaluate_container(container: Map) -> State:
    """Evaluate an entry of `containerStatuses`. The code of a bad state is `image-pull`, `crash` or `cannot-start`."""
    waiting = part(part(container, "state"), "waiting")
    ended = part(part(container, "state"), "terminated")
    words = _format_container_status(container)
    if words in PULL_FAILURES:
        code = "image-pull"
    elif words == "CrashLoopBackOff" or ended.get("exitCode"):
        code = "crash"
    elif waiting and words not in _CONTAINER_IS_STARTING:
        code = "cannot-start"
    else:
        return State("good" if container.get("ready") else "neutral", words)
    return State("bad", words, code, f"container {text(container, 'name')}: {words}", (text(waiting, "message"),))


def list_container_statuses(pod: Map) -> list[Map]:
    """Return the statuses of the pod's containers, init containers first."""
    status = part(pod, "status")
    return [*parts(status, "initContainerStatuses"), *parts(status, "containerStatuses")]


def is_leftover_pod(phase: str, owner_kind: str) -> bool:
    """Return whether a pod has ended and remains only as history, so that it says nothing about its workload's health."""
    return phase == "Succeeded" or (phase == "Failed" and owner_kind not in REPLACE_IN_PLACE)


def count_pods(workload: Map) -> tuple[int, int]:
    """Return how many pods of a workload are ready, and how many it wants."""
    status = part(workload, "status")
    if workload["kind"] == "DaemonSet":
        return number(status, "numberReady"), number(status, "desiredNumberScheduled")
    return number(status, "readyReplicas"), number(part(workload, "spec"), "replicas", 1)


def evaluate_ready_count(ready: int, wanted: int) -> Tone:
    """Return the tone of a workload from its numbers of ready and desired pods."""
    if ready >= wanted:
        return "good"
    return "warning" if ready else "bad"


def is_node_ready(node: Map) -> bool:
    """Tell whether a node works, also while it is cordoned or being deleted."""
    return _evaluate_node(node).tone != "bad"


def list_pressures(node: Map) -> list[str]:
    """Name the conditions by which a node reports a shortage."""
    found = index_conditions(node)
    return [name for name in _PRESSURES if _is_condition_true(found, name)]


def is_sick(tone: Tone) -> bool:
    return tone in ("bad", "warning")


def format_pod_status(pod: Map) -> str:
    """Return the column STATUS of `kubectl get pods` (kubernetes: pkg/printers/internalversion/printers.go, printPod)."""
    status, found = part(pod, "status"), index_conditions(pod)
    if part(pod, "metadata").get("deletionTimestamp"):
        if status.get("reason") == "NodeLost":
            return "Unknown"
        if status.get("phase") not in ("Succeeded", "Failed"):
            return "Terminating"
    state = text(status, "reason") or text(status, "phase")
    if found.get("PodScheduled", {}).get("reason") == "SchedulingGated":
        state = "SchedulingGated"
    initializing = _format_init_status(pod)
    if initializing and not _is_condition_true(found, "Initialized"):
        return initializing
    containers = parts(status, "containerStatuses")
    state = next(filter(None, map(_format_container_status, containers)), initializing or state)
    if state != "Completed":
        return state
    running = any(each.get("ready") and "running" in part(each, "state") for each in containers)
    if running and _is_condition_true(found, "Ready"):
        return "Running"
    failed = (_format_container_status(each) for each in containers if part(part(each, "state"), "terminated").get("exitCode"))
    return next(failed, "NotReady" if running else state)


def list_sidecars(pod: Map) -> list[str]:
    """The names of the init containers that keep running."""
    return [text(each, "name") for each in parts(part(pod, "spec"), "initContainers") if each.get("restartPolicy") == "Always"]


def find_blocking_init_container(pod: Map) -> str:
    """Return the name of the init container that has started and blocks the pod, or "" if there is none."""
    unfinished = [] if _is_condition_true(index_conditions(pod), "Initialized") else _list_unfinished_inits(pod)
    first = unfinished[0][1] if unfinished else {}
    return text(first, "name") if first.get("restartCount") or part(first, "state").keys() - {"waiting"} else ""


def _list_unfinished_inits(pod: Map) -> list[tuple[int, Map]]:
    def is_finished(container: Map) -> bool:
        ended = part(part(container, "state"), "terminated")
        return bool((ended and not ended.get("exitCode")) or (container.get("started") and container.get("name") in sidecars))

    sidecars = list_sidecars(pod)
    return [(at, each) for at, each in enumerate(parts(part(pod, "status"), "initContainerStatuses")) if not is_finished(each)]


def _format_init_status(pod: Map) -> str:
    for index, container in _list_unfinished_inits(pod):
        state = _format_container_status(container)
        if state and state != "PodInitializing":
            return f"Init:{state}"
        return f"Init:{index}/{len(parts(part(pod, 'spec'), 'initContainers'))}"
    return ""


def _format_container_status(container: Map) -> str:
    state = part(container, "state")
    if ended := part(state, "terminated"):
        code = f"Signal:{ended['signal']}" if ended.get("signal") else f"ExitCode:{number(ended, 'exitCode')}"
        return text(ended, "reason") or code
    return text(part(state, "waiting"), "reason")


def _is_condition_true(found: Map, name: str) -> bool:
    return bool(found.get(name, {}).get("status") == "True")


def _refine_completed_status(pod: Map) -> str:
    """Return `Completed` only if the pod's work is done. kubectl says so as soon as one container has ended with 0."""
    status = part(pod, "status")
    if status.get("phase") == "Succeeded":
        return "Completed"
    if status.get("phase") == "Failed":
        return text(status, "reason") or "Failed"
    unfinished = [state for state in map(_format_container_status, parts(status, "containerStatuses")) if state != "Completed"]
    if unfinished:
        return next(filter(None, unfinished), "NotReady")
    # The kubelet sets the phase only after it has stopped the sidecars and the sandbox.
    return "Completed" if part(pod, "spec").get("restartPolicy") in ("Never", "OnFailure") else "Exited"


def _was_shut_down(pod: Map) -> bool:
    """Tell whether a node has ended or refused the pod at its shutdown (kubernetes: pkg/kubelet/nodeshutdown)."""
    status, disruption = part(pod, "status"), index_conditions(pod).get("DisruptionTarget", {})
    is_marked = status.get("reason") in ("Terminated", "NodeShutdown") or "node shutdown" in text(disruption, "message")
    return is_marked and status.get("phase") == "Failed"


def _evaluate_pod(pod: Map) -> State:
    is_shut_down = _was_shut_down(pod)  # its workload's count shows whether a successor runs
    words = "NodeShutdown" if is_shut_down else format_pod_status(pod)
    if words == "Completed":
        words = _refine_completed_status(pod)
    found = index_conditions(pod)
    status = part(pod, "status")
    if words == "Running" and _is_condition_true(found, "Ready"):
        return State("good", words)
    if is_shut_down or status.get("phase") == "Succeeded" or words in ("", "Completed"):
        return State("neutral", words)
    scheduled = found.get("PodScheduled", {})
    if words == "Pending" and scheduled.get("reason") == "Unschedulable":
        return State("bad", words, "unschedulable", messages=(text(scheduled, "message"),))
    if words in _POD_IS_BUSY or (words.startswith("Init:") and words[5:6].isdigit()):
        meta = part(pod, "metadata")
        since = meta.get("deletionTimestamp") or found.get("Ready", {}).get("lastTransitionTime") or meta.get("creationTimestamp")
        return State("warning", words, "pod-not-ready", "not ready" if words == "Running" else "", (), STARTING, since or "")
    for container in map(evaluate_container, list_container_statuses(pod)):
        if container.code and not status.get("reason"):
            return State("bad", words, container.code, messages=container.messages)
    return State("bad", words, "pod-failed", messages=(text(status, "message"),))


def _evaluate_workload(item: Map) -> State:
    spec, status, state = part(item, "spec"), part(item, "status"), health(item)
    ready, wanted = count_pods(item)
    if state.word == "Failed":
        return State("bad", "Rollout stalled", "rollout-failed", "rollout stalled", (state.why,))
    failure = index_conditions(item).get("ReplicaFailure", {})
    if failure.get("status") == "True":
        return State("bad", "Cannot create pods", "pods-refused", "cannot create pods", (text(failure, "message"),))
    if not wanted and not status.get("replicas"):
        return State("neutral", "No pods wanted")
    tone = evaluate_ready_count(ready, wanted)
    if tone != "good":
        return State(tone, f"{ready} of {wanted} ready", "pods-not-ready", patience=RECONCILING if ready else 0)
    if spec.get("paused"):
        return State("neutral", "Paused", "paused")
    return State("good", "Healthy", "ok") if state.word == "Current" else _ROLLING_OUT


def _evaluate_job(job: Map) -> State:
    found = index_conditions(job)
    for name in ("Failed", "FailureTarget"):
        if _is_condition_true(found, name):
            return build_state_from_condition(found[name])._replace(words="Failed", code="job-failed", summary="the Job failed")
    if _is_condition_true(found, "Complete"):
        return State("neutral", "Complete", "job-complete")
    spec, status = part(job, "spec"), part(job, "status")
    if spec.get("suspend"):
        return State("neutral", "Suspended")
    # No condition says that its pods are refused: only events do.
    had_pods = any(status.get(name) for name in ("active", "terminating", "succeeded", "failed", "uncountedTerminatedPods"))
    if status.get("startTime") and not had_pods and spec.get("parallelism") != 0:
        return State("warning", "No pods", "pods-refused", "it has created no pod", (), STARTING, text(status, "startTime"))
    return State("good", "Running")


def _evaluate_node(node: Map) -> State:
    found = index_conditions(node)
    pressures = list_pressures(node)
    notes = [*pressures, "SchedulingDisabled"] if part(node, "spec").get("unschedulable") else pressures
    if not _is_condition_true(found, "Ready"):
        words = ["NotReady" if "Ready" in found else "Unknown", *notes]
        return State("bad", ",".join(words), "node-not-ready", ", ".join(words), (text(found.get("Ready", {}), "message"),))
    words = ["Ready", *notes]
    if pressures:
        return State("warning", ",".join(words), "node-pressure", ", ".join(words))
    return State("warning", ",".join(words), "node-cordoned", "it is cordoned") if notes else State("good", "Ready", "ok")


def _evaluate_phase(item: Map) -> State:
    status = part(item, "status")
    phase = text(status, "phase")
    tone = _PHASES.get(phase, "warning") if phase else "neutral"
    if not is_sick(tone):
        return State(tone, phase)
    # A claim may wait for its first pod for ever. Only its class tells.
    patience = FOREVER if phase == "Pending" else 0
    return State(tone, phase, "phase", f"its phase is {phase}", (text(status, "message"),), patience)


def _evaluate_event(event: Map) -> State:
    return State("warning" if event.get("type") == "Warning" else "neutral", text(event, "type"), patience=FOREVER)


def _evaluate_service(service: Map) -> State:
    state = health(service)
    return NO_STATE if state.word == "Current" else State("warning", "No address", "no-address", state.why, patience=RECONCILING)


def _evaluate_autoscaler(item: Map) -> State:
    """Evaluate a HorizontalPodAutoscaler by its conditions (kubernetes, pkg/controller/podautoscaler/horizontal.go)."""
    found = index_conditions(item)
    if found.get("AbleToScale", {}).get("status") == "False":
        return build_state_from_condition(found["AbleToScale"])
    active = found.get("ScalingActive", {})
    if active.get("reason") == "ScalingDisabled":  # its target was scaled to zero
        return State("neutral", "ScalingDisabled")
    if active.get("status") == "False":
        return build_state_from_condition(active, _FIRST_METRICS)
    return State("good", "Active") if active else NO_STATE


_RULES: dict[tuple[str, str], Callable[[Map], State]] = {
    **custom_kind_states.RULES,
    ("", "Event"): _evaluate_event,
    ("", "Namespace"): _evaluate_phase,
    ("", "Node"): _evaluate_node,
    ("", "PersistentVolume"): _evaluate_phase,
    ("", "PersistentVolumeClaim"): _evaluate_phase,
    ("", "Pod"): _evaluate_pod,
    ("", "Service"): _evaluate_service,
    ("apps", "DaemonSet"): _evaluate_workload,
    ("apps", "Deployment"): _evaluate_workload,
    ("apps", "ReplicaSet"): _evaluate_workload,
    ("apps", "StatefulSet"): _evaluate_workload,
    ("autoscaling", "HorizontalPodAutoscaler"): _evaluate_autoscaler,
    ("batch", "Job"): _evaluate_job,
    ("events.k8s.io", "Event"): _evaluate_event,
}
