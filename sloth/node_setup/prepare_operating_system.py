"""Prepares the operating system for Kubernetes: packages, kernel settings and swap."""

from __future__ import annotations

from collections.abc import Mapping

from sloth.model.node import Node
from sloth.model.node_step_types import Do, Put, Step
from sloth.node_setup.file_templates import HOSTING
from sloth.node_setup.packages import install_packages

# command -> Debian package: what the balancer, the pod network and every kubelet need
HOST_TOOLS: Mapping[str, str] = {
    "haproxy": "haproxy",
    "conntrack": "conntrack",
    "socat": "socat",
    "iptables": "iptables",
    "nft": "nftables",
    "ethtool": "ethtool",
    "curl": "curl",
    "modprobe": "kmod",
    "ss": "iproute2",
}
_SYSCTL = {
    "net.ipv4.ip_forward": "1",
    # Pods of one node talk over the bridge; without this a reply from a Service's pod would skip its address translation.
    "net.bridge.bridge-nf-call-iptables": "1",
}
# Values that `protectKernelDefaults` of a kubelet insists on (kubernetes/kubernetes: pkg/kubelet/cm/container_manager_linux.go,
# k8s.io/component-helpers/node/util/sysctl).
KUBELET_SYSCTL: Mapping[str, str] = {
    "vm.overcommit_memory": "1",
    "vm.panic_on_oom": "0",
    "kernel.panic": "10",
    "kernel.panic_on_oops": "1",
    "kernel.keys.root_maxkeys": "1000000",
    "kernel.keys.root_maxbytes": "25000000",
}
# What every node has, whether sloth or the kubelet sets it. The last key is another name of the first.
OWN_SYSCTL: Mapping[str, str] = {**_SYSCTL, **KUBELET_SYSCTL, "net.ipv4.conf.all.forwarding": "1"}
WATCHES_SYSCTL = "fs.inotify.max_user_instances"
MIN_WATCHES = 1024
_SETTINGS = "/etc/sysctl.d/zz-sloth.conf"  # read last, after files such as 99-hardening.conf
_SCRIPT = "/usr/local/lib/sloth/kernel"
_MODULES = "/etc/modules-load.d/sloth.conf"
_WATCHES = "/etc/sysctl.d/91-sloth-watches.conf"
_NEEDRESTART = "/etc/needrestart/conf.d/zz-sloth.conf"  # read last: another file may replace the whole table
HOST_FILES = (_MODULES, _SETTINGS, _WATCHES, "/etc/sysctl.d/90-sloth.conf")  # the last one is on older nodes


def host_packages(node: Node, tools: Mapping[str, str]) -> list[Step]:
    """Install Debian packages, and keep their updates from restarting the node. A running haproxy of the host is not changed."""
    if node.machine.profile.baked:
        return []
    return [install_packages("install packages", tools), Put(path=_NEEDRESTART, content=HOSTING.text("needrestart.conf"))]


def host_kernel(*, swap: bool, more: Mapping[str, str] | None = None, shared: bool = False, unit: str = "kubelet") -> list[Step]:
    """Return the steps that apply kernel modules and sysctls for pods, now and before each start of `unit`. `more` adds sysctls.

    Swap is turned off unless `swap` is set.
    """
    values = {**_SYSCTL, **(more or {})}
    now = " && ".join(f'[ "$(sysctl -n {key} 2>/dev/null)" = {value} ]' for key, value in values.items())
    lines = "".join(f"{key} = {value}\n" for key, value in values.items())
    steps: list[Step] = [
        Put(path=_MODULES, content="overlay\nbr_netfilter\n"),
        Put(path=_SETTINGS, content=lines),
        Put(path=_SCRIPT, content=HOSTING.text("kernel.sh", SETTINGS=_SETTINGS, SWAP="yes" if swap else "no"), mode=0o755),
        Put(
            path=f"/etc/systemd/system/{unit}.service.d/20-sloth-kernel.conf",
            content=f"[Service]\nExecStartPre=-{_SCRIPT} apply\n",
            then=f"! systemctl is-enabled -q {unit} 2>/dev/null || systemctl daemon-reload",
        ),
        Do(
            title="load kernel modules",
            # Built into some kernels: then there is nothing to load, and in a container no modprobe could.
            unless="grep -qw overlay /proc/filesystems && [ -e /proc/sys/net/bridge/bridge-nf-call-iptables ]",
            run="modprobe overlay && modprobe br_netfilter",
            hint="on the machine that runs Docker: sudo modprobe -a overlay br_netfilter"
            if shared
            else "this kernel lacks overlay or br_netfilter: install the system's standard kernel",
        ),
        Do(title="apply kernel settings", unless=now, run=f"sysctl -q -p {_SETTINGS}"),
        raise_inotify_limit_step(),
    ]
    return steps if swap else [*steps, _disable_swap_step()]


def raise_inotify_limit_step() -> Do:
    # The kernel's 128 is for the whole machine, containers included; a kubelet that gets none ends with `too many open files`.
    key, least = WATCHES_SYSCTL, MIN_WATCHES
    return Do(
        title="raise the limit of file watches",
        unless=f'[ "$(sysctl -n {key})" -ge {least} ]',
        run=f"sysctl -q -w {key}={least} && echo {key} = {least} >{_WATCHES}",
        hint=f"sysctl -w {key}={least}",
    )


def _disable_swap_step() -> Do:
    return Do(
        title="turn off swap",
        unless="! tail -n +2 /proc/swaps | grep -q .",
        run="swapoff -a",
        hint="set kubelet failSwapOn: false in the spec if this host needs its swap",
    )
