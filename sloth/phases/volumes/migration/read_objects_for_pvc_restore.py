"""Reads the Kubernetes objects that are needed to restore PVCs."""

from __future__ import annotations

from collections.abc import Collection, Mapping, Sequence
from dataclasses import dataclass
from typing import Any

from sloth.kube import Client

Object = Mapping[str, Any]
_WORKLOADS = {"statefulsets": "StatefulSet", "deployments": "Deployment", "cronjobs": "CronJob"}


@dataclass(frozen=True, kw_only=True)
class Objects:
    """The cluster's nodes, PersistentVolumes and pods, together with the PVCs and workloads of selected namespaces."""

    nodes: Mapping[str, Object]
    volumes: Mapping[str, Object]
    claims: Mapping[str, Object]  # by `namespace/name`
    pods: Sequence[Object]
    workloads: Sequence[Object]

    def volume_of(self, claim: str) -> Object | None:
        """Return the PersistentVolume that the PVC refers to, or None if either does not exist."""
        return self.volumes.get(self.claims[claim]["spec"].get("volumeName", "")) if claim in self.claims else None


def read_objects(namespaces: Collection[str], client: Client, _say: object = None) -> Objects:
    """Read the cluster-wide objects, and the PVCs and workloads in these namespaces. Raises ApiError."""

    def list_all(resource: str) -> list[Object]:
        return [item for namespace in sorted(namespaces) for item in client.each(resource, namespace)]

    return Objects(
        nodes={item["metadata"]["name"]: item for item in client.each("nodes")},
        volumes={item["metadata"]["name"]: item for item in client.each("persistentvolumes")},
        claims={"{namespace}/{name}".format(**item["metadata"]): item for item in list_all("persistentvolumeclaims")},
        pods=list(client.each("pods", "*")) if namespaces else [],
        workloads=[{**item, "kind": kind} for resource, kind in _WORKLOADS.items() for item in list_all(resource)],
    )
