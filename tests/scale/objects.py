"""Nodes, pods and workloads, as large as those of a working cluster. No controller runs, so each brings its status."""

from __future__ import annotations

import hashlib
from typing import Any

Object = dict[str, Any]
SYSTEM = "kube-system"
_THEN = "2026-01-01T00:00:00Z"
_IMAGES = 50  # the kubelet's default nodeStatusMaxImages


def _digest(text: str) -> str:
    return hashlib.sha256(text.encode()).hexdigest()


def make_node(name: str, version: str) -> Object:
    """Return a Ready node of about 13 kB."""
    states = {"MemoryPressure": "False", "DiskPressure": "False", "PIDPressure": "False", "Ready": "True"}
    times = {"lastHeartbeatTime": _THEN, "lastTransitionTime": _THEN}
    images = [f"registry.example.org/team/service-{number}" for number in range(_IMAGES)]
    room = {"cpu": "8", "memory": "32Gi", "pods": "110", "ephemeral-storage": "100Gi"}
    labels = {"kubernetes.io/hostname": name, "kubernetes.io/os": "linux", "kubernetes.io/arch": "amd64"}
    # As node-feature-discovery sets them.
    labels |= {f"feature.node.kubernetes.io/cpu-cpuid.FEATURE{number}": "true" for number in range(30)}
    status = {
        "capacity": room,
        "allocatable": room,
        "conditions": [{"type": kind, "status": state, "reason": f"Kubelet{kind}", **times} for kind, state in states.items()],
        "nodeInfo": {"kubeletVersion": version, "architecture": "amd64", "operatingSystem": "linux"},
        "images": [{"names": [f"{each}@sha256:{_digest(each)}", f"{each}:1.2.3"], "sizeBytes": 10**8} for each in images],
    }
    return {"apiVersion": "v1", "kind": "Node", "metadata": {"name": name, "labels": labels}, "status": status}


def make_pod(name: str, namespace: str, node: str, owner: tuple[str, str]) -> Object:
    """Return a ready pod of about 5 kB. `owner` is a kind and a name."""
    image = "registry.example.org/team/service:1.2.3"
    env = [{"name": f"VARIABLE_{number}", "value": f"the value of variable {number}"} for number in range(20)]
    reference = {"apiVersion": "apps/v1", "kind": owner[0], "name": owner[1], "uid": _digest(owner[1])[:32], "controller": True}
    conditions = ("PodReadyToStartContainers", "Initialized", "Ready", "ContainersReady", "PodScheduled")
    running = {"name": "app", "image": image, "ready": True, "state": {"running": {"startedAt": _THEN}}}
    return {
        "apiVersion": "v1",
        "kind": "Pod",
        "metadata": {"name": name, "namespace": namespace, "labels": {"app": owner[1]}, "ownerReferences": [reference]},
        "spec": {"nodeName": node, "containers": [{"name": "app", "image": image, "env": env}]},
        "status": {
            "phase": "Running",
            "conditions": [{"type": kind, "status": "True", "lastTransitionTime": _THEN} for kind in conditions],
            "containerStatuses": [{**running, "containerID": f"containerd://{_digest(name)}"}],
        },
    }


def make_workload(kind: str, name: str, namespace: str, pods: int, tag: str = "1.2.3") -> Object:
    """Return a Deployment or DaemonSet that is rolled out."""
    labels = {"app": name}
    containers = [{"name": name, "image": f"registry.example.org/{name}:{tag}"}]
    template = {"metadata": {"labels": labels}, "spec": {"containers": containers}}
    spec: Object = {"selector": {"matchLabels": labels}, "template": template}
    counts = ("desiredNumberScheduled", "updatedNumberScheduled", "numberReady", "numberAvailable")
    if kind == "Deployment":
        spec["replicas"] = pods
        counts = ("replicas", "updatedReplicas", "readyReplicas", "availableReplicas")
    status = {"observedGeneration": 1, **dict.fromkeys(counts, pods)}
    metadata = {"name": name, "namespace": namespace}
    return {"apiVersion": "apps/v1", "kind": kind, "metadata": metadata, "spec": spec, "status": status}


def list_objects_of(node: str, version: str) -> list[Object]:
    """Return what one node adds to a cluster: itself, two pods of the system, and a Deployment with eight pods."""
    app = f"app-{node}"
    return [
        make_node(node, version),
        *(make_pod(f"{name}-{node}", SYSTEM, node, ("DaemonSet", name)) for name in ("kube-proxy", "kube-router")),
        make_workload("Deployment", app, "default", 8),
        *(make_pod(f"{app}-{number}", "default", node, ("ReplicaSet", f"{app}-1")) for number in range(8)),
    ]
