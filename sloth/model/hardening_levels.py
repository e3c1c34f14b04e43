"""The hardening levels. The spec requests a level; nodes get the level in the record, which only `sloth up` changes."""

from __future__ import annotations

from sloth.model.saved_cluster_state import Record
from sloth.model.spec import ClusterSpec

NONE = ""  # clusters of early releases until their next `up`, and those that declined the safe defaults
STANDARD = "standard"  # the safe defaults
CIS = "cis"


def get_requested_level(spec: ClusterSpec) -> str:
    """The level that the spec asks for."""
    options = spec.kubernetes.options
    if options.get("hardening") == CIS:
        return CIS
    return STANDARD if options.get("safeDefaults", True) else NONE


def verifies_kubelets(spec: ClusterSpec, record: Record) -> bool:
    """Return whether every kubelet has a certificate from the cluster's CA. A user's own certificate may be from any CA."""
    settings = [spec.kubernetes.kubelet, *(pool.kubelet for pool in spec.pools)]
    return bool(record.hardening) and not any("tlsCertFile" in each for each in settings)
