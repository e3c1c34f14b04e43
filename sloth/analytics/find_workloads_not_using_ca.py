"""Finds the workloads that can keep running while the cluster's certificate authority is replaced."""

from __future__ import annotations

import json
from collections import defaultdict
from collections.abc import Collection, Iterable, Mapping

from sloth.kube.wire import Object
from sloth.kube.workloads.typed_view_base import part

ACCOUNT_TYPE = "type=kubernetes.io/service-account-token"  # selects the Secrets into which Kubernetes copies the authority
# A mounted token comes with the ConfigMap of the authority, and a node's directories may contain a kubeconfig.
_SOURCES = ("kube-root-ca.crt", "serviceAccountToken", "clusterTrustBundle", "hostPath")


def name_workload(item: Object) -> str:
    return f"{item['kind']} {item['metadata']['namespace']} {item['metadata']['name']}"


def list_workloads_without_ca(workloads: Iterable[Object], pods: Iterable[Object], token_secrets: Iterable[Object]) -> set[str]:
    """Return the names of the workloads whose pods cannot read the cluster's CA.

    The pods are inspected instead of the pod templates, because admission adds the token's volume only to pods. A workload
    without pods is never returned.
    """
    sources: dict[str, list[str]] = defaultdict(lambda: [*_SOURCES])
    for secret in token_secrets:
        sources[secret["metadata"]["namespace"]].append(secret["metadata"]["name"])
    known: dict[str, list[tuple[Mapping[str, str], bool]]] = defaultdict(list)
    for pod in pods:
        meta = pod["metadata"]
        known[meta["namespace"]].append((part(meta, "labels"), _mentions_any_name(pod["spec"], sources[meta["namespace"]])))
    spared = set()
    for item in workloads:
        selector = part(part(item["spec"], "selector"), "matchLabels")
        readers = [reads for labels, reads in known[item["metadata"]["namespace"]] if selector.items() <= labels.items()]
        if selector and readers and not any(readers):
            spared.add(name_workload(item))
    return spared


def _mentions_any_name(spec: Object, names: Collection[str]) -> bool:
    """Return whether a pod spec contains one of `names`.

    The whole spec is searched, because volumes and environment variables refer to their sources in many different fields.
    """
    text = json.dumps(spec)
    return any(f'"{name}"' in text for name in names)
