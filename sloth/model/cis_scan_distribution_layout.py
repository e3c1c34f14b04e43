"""Describes a distribution for the CIS checks of `sloth scan`, which reads everything else from the running components."""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import dataclass, field


@dataclass(frozen=True, kw_only=True)
class CisLayout:
    """The paths on a distribution's nodes that the CIS checks inspect, and the controls that do not apply."""

    pki: str  # folder of certificates and keys
    admin: tuple[str, ...]  # kubeconfigs of the administrator; those that exist count
    manifests: str = ""  # folder of the control plane's static pods
    cni: tuple[str, ...] = ("/etc/cni/net.d", "/var/lib/cni/networks")
    etcd_pki: str = ""  # a folder below `pki` whose files may belong to the user etcd
    # All components run inside the kubelet's unit, which logs their flags as `Running NAME …`. etcd reads this file.
    embedded_etcd_config: str = ""
    exempt: Mapping[str, str] = field(default_factory=dict)  # number of a control -> why it does not apply
