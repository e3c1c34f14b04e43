"""Defines the settings that let a container act as a machine and run Kubernetes."""

from __future__ import annotations

from collections.abc import Mapping
from typing import Any

from sloth.api import Profile

PRIVILEGED, CAPABILITIES = "privileged", "capabilities"
NFTABLES, IPTABLES = "nftables", "iptables"  # modes of kube-proxy

# docs/decisions/0059-local-nodes-and-kind.md compares each setting with kind's.
# The host's disk is shared with everything else on it: its fill level must evict no pod and no image.
# Keep the order: another text restarts the kubelets of existing nodes.
_KUBELET: dict[str, Any] = {
    "failSwapOn": False,
    "localStorageCapacityIsolation": True,
    "imageGCHighThresholdPercent": 100,
    "evictionHard": {
        "memory.available": "100Mi", "nodefs.available": "0%", "nodefs.inodesFree": "0%",
        "imagefs.available": "0%", "imagefs.inodesFree": "0%",
    },
    "oomScoreAdj": 0,
}  # fmt: skip
# On cgroup v1 the systemd driver does not work below a container's cgroup, and kubelet refuses v1 unless told.
_KUBELET_CGROUP_V1: dict[str, Any] = {"cgroupDriver": "cgroupfs", "failCgroupV1": False, "enforceNodeAllocatable": []}


def can_measure_storage(storage_driver: str) -> bool:
    """Return whether a kubelet can measure a node's root file system with this Docker storage driver.

    With btrfs, zfs or devicemapper, cAdvisor needs the host's block devices or programs. Without these, the kubelet would not
    start.
    """
    return storage_driver not in ("btrfs", "zfs", "devicemapper")


def run_options(mode: str) -> list[str]:
    """Options of `docker create` that let systemd, containerd and kubelet work inside.

    Some engines lack CAP_SYS_RESOURCE and cannot grant it; there all other capabilities are listed individually.
    """
    # Against other defaults in daemon.json: systemd must be the first process, and root must be the machine's.
    common = ["--cgroupns=private", "--init=false", "--userns=host"]
    if mode == PRIVILEGED:
        return ["--privileged", *common]
    return [
        *common, "--cap-add", "ALL", "--cap-drop", "SYS_RESOURCE",
        "--security-opt", "seccomp=unconfined", "--security-opt", "apparmor=unconfined",
        "--security-opt", "systempaths=unconfined", "--device-cgroup-rule", "a *:* rwm", "--device", "/dev/net/tun",
    ]  # fmt: skip


def profile(
    cgroup: str,
    *,
    baked: bool,
    cpu_share: int = 0,
    proxy_mode: str = NFTABLES,
    reserved: Mapping[str, str] | None = None,
    ephemeral_storage: bool = True,
) -> Profile:
    """Return the node profile for a Docker that uses the cgroup version `cgroup` (`1` or `2`)."""
    kubelet = {**_KUBELET, **(_KUBELET_CGROUP_V1 if cgroup == "1" else {}), **({"systemReserved": reserved} if reserved else {})}
    kubelet["localStorageCapacityIsolation"] = ephemeral_storage
    return Profile(
        kubelet=kubelet,
        kube_proxy={"mode": proxy_mode, "conntrack": {"maxPerCore": 0}},
        containerd={"restrict_oom_score_adj": True, "tolerate_missing_hugetlb_controller": True},
        ignore_preflight=("SystemVerification", "Swap"),
        baked=baked,
        quick_start=True,
        shared_kernel=True,
        cpu_share=cpu_share,
    )
