"""Checks whether a host that has not joined yet can run the Kubernetes distribution.

All functions are pure. The facts come from `new_host.sh`.

Nodes that have joined are not checked, because they already work, and a refusal would block the commands that repair their
cluster.
"""

from __future__ import annotations

import re
from collections.abc import Iterator
from dataclasses import dataclass
from functools import cache
from importlib.resources import files

from sloth.errors import SlothError, StepError
from sloth.model.cluster_run_snapshot import Cluster
from sloth.model.host_requirements import MIN_FREE_DISK, HostNeeds, get_host_needs
from sloth.model.node import Node
from sloth.model.node_inspection_facts import Facts
from sloth.node_setup.labels_taints_kubelet_config import kubelet_settings

# Needed by kube-proxy's nftables mode (Kubernetes' pkg/util/kernel/constants.go), and by the packet filter for linked clusters.
_MIN_KERNEL = (5, 13)
_CONTROLLERS = ("cpu", "cpuset", "memory", "pids")  # kubernetes/system-validators, validators/types_unix.go
_MODULES = ("overlay", "br_netfilter", "veth", "nf_tables", "nf_conntrack", "nf_nat", "xt_comment")
_PROGRAM_FOLDERS = ("/usr/local/bin", "/usr/local/sbin", "/usr/local/lib/sloth")
_KUBELET_FOLDER = "/var/lib/kubelet"
_DATA_FOLDERS = ("/etc/sloth", "/var/lib/sloth", _KUBELET_FOLDER)
_IN_MEMORY = {"tmpfs", "ramfs"}
_WITHOUT_OWNERS = {"vfat", "msdos", "exfat", "ntfs", "vboxsf"}
_REMOTE = {"nfs", "nfs4", "cifs", "smb3", "9p", "ceph", "fuse.sshfs", "fuse.glusterfs"}
# The upper layer of overlayfs needs extended attributes, whiteouts and d_type, which ZFS has had since 2.2.
_NO_UPPER_LAYER = {"overlay", "ecryptfs", "fuseblk", *_REMOTE}
_MIN_ZFS = (2, 2)
# Maps a fact's name, up to its first dot, to the pattern of a valid value and to a description. If the value does not match,
# sloth warns that it could not check what the description names.
_FACT_PATTERNS = {
    "os": (r".+", "the operating system"),
    "kernel": (r"\d+\.\d+.*", "the kernel's version"),
    "cpus": (r"\d+", "the number of CPUs"),
    "memory": (r"\d+", "the memory"),
    "disk_free": (r"\d+", "the free space on /var"),
    "cgroups": (r".+", "the cgroups"),
    "ports": (r".+", "the ports in use"),
    "firewall": (r".+", "the firewall"),
    "module": (r".+", "the module {}"),
    "mount": (r"\S+ \d* \S+ \S+", "the file system of {}"),
    "ftype": (r"[01]", "whether XFS has ftype=1"),
    "zfs": (r"\d+\.\d+.*", "the version of ZFS"),
}

_Findings = Iterator[SlothError | str]  # an error blocks the host, and a string is a warning


@dataclass(frozen=True)
class Verdict:
    """The result of checking a host: the problems that keep it from joining, and the warnings for its owner."""

    problems: tuple[SlothError, ...] = ()
    warnings: tuple[str, ...] = ()


@dataclass(frozen=True)
class _Host:
    node: Node
    facts: Facts
    cluster: Cluster

    @property
    def needs(self) -> HostNeeds:
        return get_host_needs(self.cluster.spec.kubernetes.distribution)

    @property
    def image_folder(self) -> str:
        return self.needs.image_folder_beside_docker if self.facts.get("host.containerd") else self.needs.image_folder

    def refuse(self, code: str, summary: str, fix: str, command: str) -> SlothError:
        name = self.node.name
        return StepError(code, f"{name}: {summary}", detail=fix, where=name, hint=f"sloth ssh {name} -- {command}")


@cache
def _read_script() -> str:
    return files(__package__).joinpath("new_host.sh").read_text(encoding="utf-8")


def build_preflight_query(node: Node, cluster: Cluster) -> str:
    """Build the shell script that prints the facts for the preflight checks of a new host."""
    needs = get_host_needs(cluster.spec.kubernetes.distribution)
    folders = " ".join(dict.fromkeys([*_list_written_folders(node, needs), needs.image_folder, needs.image_folder_beside_docker]))
    modules = " ".join(_MODULES)
    if node.machine.profile.shared_kernel:  # for containers, the provider sets up and checks directories and modules
        folders = modules = ""
    return _read_script().replace("@MODULES@", modules).replace("@FOLDERS@", folders)


def check_new_host(node: Node, facts: Facts, cluster: Cluster, *, is_set_up: bool = False) -> Verdict:
    """Check a host's facts against the needs of the cluster's distribution."""
    if facts.get("kube.state") == "joined":
        return Verdict()
    host = _Host(node, facts, cluster)
    found = [
        *_check_cpu_and_memory(host),
        *_check_cgroup_controllers(host),
        *_check_kernel_log(host),
        *_report_unchecked_facts(host),
    ]
    if not node.machine.profile.shared_kernel:
        found += [*_check_init_and_kernel(host), *_check_cgroup_version(host), *_check_folders(host), *_check_apparmor(host)]
    if not is_set_up and cluster.spec.host_setup(node.lease.pool).reboots:
        found = [_postpone_kernel_problem(finding, node) for finding in found]
    problems = tuple(finding for finding in found if isinstance(finding, SlothError))
    warnings = tuple(f"{node.name}: {finding}" for finding in found if isinstance(finding, str))
    if cluster.record.node(node.name).joined:  # a restore resets joined nodes, and must not stop halfway, so only warn
        return Verdict(warnings=(*(problem.summary for problem in problems), *warnings))
    return Verdict(problems, warnings)


def _postpone_kernel_problem(finding: SlothError | str, node: Node) -> SlothError | str:
    """Turn a problem into a warning if a boot option or another kernel could fix it."""
    if isinstance(finding, SlothError) and finding.code in ("node/cgroups", "node/kernel"):
        return f"{finding.summary.removeprefix(f'{node.name}: ')}; this is checked again after the host set-up"
    return finding


def _check_cpu_and_memory(host: _Host) -> _Findings:
    profile = host.node.machine.profile
    cpus = 0 if "NumCPU" in profile.ignore_preflight else _parse_amount(host.facts.get("cpus"))
    memory = 0 if "Mem" in profile.ignore_preflight else _parse_amount(host.facts.get("memory"))
    role = host.node.role
    subject = f"a {role} node of {host.cluster.spec.kubernetes.distribution}"
    # Containers are only for trying sloth, so they have no minimum size.
    enforced = HostNeeds() if profile.shared_kernel else host.needs
    if shortfall := enforced.minimum(role).describe_shortfall(cpus, memory):
        yield host.refuse("node/too-small", f"has {shortfall} that {subject} needs", "use a larger machine", "'nproc; free -m'")
    elif shortfall := host.needs.get_recommended_capacity(role).describe_shortfall(cpus, memory):
        yield f"has {shortfall} that {subject} should have"


def _check_cgroup_controllers(host: _Host) -> _Findings:
    words = host.facts.get("cgroups").split()
    missing = [name for name in _CONTROLLERS if name not in words]
    if not words or not missing:
        return
    summary = f"cgroup controllers are off: {', '.join(missing)}"
    if host.node.machine.profile.shared_kernel:
        yield summary
        return
    fix = "remove `cgroup_disable` from the kernel's command line, and reboot"
    if "memory" in missing:
        fix += "; on a Raspberry Pi, add `cgroup_memory=1 cgroup_enable=memory` to the line in /boot/firmware/cmdline.txt"
    yield host.refuse("node/cgroups", summary, fix, "cat /proc/cmdline")


def _check_kernel_log(host: _Host) -> _Findings:
    if host.facts.get("kmsg") != "missing":
        return
    gates = kubelet_settings(host.node, host.cluster, {}).get("featureGates") or {}
    if not gates.get("KubeletInUserNamespace"):  # with this gate, the kubelet ignores the error
        fix = "use a virtual machine, or pass /dev/kmsg into the container"
        yield host.refuse("node/kernel", "/dev/kmsg cannot be opened, so the kubelet cannot start", fix, "ls -l /dev/kmsg")


def _check_cgroup_version(host: _Host) -> _Findings:
    if not host.facts.get("cgroups").startswith("v1"):
        return
    is_possible = host.needs.can_use_cgroup_v1 or "SystemVerification" in host.node.machine.profile.ignore_preflight
    if is_possible and kubelet_settings(host.node, host.cluster, {}).get("failCgroupV1") is False:
        return
    fix = "set `systemd.unified_cgroup_hierarchy=1` on the kernel's command line, and reboot"
    if is_possible:
        fix += "; or set `failCgroupV1: false` in spec.kubernetes.kubelet"
    yield host.refuse("node/cgroups", "uses cgroup v1; Kubernetes needs v2", fix, "cat /proc/cmdline")


def _check_init_and_kernel(host: _Host) -> _Findings:
    if host.facts.get("init") == "other":
        yield host.refuse("node/unsupported-system", "systemd does not run", "boot the host with systemd", "cat /proc/1/comm")
    kernel = host.facts.get("kernel")
    install = "install the system's standard kernel with all its modules, and reboot"
    uses_nftables = host.node.machine.profile.kube_proxy.get("mode", "nftables") == "nftables"
    if uses_nftables and _is_older_version(kernel, _MIN_KERNEL):
        summary = f"kernel {kernel} is too old; nodes need {_MIN_KERNEL[0]}.{_MIN_KERNEL[1]}"
        yield host.refuse("node/kernel", summary, install, "uname -r")
    fixes = {"missing": install, "blocked": "remove their `install` lines in /etc/modprobe.d, or `kernel.modules_disabled`"}
    for state, fix in fixes.items():
        names = [name for name, seen in host.facts.below("module.").items() if seen == state]
        if names:
            yield host.refuse("node/kernel", f"kernel modules are {state}: {', '.join(names)}", fix, "lsmod")


def _list_written_folders(node: Node, needs: HostNeeds) -> list[str]:
    """List the directories that a node writes to, except the directory for container images."""
    etcd = [needs.etcd_folder] if node.is_control_plane else []
    return [*_PROGRAM_FOLDERS, *needs.program_folders, *_DATA_FOLDERS, *etcd]


def _check_folders(host: _Host) -> _Findings:
    unfit: dict[tuple[str, str], list[str]] = {}  # (mount point, problem) -> the affected directories
    for folder in (*_list_written_folders(host.node, host.needs), host.image_folder):
        fields = host.facts.get(f"mount.{folder}").split(" ")
        if len(fields) != 4:
            continue
        kind, free_bytes, option_text, mount_point = fields
        options = option_text.split(",")
        if fault := _find_mount_fault(host, folder, kind, options):
            unfit.setdefault((mount_point, fault), []).append(folder)
        elif folder == _KUBELET_FOLDER and "noexec" in options:
            yield f"{mount_point} is mounted noexec, so pods cannot run binaries from emptyDir or ConfigMap volumes"
        elif folder == host.needs.etcd_folder and kind in _REMOTE:
            yield f"{folder} is on {kind}; etcd needs a disk with short and reliable writes"
        # Every node's /var is checked by host_requirements.py.
        elif folder == host.image_folder and mount_point not in ("/", "/var") and free_bytes.isdigit():
            free = int(free_bytes) // 2**20
            if free < MIN_FREE_DISK:
                summary = f"only {free} MiB free for {folder}; {MIN_FREE_DISK} needed"
                yield host.refuse("node/disk-full", summary, f"free some space on {mount_point}, or enlarge it", "df -h")
    for (mount_point, fault), folders in unfit.items():
        fix = f"change that mount, or mount a writable ext4 or XFS without noexec at {', '.join(folders)}"
        yield host.refuse("node/file-system", f"{mount_point} cannot hold {folders[0]}: {fault}", fix, "findmnt")


def _find_mount_fault(host: _Host, folder: str, kind: str, options: list[str]) -> str:
    """Return the reason why the file system cannot hold the directory, or "" if it can."""
    if "ro" in options:
        return "it is read-only"
    if kind in _WITHOUT_OWNERS:
        return f"{kind} has no owners and modes"
    if kind in _IN_MEMORY:
        return f"{kind} is empty after a reboot"
    if "noexec" in options and folder in (*_PROGRAM_FOLDERS, *host.needs.program_folders):
        return "it is mounted noexec"
    return _find_overlay_fault(host, kind) if folder == host.image_folder else ""


def _find_overlay_fault(host: _Host, kind: str) -> str:
    if kind == "zfs" and _is_older_version(host.facts.get("zfs"), _MIN_ZFS):
        return "containerd's overlayfs needs ZFS 2.2 or newer"
    if host.facts.get(f"ftype.{host.image_folder}") == "0":
        return "containerd's overlayfs needs XFS with ftype=1"
    return f"containerd's overlayfs does not work on {kind}" if kind in _NO_UPPER_LAYER else ""


def _check_apparmor(host: _Host) -> _Findings:
    if host.facts.get("apparmor.parser") == "missing":
        yield "AppArmor is on, but containerd cannot load profiles: install the package apparmor"
    needs_socket = host.facts.get("wireguard") == "userspace" and host.cluster.spec.mesh.kind != "tailscale"
    if needs_socket and host.facts.get("apparmor.wg") == "enforce":
        yield "the kernel has no WireGuard, so /etc/apparmor.d/local/wg must allow wireguard-go's socket in /run/wireguard"


def _report_unchecked_facts(host: _Host) -> _Findings:
    subjects = []
    for key, value in host.facts.values.items():
        kind, _, name = key.partition(".")
        if kind in _FACT_PATTERNS:
            pattern, subject = _FACT_PATTERNS[kind]
            if not re.fullmatch(pattern, value):
                subjects.append(subject.format(name))
    if subjects:
        yield f"could not check {', '.join(dict.fromkeys(subjects))}"


def _parse_amount(text: str) -> int:
    return int(text) if text.isdigit() else 0


def _is_older_version(version: str, oldest: tuple[int, int]) -> bool:
    match = re.match(r"(\d+)\.(\d+)", version)
    return match is not None and (int(match[1]), int(match[2])) < oldest
