"""Defines the kube-proxy settings in `spec.network.kubeProxy`."""

from __future__ import annotations

from dataclasses import dataclass
from typing import Literal


@dataclass(frozen=True, kw_only=True)
class KubeProxySpec:
    """The settings of kube-proxy: whether it is enabled, its mode, and the addresses on which NodePorts listen."""

    enabled: bool = True
    mode: Literal["auto", "nftables", "iptables"] = "auto"  # auto: the machine's profile, else the record
    node_port_addresses: tuple[str, ...] = ()  # CIDRs, besides the mesh and clouds' private networks

    @property
    def is_default(self) -> bool:
        return self == KubeProxySpec()
