"""Simulates StatefulSets and DaemonSets. Follows kubernetes/kubernetes, pkg/controller/{statefulset,daemon,history}."""

from __future__ import annotations

from sloth.demo.kubernetes_object_store import Cluster, Object, digest
from sloth.demo.pod_helpers_and_scheduler import (
    MAX_PODS,
    add_template_labels,
    create_pod,
    delete_pod,
    find_node_mismatch,
    is_ready,
)
from sloth.kube.workloads.revisions import CAUSE

_HASH = "controller-revision-hash"


def sync_stateful_set(cluster: Cluster, owner: Object) -> None:
    """Create the set's pods in order, and delete or update the pods in reverse order, each when the other pods are ready."""
    spec, revision = owner["spec"], _record_revision(cluster, owner)
    pods = {each["metadata"]["name"]: each for each in cluster.find_children(owner, "Pod")}
    names = [f"{owner['metadata']['name']}-{index}" for index in range(min(spec["replicas"], MAX_PODS))]
    stale = [name for name in names if name in pods and _get_revision_hash(pods[name]) != revision]
    blocked = next((name for name in names if name not in pods or not is_ready(pods[name])), "")
    partition = spec["updateStrategy"].get("rollingUpdate", {}).get("partition", 0)
    if blocked and blocked not in pods:
        _create_stateful_pod(cluster, owner, blocked, revision)
    elif extra := [name for name in pods if name not in names]:
        delete_pod(cluster, owner, pods[max(extra, key=lambda name: (len(name), name))])
    elif stale and not blocked and spec["updateStrategy"].get("type") != "OnDelete" and stale[-1] in names[partition:]:
        delete_pod(cluster, owner, pods[stale[-1]])
    current = owner.get("status", {}).get("currentRevision", revision) if stale or blocked else revision
    hashes, ready = [_get_revision_hash(each) for each in pods.values()], sum(map(is_ready, pods.values()))
    status = {
        "observedGeneration": owner["metadata"]["generation"], "replicas": len(pods),
        "readyReplicas": ready, "availableReplicas": ready,
        "currentRevision": current, "currentReplicas": hashes.count(current),
        "updateRevision": revision, "updatedReplicas": hashes.count(revision),
    }  # fmt: skip
    cluster.change(owner, status=status)


def _create_stateful_pod(cluster: Cluster, owner: Object, name: str, revision: str) -> None:
    template = add_template_labels(owner["spec"]["template"], {_HASH: revision, "statefulset.kubernetes.io/pod-name": name})
    namespace, volumes = owner["metadata"]["namespace"], list(template["spec"].get("volumes", ()))
    for claim in owner["spec"].get("volumeClaimTemplates", ()):
        meta = {"name": f"{claim['metadata']['name']}-{name}", "namespace": namespace}
        volumes.append({"name": claim["metadata"]["name"], "persistentVolumeClaim": {"claimName": meta["name"]}})
        if not cluster.find_one("PersistentVolumeClaim", namespace, meta["name"]):
            cluster.add({"apiVersion": "v1", "kind": "PersistentVolumeClaim", "metadata": meta, "spec": claim["spec"]})
    create_pod(cluster, owner, {**template, "spec": {**template["spec"], "volumes": volumes}}, name)


def sync_daemon_set(cluster: Cluster, owner: Object) -> None:
    """Run one pod on every matching node, and update one pod at a time."""
    spec, revision = owner["spec"], _record_revision(cluster, owner).rpartition("-")[2]
    template = add_template_labels(spec["template"], {_HASH: revision})
    nodes = [each["metadata"]["name"] for each in cluster.find("Node") if not find_node_mismatch(template["spec"], each)]
    pods = {each["spec"]["nodeName"]: each for each in cluster.find_children(owner, "Pod")}
    for node in nodes:
        if node not in pods:
            create_pod(cluster, owner, {**template, "spec": {**template["spec"], "nodeName": node}})
    ready, stale = sum(map(is_ready, pods.values())), [each for each in pods.values() if _get_revision_hash(each) != revision]
    going = [pod for node, pod in pods.items() if node not in nodes]
    if spec["updateStrategy"].get("type") != "OnDelete":
        going += stale[:1] if ready == len(nodes) else [each for each in stale if not is_ready(each)]
    for pod in going:
        delete_pod(cluster, owner, pod)
    status = {
        "observedGeneration": owner["metadata"]["generation"], "desiredNumberScheduled": len(nodes),
        "currentNumberScheduled": len(pods), "updatedNumberScheduled": len(pods) - len(stale),
        "numberReady": ready, "numberAvailable": ready, "numberMisscheduled": 0,
    }  # fmt: skip
    cluster.change(owner, status=status)


def _get_revision_hash(pod: Object) -> str:
    return str(pod["metadata"]["labels"].get(_HASH, ""))


def _record_revision(cluster: Cluster, owner: Object) -> str:
    """Return the name of the ControllerRevision of the present template, which gets the highest number."""
    template, meta = owner["spec"]["template"], owner["metadata"]
    name = f"{meta['name']}-{digest(template)}"
    kept = sorted(cluster.find_children(owner, "ControllerRevision"), key=lambda each: each["revision"])
    number = kept[-1]["revision"] + 1 if kept else 1
    found = next((each for each in kept if each["metadata"]["name"] == name), None)
    if found is None:
        notes = {key: value for key, value in meta.get("annotations", {}).items() if key == CAUSE}
        head = {"name": name, "labels": template["metadata"]["labels"], "annotations": notes}
        body = {"revision": number, "data": {"spec": {"template": {**template, "$patch": "replace"}}}}
        cluster.add({"apiVersion": "apps/v1", "kind": "ControllerRevision", "metadata": head, **body}, owner)
    elif found is not kept[-1]:
        cluster.change(found, revision=number)
    else:
        for each in kept[: -owner["spec"]["revisionHistoryLimit"] - 1]:
            cluster.remove(each)
    return name
