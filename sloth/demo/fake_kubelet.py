"""Simulates the lifecycle of a pod (kubernetes.io, "Pod Lifecycle" and "Images"). A pod's containers change state together.

Reasons and messages are those of kubernetes/kubernetes, pkg/kubelet/events and pkg/kubelet/images.
"""

from __future__ import annotations

import re
import zlib

from sloth.demo import fake_container_logs
from sloth.demo.kubernetes_object_store import Cluster, Object
from sloth.demo.pod_helpers_and_scheduler import is_terminating

_IN_REGISTRY = re.compile(r"([\w.-]+(:\d+)?/)*[\w.-]+(:(latest|stable|alpine|v?\d+(\.\d+){0,2}(-alpine|-slim|-trixie)?))?")
_STEP_SECONDS = 0.8  # seconds to create a container, to become ready, or to stop
_JOB_SECONDS, _LONGEST_BACKOFF = 4, 300


def run_pod(cluster: Cluster, pod: Object) -> None:
    """Move the pod to its next lifecycle state, if that change is due."""
    uid = pod["metadata"]["uid"]
    if not pod["spec"].get("nodeName"):
        return
    if is_terminating(pod):
        _stop_pod(cluster, pod)
        return
    if len(pod["spec"].get("ephemeralContainers", ())) > len(pod["status"].get("ephemeralContainerStatuses", ())):
        _start_ephemeral_containers(cluster, pod)
        return
    is_due = pod["status"]["phase"] not in ("Succeeded", "Failed") and cluster.has_passed(cluster.timers.get(uid, 0))
    if is_due and (seconds := _advance_pod(cluster, pod)):
        cluster.timers[uid] = cluster.now + seconds
        cluster.has_passed(cluster.timers[uid])


def _start_ephemeral_containers(cluster: Cluster, pod: Object) -> None:
    statuses = pod["status"].get("ephemeralContainerStatuses", [])
    running = {"state": {"running": {"startedAt": cluster.stamp}}, "ready": False, "restartCount": 0}
    new = [
        {"name": each["name"], "image": each["image"], **running} for each in pod["spec"]["ephemeralContainers"][len(statuses) :]
    ]
    cluster.change(pod, status={**pod["status"], "ephemeralContainerStatuses": [*statuses, *new]})


def _stop_pod(cluster: Cluster, pod: Object) -> None:
    key = f"{pod['metadata']['uid']}/stop"
    if key not in cluster.timers:
        cluster.timers[key] = cluster.now + _STEP_SECONDS
        cluster.report(pod, "kubelet", "Killing", f"Stopping container {pod['spec']['containers'][0]['name']}")
    if cluster.has_passed(cluster.timers[key]) and not pod["metadata"].get("finalizers"):
        cluster.remove(pod, gracePeriodSeconds=0)


def _advance_pod(cluster: Cluster, pod: Object) -> float:
    """Move the pod to its next state. Return the seconds until the following change, or 0 if no change follows."""
    statuses = pod["status"].get("containerStatuses")
    if not statuses:
        _update_pod_status(cluster, pod, "Pending", {"waiting": {"reason": "ContainerCreating"}})
        return _STEP_SECONDS
    state, restarts = statuses[0]["state"], int(statuses[0]["restartCount"])
    missing = next((each["image"] for each in pod["spec"]["containers"] if not _IN_REGISTRY.fullmatch(each["image"])), "")
    if missing:
        return _fail_image_pull(cluster, pod, missing, state)
    if "waiting" in state or [each["image"] for each in statuses] != [each["image"] for each in pod["spec"]["containers"]]:
        return _start_containers(cluster, pod, restarts + ("terminated" in statuses[0]["lastState"]))
    if "terminated" in state:
        seconds, name = min(10 * 2.0 ** min(restarts, 5), _LONGEST_BACKOFF), statuses[0]["name"]
        message = f"back-off {seconds:g}s restarting failed container={name} pod={pod['metadata']['name']}"
        _update_pod_status(
            cluster, pod, "Running", {"waiting": {"reason": "CrashLoopBackOff", "message": message}}, lastState=state
        )
        cluster.report(pod, "kubelet", "BackOff", f"Back-off restarting failed container {name}", warning=True)
        fake_container_logs.rotate_logs(cluster, pod)
        return seconds
    crashes, once = fake_container_logs.will_crash(pod), pod["spec"]["restartPolicy"] != "Always"
    if crashes or (once and statuses[0]["ready"]):
        fake_container_logs.write_exit_logs(cluster, pod)
        times = {"startedAt": state["running"]["startedAt"], "finishedAt": cluster.stamp}
        ended = {"exitCode": int(crashes), "reason": "Error" if crashes else "Completed", **times}
        _update_pod_status(cluster, pod, ("Failed" if crashes else "Succeeded") if once else "Running", {"terminated": ended})
        return _STEP_SECONDS
    if not statuses[0]["ready"]:
        _update_pod_status(cluster, pod, "Running", state, ready=True)
    return _JOB_SECONDS if once else 0


def _start_containers(cluster: Cluster, pod: Object, restarts: int) -> float:
    for each in pod["spec"]["containers"]:
        cluster.report(pod, "kubelet", "Pulled", f'Container image "{each["image"]}" already present on machine')
        cluster.report(pod, "kubelet", "Started", f"Started container {each['name']}")
    _update_pod_status(cluster, pod, "Running", {"running": {"startedAt": cluster.stamp}}, restartCount=restarts)
    fake_container_logs.write_startup_logs(cluster, pod)
    return _STEP_SECONDS


def _fail_image_pull(cluster: Cluster, pod: Object, image: str, state: Object) -> float:
    if state.get("waiting", {}).get("reason") == "ErrImagePull":
        message = f'Back-off pulling image "{image}"'
        _update_pod_status(cluster, pod, "Pending", {"waiting": {"reason": "ImagePullBackOff", "message": message}})
        cluster.report(pod, "kubelet", "BackOff", message)
        return 60
    message = f'failed to pull and unpack image "{image}": failed to resolve reference "{image}": {image}: not found'
    _update_pod_status(cluster, pod, "Pending", {"waiting": {"reason": "ErrImagePull", "message": message}})
    cluster.report(pod, "kubelet", "Pulling", f'Pulling image "{image}"')
    cluster.report(pod, "kubelet", "Failed", f'Failed to pull image "{image}": {message}', warning=True)
    return 3


def _update_pod_status(cluster: Cluster, pod: Object, phase: str, state: Object, *, ready: bool = False, **more: object) -> None:
    old, spec = pod["status"], pod["spec"]
    kept = old.get("containerStatuses", [{"restartCount": 0, "lastState": {}}])[0]
    shared = {**kept, "state": state, "ready": ready, "started": "running" in state, **more}
    names = " ".join(each["name"] for each in spec["containers"])
    why = ("PodCompleted", "") if phase == "Succeeded" else ("ContainersNotReady", f"containers with unready status: [{names}]")
    conditions = [cluster.describe_condition(pod, kind, True) for kind in ("PodScheduled", "Initialized")]
    conditions += [cluster.describe_condition(pod, kind, ready, *(() if ready else why)) for kind in ("ContainersReady", "Ready")]
    node = cluster.find_one("Node", "", spec["nodeName"]) or {}
    network = node.get("spec", {}).get("podCIDR", "10.244.0.0/24").rpartition(".")[0]
    status = {
        "phase": phase,
        "conditions": conditions,
        "startTime": old.get("startTime", cluster.stamp),
        "podIP": f"{network}.{zlib.crc32(pod['metadata']['uid'].encode()) % 250 + 2}",
        "qosClass": "Burstable" if any(each.get("resources") for each in spec["containers"]) else "BestEffort",
        "containerStatuses": [{**shared, "name": each["name"], "image": each["image"]} for each in spec["containers"]],
    }
    if "ephemeralContainerStatuses" in old:
        status["ephemeralContainerStatuses"] = old["ephemeralContainerStatuses"]
    cluster.change(pod, status=status)
