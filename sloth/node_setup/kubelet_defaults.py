"""The kubelet's default reserves and limits, which let a node survive a memory-hungry pod, a full disk and a `reboot`."""

from __future__ import annotations

import math
from collections.abc import Mapping
from typing import Any

from sloth.model.cluster_run_snapshot import Cluster
from sloth.model.host_requirements import EVICTION_PERCENT, LARGE_DISK, get_host_needs
from sloth.model.node import Node
from sloth.model.node_inspection_facts import Facts
from sloth.model.saved_cluster_state import Record
from sloth.model.spec import ClusterSpec, Role

# unattended-upgrades caps logind's delay at 30 s, and with a longer period the kubelet waits for nothing (kubernetes#102818).
# Without logind it logs an error, and runs all the same.
SHUTDOWN = {"shutdownGracePeriod": "30s", "shutdownGracePeriodCriticalPods": "10s"}
# What the kubelet writes for that period (kubernetes: pkg/kubelet/nodeshutdown/systemd/inhibit_linux.go).
LOGIND_FILE = "/etc/systemd/logind.conf.d/99-kubelet.conf"
LOGIND_TEXT = "# Kubelet logind override\n[Login]\nInhibitDelayMaxSec=30\n"
# MiB. In steps, because each kernel reports a slightly different size, and another reserve would restart the kubelet.
_STEPS = (96, 192, 384, 512, 768, 1024, 1536)
_WORKER = 384  # MiB
_EVICTION = {"memory.available": "100Mi"}  # the kubelet's own default
# The kubelet's 85 and 80 would let unused images cause the warning of `sloth health`.
_IMAGE_COLLECTION = {"imageGCHighThresholdPercent": 80, "imageGCLowThresholdPercent": 75}


def has_reserve(node: Node, cluster: Cluster) -> bool:
    """Return whether the node gets a memory reserve and graceful shutdown.

    A node in a container gets neither, because the container shares the host's memory and is stopped without logind.
    """
    return cluster.record.reserves_memory and not node.machine.profile.shared_kernel


def choose_system_reserved(
    spec: ClusterSpec, role: Role, memory: int, given: Mapping[str, Any], *, full: bool = False
) -> dict[str, Any]:
    """Return `systemReserved` for a node with that many MiB (0: unknown), without what the `given` settings reserve."""
    needs = get_host_needs(spec.kubernetes.distribution)
    if role != "control-plane":
        wanted, room = _WORKER, memory // 4
    elif full and needs.full_reserve:
        wanted, room = needs.full_reserve, memory // 2
    else:
        wanted, room = needs.control_plane_reserve, memory // 4
    most = min(wanted, room) if memory else wanted
    amounts = {"cpu": "100m", "memory": f"{max((step for step in _STEPS if step <= most), default=_STEPS[0])}Mi"}
    reserve = {name: amount for name, amount in amounts.items() if name not in _list_reserved_resources(given)}
    return {"systemReserved": reserve} if reserve else {}


def choose_memory_eviction(record: Record, given: Mapping[str, Any]) -> dict[str, Any]:
    """Return `evictionHard` for K3s and RKE2, unless the `given` settings have `reservedMemory`, whose sum includes it."""
    return {"evictionHard": _EVICTION} if record.evicts_for_memory and not given.get("reservedMemory") else {}


def _scale_image_gc_thresholds(facts: Facts) -> dict[str, int]:
    """Return image GC thresholds that keep as much space free on a large disk as on one of LARGE_DISK.

    The kubelet accepts only whole percentages.
    """
    size = facts.get("fs.imagefs").partition(" ")[0]
    share = LARGE_DISK / max(LARGE_DISK, int(size)) if size.isdecimal() else 1
    high, low = (100 - math.ceil((100 - percent) * share) for percent in _IMAGE_COLLECTION.values())
    return dict(zip(_IMAGE_COLLECTION, (high, min(low, high - 1)), strict=True))


def choose_disk_limits(facts: Facts, given: Mapping[str, Any]) -> dict[str, Any]:
    """Return the kubelet's disk thresholds for eviction, and for deleting unused images unless `given` already sets those."""
    limits: dict[str, Any] = {} if _IMAGE_COLLECTION.keys() & given.keys() else _scale_image_gc_thresholds(facts)
    for role in ("nodefs", "imagefs"):
        signal, size = f"{role}.available", facts.get(f"fs.{role}").partition(" ")[0]
        is_large = size.isdecimal() and int(size) > LARGE_DISK
        least = f"{LARGE_DISK * EVICTION_PERCENT // 100}Mi" if is_large else f"{EVICTION_PERCENT}%"
        limits.setdefault("evictionHard", {})[signal] = least
        if is_large:  # K3s and RKE2 would evict until another 10 % are free
            limits.setdefault("evictionMinimumReclaim", {})[signal] = "1Gi"
    return limits


def choose_shutdown_periods(given: Mapping[str, Any]) -> Mapping[str, str]:
    """Return the graceful shutdown periods, unless `given` configures the shutdown: the kubelet refuses most mixtures."""
    is_off = (given.get("featureGates") or {}).get("GracefulNodeShutdown") is False
    return {} if is_off or any(field.startswith("shutdownGracePeriod") for field in given) else SHUTDOWN


def advise_memory_reserve(spec: ClusterSpec, record: Record) -> str:
    """Return advice on how to add a memory reserve to a cluster created before these defaults, or "" if it has a reserve."""
    settings = (spec.kubernetes.kubelet, *(pool.kubelet for pool in spec.pools))
    if record.reserves_memory or any("memory" in _list_reserved_resources(each) for each in settings):
        return ""
    periods = ", ".join(f"{field}: {period}" for field, period in SHUTDOWN.items())
    return (
        "the nodes reserve no memory, so one pod can freeze a node. An upgrade drains them, which is the time to add "
        f"this to spec.kubernetes.kubelet.config: {{systemReserved: {{cpu: 100m, memory: {_WORKER}Mi}}, {periods}}}"
    )


def _list_reserved_resources(given: Mapping[str, Any]) -> set[str]:
    names = {name for field in ("systemReserved", "kubeReserved") for name in given.get(field) or {}}
    # The kubelet starts only if `reservedMemory` equals the sum of all reserves.
    return names | {"memory"} if given.get("reservedMemory") else names
