"""Simulates the small controllers: endpoints, disruption budgets, volumes, CRDs and the demo shop's operator.

The API reference of each kind describes the fields that its controller writes (kubernetes.io/docs/reference/kubernetes-api).
"""

from __future__ import annotations

import math

from sloth.demo.kubernetes_object_store import Cluster, Object, digest, make_object_reference
from sloth.demo.pod_helpers_and_scheduler import is_ready
from sloth.demo.shop_manifests import build_workload
from sloth.kube.workloads.object_relations import selects


def _select_pods(cluster: Cluster, owner: Object, selector: Object) -> list[Object]:
    pods = cluster.find("Pod", owner["metadata"]["namespace"])
    return [each for each in pods if selects(selector, each["metadata"].get("labels") or {})]


def sync_service(cluster: Cluster, service: Object) -> None:
    """Create or update the Service's EndpointSlice."""
    spec, name = service["spec"], service["metadata"]["name"]
    if not spec.get("selector"):
        return
    endpoints = [
        {"addresses": [pod["status"]["podIP"]], "conditions": {"ready": is_ready(pod)}, "targetRef": make_object_reference(pod)}
        for pod in _select_pods(cluster, service, {"matchLabels": spec["selector"]})
        if "podIP" in pod["status"]
    ]
    body = {"endpoints": endpoints, "ports": [{"port": each.get("targetPort", each["port"])} for each in spec.get("ports", ())]}
    if slices := cluster.find_children(service, "EndpointSlice"):
        cluster.change(slices[0], **body)
        return
    meta = {"name": f"{name}-{digest(service['metadata']['uid'])[:5]}", "labels": {"kubernetes.io/service-name": name}}
    cluster.add(
        {"apiVersion": "discovery.k8s.io/v1", "kind": "EndpointSlice", "metadata": meta, "addressType": "IPv4", **body}, service
    )


def sync_disruption_budget(cluster: Cluster, budget: Object) -> None:
    """Update the budget's status with the number of allowed disruptions."""
    spec = budget["spec"]
    pods = _select_pods(cluster, budget, spec["selector"])
    value = spec.get("minAvailable", spec.get("maxUnavailable", 0))
    number = math.ceil(int(value[:-1]) * len(pods) / 100) if isinstance(value, str) else value
    healthy, needed = sum(map(is_ready, pods)), number if "minAvailable" in spec else max(0, len(pods) - number)
    status = {"currentHealthy": healthy, "desiredHealthy": needed, "disruptionsAllowed": max(0, healthy - needed)}
    cluster.change(budget, status={**status, "expectedPods": len(pods), "observedGeneration": budget["metadata"]["generation"]})


def sync_claim(cluster: Cluster, claim: Object) -> None:
    """Provision a volume for an unbound PVC, and bind the PVC to the volume."""
    spec, meta = claim["spec"], claim["metadata"]
    if spec.get("volumeName"):
        return
    name, size = f"pvc-{meta['uid']}", {"capacity": spec["resources"]["requests"], "accessModes": spec["accessModes"]}
    body = {**size, "storageClassName": "local-path", "persistentVolumeReclaimPolicy": "Delete"}
    body["claimRef"] = {**make_object_reference(claim), "namespace": meta["namespace"]}
    cluster.add(
        {"apiVersion": "v1", "kind": "PersistentVolume", "metadata": {"name": name}, "spec": body, "status": {"phase": "Bound"}}
    )
    cluster.change(claim, spec={"volumeName": name, "storageClassName": "local-path"}, status={"phase": "Bound", **size})


def sync_crd(cluster: Cluster, definition: Object) -> None:
    """Mark the CRD as established, because the API server serves a custom kind at once."""
    conditions = [cluster.describe_condition(definition, kind, True) for kind in ("NamesAccepted", "Established")]
    cluster.change(definition, status={"conditions": conditions, "acceptedNames": definition["spec"]["names"]})


def sync_cache(cluster: Cluster, cache: Object) -> None:
    """Simulate the shop's operator, which runs a StatefulSet of Valkey for each Cache object."""
    spec, meta = cache["spec"], cache["metadata"]
    image = f"valkey/valkey:{spec['version']}"
    wanted = build_workload("StatefulSet", f"{meta['namespace']}/{meta['name']}", image, 6379, replicas=spec["replicas"])
    owned = cluster.find_children(cache, "StatefulSet")
    found = cluster.change(owned[0], spec=wanted["spec"]) if owned else cluster.add(wanted, cache)
    ready = found.get("status", {}).get("readyReplicas", 0)
    done = ready == spec["replicas"]
    why = "Available" if done else "Progressing", f"{ready} of {spec['replicas']} replicas are ready"
    conditions = [cluster.describe_condition(cache, "Ready", done, *why)]
    cluster.change(cache, status={"observedGeneration": meta["generation"], "readyReplicas": ready, "conditions": conditions})
