"""Computes the usage at which a disk, memory or etcd counts as full: the kubelet evicts pods, or etcd refuses writes."""

from __future__ import annotations

from collections.abc import Collection, Mapping
from typing import Any

from sloth.analytics.parse_usage_history import NodeHistory
from sloth.kube.workloads.quantity import parse_quantity
from sloth.model.host_requirements import K3S_EVICTION
from sloth.model.spec import ClusterSpec

ETCD_QUOTA, MAX_ETCD_QUOTA = 2 << 30, 8 << 30  # etcd.io, "System limits"
ETCD_QUOTA_FLAG = "quota-backend-bytes"
# kubernetes.io, "Node-pressure Eviction"
_DEFAULT_EVICTION = {
    "memory.available": "100Mi", "nodefs.available": "10%", "imagefs.available": "15%", "nodefs.inodesFree": "5%",
    "imagefs.inodesFree": "5%",
}  # fmt: skip


def list_eviction_thresholds(kubelet: Mapping[str, Any], version: str) -> list[tuple[str, str]]:
    """List the kubelet's eviction signals, each with the amount that must stay free.

    `version` is the version of the kubelet, which merges sloth's drop-in into its defaults.
    """
    own, defaults = (
        kubelet.get("evictionHard") or {},
        K3S_EVICTION if "+k3s" in version or "+rke2" in version else _DEFAULT_EVICTION,
    )
    return [(name, str(each)) for some in ({**defaults, **own}, kubelet.get("evictionSoft") or {}) for name, each in some.items()]


def find_eviction_limit(key: str, node: NodeHistory, thresholds: list[tuple[str, str]]) -> float:
    """Return the usage at which the kubelet evicts pods. `key` is `memory`, `disk:MOUNT` or `inodes:MOUNT`."""
    (kind, _, mount), total = key.partition(":"), node.series[key].total
    signals = ["memory.available"] if kind == "memory" else list_eviction_signals(kind, mount, node.nodefs, node.imagefs)
    return total - find_eviction_reserve(total, signals, thresholds)


def list_eviction_signals(kind: str, mount: str, nodefs: str, imagefs: str) -> list[str]:
    """List the signals by which the kubelet watches the `disk` or `inodes` of a mount."""
    roles = [role for role, where in (("nodefs", nodefs), ("imagefs", imagefs)) if where == mount]
    return [f"{role}.{'available' if kind == 'disk' else 'inodesFree'}" for role in roles]


def find_eviction_reserve(total: float, signals: Collection[str], thresholds: list[tuple[str, str]]) -> float:
    """Return how much of the total must stay free, so that none of these signals evicts pods."""
    free = [
        total * float(parse_quantity(amount[:-1])) / 100 if amount.endswith("%") else float(parse_quantity(amount))
        for name, amount in thresholds
        if name in signals and amount != "100%"  # which turns a signal off
    ]
    return max(free, default=0)


def find_etcd_quota(spec: ClusterSpec) -> int:
    """Return the bytes above which etcd accepts no writes. To etcd, 0 means its default."""
    written = str(spec.kubernetes.args.get("etcd", {}).get(ETCD_QUOTA_FLAG, ""))
    return (int(written) if written.isdecimal() else 0) or ETCD_QUOTA
