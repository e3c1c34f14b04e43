"""Recognizes the findings that every new cluster has. The page lists them separately, so that a new finding stands out."""

from __future__ import annotations

import re
from collections.abc import Iterable

from sloth.kube.pod_security_violations import list_host_access
from sloth.kube.wire import Object
from sloth.kube.workloads.object_relations import controller
from sloth.security.evaluate_cis_controls import describe_hardening_fix
from sloth.security.finding_types import ScanFinding

_OWN_PORTS = ("10250/tcp", "10256/tcp", "20244/tcp")  # the kubelet; the health checks of kube-proxy and kube-router
SYSTEM_PODS = (
    "pod-security/baseline",
    "kube-system",
)  # check and subject of the finding that `list_added_privileged_pods` decides
_STATIC_PODS = ("etcd", "kube-apiserver", "kube-controller-manager", "kube-scheduler", "kube-proxy", "cloud-controller-manager")
_DAEMON_SETS = re.compile(r"kube-proxy|kube-router|svclb-traefik-\w+|rke2-traefik|rke2-ingress-nginx-controller")


def is_default_finding(finding: ScanFinding) -> bool:
    """Return whether a finding results from sloth's defaults. High, critical and internet-facing findings never do."""
    if finding.severity not in ("low", "medium"):
        return False
    match finding.check:
        case "cis/1.2.11":  # sloth brings images to nodes without a registry
            return True
        case "pod-security/not-enforced":
            return finding.subject == "default"
        case "exposure/private-port":
            return finding.subject.split()[-1] in _OWN_PORTS
    # With that level in force the same control has another fix: then somebody has undone it.
    return finding.mend == describe_hardening_fix("cis")


def list_added_privileged_pods(finding: ScanFinding, pods: Iterable[Object]) -> list[str]:
    """Name the privileged pods of kube-system that a new cluster lacks.

    The finding alone cannot tell: the API server names only the first of the pods that fail alike.
    """
    named = set(re.findall(r"[a-z0-9.-]+", finding.detail))
    privileged = [pod for pod in pods if list_host_access(pod) or pod["metadata"]["name"] in named]
    return sorted(pod["metadata"]["name"] for pod in privileged if not _is_default_pod(pod))


def _is_default_pod(pod: Object) -> bool:
    owner = controller(pod) or {}
    if owner.get("kind") == "Node":
        return pod["metadata"]["name"].removesuffix(f"-{owner['name']}") in _STATIC_PODS
    return owner.get("kind") == "DaemonSet" and bool(_DAEMON_SETS.fullmatch(owner["name"]))
