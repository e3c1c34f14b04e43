"""Installs the common host packages and kernel settings, and runc for containerd unless runc is an artifact."""

from __future__ import annotations

from sloth.api import HOST_TOOLS, HOSTING, WHY, Cluster, Node, Put, Step, host_kernel, host_packages

from .kubelet import build_kubelet_settings
from .layout import get_pinned_runc_path
from .text import text

_TOOLS = {"runc": "runc", **HOST_TOOLS}
PACKAGES = tuple(_TOOLS.values())


def install_packages(node: Node, cluster: Cluster) -> list[Step]:
    """Return the steps that install the required Debian packages. Node images already contain the packages."""
    return host_packages(node, HOST_TOOLS if get_pinned_runc_path(cluster.delivery) else _TOOLS)


def configure_kernel(node: Node, cluster: Cluster) -> list[Step]:
    """Return the steps that set up kernel modules and settings for pods. Swap is turned off unless the kubelet allows swap."""
    swap = not build_kubelet_settings(node, cluster).get("failSwapOn", True)
    return [
        Put(path=WHY, content=text("kube-why.sh", EVIDENCE=HOSTING.text("evidence.sh")), mode=0o755),
        *host_kernel(swap=swap, shared=node.machine.profile.shared_kernel),
    ]
