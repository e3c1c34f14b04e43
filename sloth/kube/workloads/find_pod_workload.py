"""Finds the workload that a pod belongs to."""

from __future__ import annotations

from typing import NamedTuple

from sloth.kube.wire import Object
from sloth.kube.workloads.object_relations import controller
from sloth.kube.workloads.revisions import HASH
from sloth.kube.workloads.typed_view_base import part, text

WORKLOADS = {"Deployment": "deployments.apps", "StatefulSet": "statefulsets.apps", "DaemonSet": "daemonsets.apps"}


class Key(NamedTuple):
    """Identifies an object. `kind` has the form `deployments.apps`."""

    kind: str
    namespace: str
    name: str


def build_object_key(kind: str, item: Object) -> Key:
    """The key of an object of this kind."""
    return Key(kind, item["metadata"].get("namespace", ""), item["metadata"]["name"])


def format_key(key: Key) -> str:
    """Format a key as `shop/web`, or as the name alone if the key has no namespace."""
    return f"{key.namespace}/{key.name}".lstrip("/")


def find_workload(pod: Object) -> Key:
    """Return the key of the pod's Deployment, StatefulSet or DaemonSet, or else of the pod itself. Sends no request."""
    own, owner = build_object_key("pods", pod), controller(pod) or {}
    suffix = f"-{text(part(pod['metadata'], 'labels'), HASH)}"
    if owner.get("kind") == "ReplicaSet" and owner["name"].endswith(suffix):
        return Key(WORKLOADS["Deployment"], own.namespace, owner["name"].removesuffix(suffix))
    if owner.get("apiVersion") == "apps/v1" and owner["kind"] in WORKLOADS:
        return Key(WORKLOADS[owner["kind"]], own.namespace, owner["name"])
    return own


def is_controlled_by(pod: Object, workload: Object) -> bool:
    """Return whether the workload controls the pod, without an API request.

    The workload's selector is not enough to decide this, because selectors may overlap.
    """
    owner = controller(pod) or {}
    kind, name = text(owner, "kind"), text(owner, "name")
    if kind == "ReplicaSet" and workload["kind"] == "Deployment":
        kind, name = "Deployment", name.rpartition("-")[0]  # without the template's hash
    return (kind, name) == (workload["kind"], workload["metadata"]["name"])
