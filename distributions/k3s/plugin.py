"""The K3s plugin. Everything shared with RKE2 is in `sloth.k3s_family`."""

from __future__ import annotations

from collections.abc import Mapping
from ipaddress import ip_address
from typing import Any

from sloth.api import KUBELET_SYSCTL, Cluster, K3sFamily, K3sVariant, Node, is_cis

from .releases import DOWNLOADS, RELEASES


class K3s(K3sFamily):
    """K3s with embedded etcd."""

    name = "k3s"
    coredns = "custom"
    releases = RELEASES
    downloads = DOWNLOADS
    founding = {"cluster-init": True}
    disable_example = ("traefik", "servicelb")
    variant = K3sVariant(
        name="k3s",
        server_unit="k3s",
        agent_unit="k3s-agent",
        kubectl="/usr/local/bin/k3s",  # called as kubectl, it is one
        ctr="k3s ctr",
        coredns="coredns",
        metrics="metrics-server",
        scale_dns=True,
        supervisor_port=6443,
        static_pods=False,
    )

    def own_settings(self, node: Node, cluster: Cluster) -> Mapping[str, Any]:
        """Return the settings that are specific to K3s.

        Flannel is off, because the mesh routes pod traffic. K3s encrypts Secrets only if configured to do so.

        Services of type LoadBalancer show the nodes' external addresses. If no external address were set, K3s would show the mesh
        addresses, which are not reachable from outside (docs.k3s.io "Networking Services").
        """
        outside = {"node-external-ip": node.machine.address} if _is_public_ipv4(node.machine.address) else {}
        protected = {"protect-kernel-defaults": True} if is_cis(cluster) else {}
        if not node.is_control_plane:
            return {**outside, **protected}
        return {"flannel-backend": "none", "secrets-encryption": cluster.spec.kubernetes.encryption, **outside, **protected}

    def own_sysctl(self, cluster: Cluster) -> Mapping[str, str]:
        """Return the kernel settings that `protect-kernel-defaults` requires (docs.k3s.io "CIS Hardening Guide")."""
        return KUBELET_SYSCTL if is_cis(cluster) else {}


def _is_public_ipv4(address: str) -> bool:
    """Return whether `address` is a public IPv4 address. The mesh uses the same address family."""
    try:
        found = ip_address(address)
        return found.version == 4 and found.is_global
    except ValueError:  # a name
        return False
