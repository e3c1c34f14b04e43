"""Each distribution's requirements for a host. The checks of the spec, of clouds' machine types and of hosts all use them.

Sources: kubeadm's preflight checks; the pages "Requirements" of docs.k3s.io and docs.rke2.io; K3s's "Resource Profiling".
"""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import dataclass

from sloth.model.spec import Role

OLDEST_SYSTEMS: Mapping[str, float] = {"debian": 12.0, "ubuntu": 22.04}
SUPPORTED_SYSTEMS = "Debian 12 or Ubuntu 22.04, or newer"
MIN_FREE_DISK = 2048  # MiB for images, container layers and logs
SPARE_DISK = 1024  # MiB that must be left after programs and images have arrived
UNPACKED_RATIO = 2.5  # an estimate of a released image's size on the disk, for each byte that is downloaded
# Shares of free space count at most this many MiB of a disk, so that a large disk is not full while tens of GiB are free.
LARGE_DISK = 100 * 1024
EVICTION_PERCENT = 5  # of that size
# All of `evictionHard` in k3s, pkg/daemons/agent/agent.go; RKE2 runs the same code.
K3S_EVICTION: Mapping[str, str] = {"nodefs.available": "5%", "imagefs.available": "5%"}


@dataclass(frozen=True, kw_only=True)
class Capacity:
    """Processors and memory that a node should have."""

    cpus: int
    memory: int  # MiB as the kernel reports them, which is less than the machine is sold with

    def describe_shortfall(self, cpus: int, memory: int) -> str:
        """Describe the CPUs or memory that a machine lacks, or return "". An amount of 0 is unknown and is not checked."""
        amounts = ((cpus, self.cpus, "CPUs"), (memory, self.memory, "MiB of memory"))
        return " and ".join(f"{have} of {wanted} {unit}" for have, wanted, unit in amounts if 0 < have < wanted)


_HALF_GB = Capacity(cpus=1, memory=400)
_TWO_GB = Capacity(cpus=2, memory=1700)
_FOUR_GB = Capacity(cpus=2, memory=3300)


@dataclass(frozen=True, kw_only=True)
class HostNeeds:
    """One distribution's needs. The defaults are kubeadm's."""

    control_plane: Capacity = _TWO_GB
    worker: Capacity = _HALF_GB
    advised_worker: Capacity = _HALF_GB  # a smaller worker joins, with a warning
    control_plane_reserve: int = 512  # MiB that pods do not get
    full_reserve: int = 0  # MiB that replace them in a cluster with `Record.evicts_for_memory`
    lacks_memory_eviction: bool = False  # its kubelet has only K3S_EVICTION
    program_folders: tuple[str, ...] = ("/opt/cni/bin",)
    image_folder: str = "/var/lib/containerd"
    image_folder_beside_docker: str = "/var/lib/sloth-containerd"
    etcd_folder: str = "/var/lib/etcd"
    ports: tuple[int, ...] = ()  # TCP, besides those of every Kubernetes; 6446 and 9346 are sloth's balancer
    control_plane_ports: tuple[int, ...] = ()
    can_use_cgroup_v1: bool = False  # with the kubelet's `failCgroupV1: false`; kubeadm's own check fails all the same

    def minimum(self, role: Role) -> Capacity:
        return self.control_plane if role == "control-plane" else self.worker

    def get_recommended_capacity(self, role: Role) -> Capacity:
        return self.control_plane if role == "control-plane" else self.advised_worker


_NEEDS = {
    "k3s": HostNeeds(
        control_plane_reserve=768,  # its API server and etcd are no pods
        full_reserve=1536,  # a server with etcd and a workload takes 1,606 MB
        lacks_memory_eviction=True,
        program_folders=("/opt/cni/bin", "/var/lib/rancher/k3s/data"),
        image_folder="/var/lib/rancher/k3s/agent/containerd",
        image_folder_beside_docker="/var/lib/rancher/k3s/agent/containerd",
        etcd_folder="/var/lib/rancher/k3s/server/db/etcd",
        ports=(6446, 10010),
        control_plane_ports=(2382,),
        can_use_cgroup_v1=True,
    ),
    "rke2": HostNeeds(
        control_plane=_FOUR_GB,
        advised_worker=_FOUR_GB,
        lacks_memory_eviction=True,
        program_folders=("/opt/cni/bin", "/var/lib/rancher/rke2/data"),
        image_folder="/var/lib/rancher/rke2/agent/containerd",
        image_folder_beside_docker="/var/lib/rancher/rke2/agent/containerd",
        etcd_folder="/var/lib/rancher/rke2/server/db/etcd",
        ports=(6443, 6446, 10010),
        control_plane_ports=(2382, 9345, 9346),
        can_use_cgroup_v1=True,
    ),
}


def get_host_needs(distribution: str) -> HostNeeds:
    """Return a distribution's host requirements. A distribution from another plugin gets those of kubeadm."""
    return _NEEDS.get(distribution, HostNeeds())
