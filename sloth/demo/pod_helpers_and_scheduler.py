"""Provides pod helpers for the simulated controllers, and simulates the scheduler (kubernetes.io, "Kubernetes Scheduler")."""

from __future__ import annotations

from collections import Counter

from sloth.demo.kubernetes_object_store import Cluster, Object, get_condition
from sloth.kube.workloads.quantity import parse_quantity

MAX_PODS = 200  # whatever `replicas` says, the demo stays small


def is_ready(item: Object) -> bool:
    """Return whether a pod or a node is ready and not terminating."""
    return get_condition(item, "Ready").get("status") == "True" and not is_terminating(item)


def is_terminating(item: Object) -> bool:
    """Return whether the object was deleted but still exists."""
    return "deletionTimestamp" in item["metadata"]


def create_pod(cluster: Cluster, owner: Object, template: Object, name: str = "") -> bool:
    """Create a pod from `template`. Return False if the demo has reached its pod limit."""
    source = f"{owner['kind'].lower()}-controller"
    if len(cluster.find("Pod")) >= MAX_PODS:
        if not any(
            event["reason"] == "FailedCreate" and event["involvedObject"]["uid"] == owner["metadata"]["uid"]
            for event in cluster.find("Event")
        ):
            cluster.report(owner, source, "FailedCreate", f"Error creating: the demo runs at most {MAX_PODS} pods", warning=True)
        return False
    name = name or f"{owner['metadata']['name']}-{cluster.generate_name_suffix()}"
    meta = {**template.get("metadata", {}), "name": name}
    cluster.add(
        {"apiVersion": "v1", "kind": "Pod", "metadata": meta, "spec": template["spec"], "status": {"phase": "Pending"}}, owner
    )
    cluster.report(owner, source, "SuccessfulCreate", f"Created pod: {name}")
    return True


def delete_pod(cluster: Cluster, owner: Object, pod: Object) -> None:
    """Delete the pod, and record the event that the pod's controller would record."""
    if not is_terminating(pod):
        cluster.remove(pod)
        cluster.report(
            owner, f"{owner['kind'].lower()}-controller", "SuccessfulDelete", f"Deleted pod: {pod['metadata']['name']}"
        )


def add_template_labels(template: Object, labels: dict[str, str]) -> Object:
    """Return a copy of the pod template with `labels` added."""
    meta = template.get("metadata", {})
    return {**template, "metadata": {**meta, "labels": {**meta.get("labels", {}), **labels}}}


def find_node_mismatch(spec: Object, node: Object) -> str:
    """Return the scheduler's message if the node's labels or taints exclude a pod with this spec, or else ""."""
    if not spec.get("nodeSelector", {}).items() <= node["metadata"].get("labels", {}).items():
        return "node(s) didn't match Pod's node affinity/selector"
    tolerated = {each.get("key") for each in spec.get("tolerations", ())}
    taints = [each for each in node["spec"].get("taints", ()) if each["effect"] != "PreferNoSchedule"]
    if None not in tolerated and any(each["key"] not in tolerated for each in taints):
        return "node(s) had untolerated taint(s)"
    return ""


def _find_scheduling_obstacle(spec: Object, node: Object, neighbours: list[Object]) -> str:
    if node["spec"].get("unschedulable"):
        return "node(s) were unschedulable"
    if mismatch := find_node_mismatch(spec, node):
        return mismatch
    containers = [each for one in (spec, *(pod["spec"] for pod in neighbours)) for each in one["containers"]]
    for name in ("cpu", "memory"):
        requests = (each.get("resources", {}).get("requests", {}).get(name, 0) for each in containers)
        if sum(parse_quantity(str(each)) for each in requests) > parse_quantity(node["status"]["allocatable"][name]):
            return f"Insufficient {name}"
    return ""


def _list_volumes(cluster: Cluster, pod: Object) -> list[Object]:
    names = {each.get("persistentVolumeClaim", {}).get("claimName") for each in pod["spec"].get("volumes", ())} - {None}
    claims = [cluster.find_one("PersistentVolumeClaim", pod["metadata"]["namespace"], name) for name in names]
    volumes = [cluster.find_one("PersistentVolume", "", claim["spec"].get("volumeName", "")) for claim in claims if claim]
    return [volume for volume in volumes if volume]


def _build_node_affinity(node: str) -> Object:
    hostname = {"key": "kubernetes.io/hostname", "operator": "In", "values": [node]}
    return {"required": {"nodeSelectorTerms": [{"matchExpressions": [hostname]}]}}


def schedule_pod(cluster: Cluster, pod: Object) -> None:
    """Bind the pod to the node with the fewest pods of the same owner. In a tie, the node with the fewest pods wins."""
    if pod["spec"].get("nodeName"):
        return
    meta, active = pod["metadata"], [each for each in cluster.find("Pod") if each["status"]["phase"] in ("Pending", "Running")]
    nodes = {node["metadata"]["name"]: node for node in cluster.find("Node") if is_ready(node)}
    placed = {name: [each for each in active if each["spec"].get("nodeName") == name] for name in nodes}
    obstacles = {name: _find_scheduling_obstacle(pod["spec"], node, placed[name]) for name, node in nodes.items()}
    volumes = _list_volumes(cluster, pod)
    for name in nodes:
        if any(each["spec"].get("nodeAffinity", _build_node_affinity(name)) != _build_node_affinity(name) for each in volumes):
            obstacles[name] = obstacles[name] or "node(s) didn't match PersistentVolume's node affinity"

    def rank(name: str) -> tuple[int, int]:
        return sum(each["metadata"].get("ownerReferences") == meta.get("ownerReferences") for each in placed[name]), len(
            placed[name]
        )

    if free := [name for name in nodes if not obstacles[name]]:
        best = min(free, key=rank)
        cluster.change(pod, spec={"nodeName": best})
        for volume in volumes:  # as with local-path, the first pod decides where the data is
            cluster.change(volume, spec={"nodeAffinity": _build_node_affinity(best)})
        cluster.report(
            pod, "default-scheduler", "Scheduled", f"Successfully assigned {meta['namespace']}/{meta['name']} to {best}"
        )
        return
    reasons = ", ".join(f"{count} {why}" for why, count in sorted(Counter(obstacles.values()).items()))
    message = f"0/{len(nodes)} nodes are available: {reasons}."
    if get_condition(pod, "PodScheduled").get("message") != message:
        condition = cluster.describe_condition(pod, "PodScheduled", False, "Unschedulable", message)
        cluster.change(pod, status={"phase": "Pending", "conditions": [condition]})
        cluster.report(pod, "default-scheduler", "FailedScheduling", message, warning=True)
