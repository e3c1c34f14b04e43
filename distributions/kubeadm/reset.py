"""Removes kubeadm's data from a node, before an interrupted join is repeated and when the node leaves."""

from __future__ import annotations

from sloth.api import (
    Cluster,
    Do,
    Node,
    NodeState,
    Script,
    Wait,
    delete_old_data_step,
    forget_pod_addresses,
    hardening_paths,
    mount_functions,
    node_files,
    reset_step,
    sweep_network,
)

from .hardening import removal_steps
from .layout import ATTEMPT_MARKER, ENCRYPTION, ETCD_PKI, JOINED_MARKER, KUBELET_PKI, OWN_API_ANSWERS, PATCHES, WHY
from .leaving import ETCD
from .placement import SOCKET, UNIT, USUAL, get_containerd_layout
from .text import text

_MANIFESTS = "/etc/kubernetes/manifests"
_PKI = "/etc/kubernetes/pki"
_PATHS = (
    "/etc/kubernetes",
    "/etc/sloth/kubeadm",
    "/etc/sloth/kubelet.d",
    "/etc/systemd/system/kubelet.service",
    "/etc/systemd/system/kubelet.service.d/10-kubeadm.conf",
    "/run/containerd/runc/k8s.io",
    "/var/lib/sloth/kubeadm-upgrade.log",
)


def describe_node_state(node: Node, cluster: Cluster) -> NodeState:
    """Describe the files and commands of the node's cluster membership. The user's own manifests and keys are excluded."""
    stop = text(
        "stop-all.sh",
        RUNTIME=UNIT,
        SOCKET=SOCKET,
        MOUNTS=mount_functions(),
        FORGET_ADDRESSES=forget_pod_addresses(),
    )
    return NodeState(
        files=(
            "/var/lib/kubelet/config.yaml",
            JOINED_MARKER,
            ATTEMPT_MARKER,
            *(f"{folder}/{name}" for folder in (_MANIFESTS, _PKI, ETCD_PKI) for name in node_files(folder) if name != "etcd"),
            *(f"/etc/kubernetes/{name}" for name in node_files("/etc/kubernetes") if name.endswith(".conf")),
            *(f"/var/lib/kubelet/{name}" for name in ("instance-config.yaml", "kubeadm-flags.env", "*_manager_state")),
            KUBELET_PKI,
            ENCRYPTION,
            f"{PATCHES}/kube-apiserver0+strategic.json",
        ),
        etcd="/var/lib/etcd",
        spare=("/var/lib/etcd",),
        stop=stop,
        start=f"systemctl {'start' if node.is_control_plane else 'restart'} --no-block kubelet",
        ready=Wait(
            title="wait for the API server of this node",
            until=OWN_API_ANSWERS,
            timeout=240.0,
            diagnose=WHY,
            hint="journalctl -u kubelet -n 100",
        ),
        ahead=f"[ -e {_MANIFESTS}/kube-apiserver.yaml ]",  # a restore raises the revisions
    )


def undo_init_or_join(node: Node, cluster: Cluster, *, is_founder: bool = False) -> Do:
    """Undo an interrupted init or join, including the etcd membership."""
    return reset_step(describe_node_state(node, cluster), ETCD, node, cluster, is_founder=is_founder)


def stop_containers(node: Node, cluster: Cluster) -> Do:
    layout = get_containerd_layout(node, cluster)
    script = text("stop-containers.sh", UNIT=layout.unit, PROGRAMS=layout.programs, STATE=layout.state, ROOT=layout.root)
    return Do(title="stop the pods", run=f"(\n{mount_functions()}{script}{forget_pod_addresses()})", timeout=240.0)


def host_paths(node: Node, cluster: Cluster) -> list[str]:
    """List the paths that kubeadm, containerd and etcd write on a host, including their binaries."""
    layout = get_containerd_layout(node, cluster)
    programs = [layout.placed(each).path for each in cluster.delivery.artifacts if each.path and node.role in each.roles]
    runtime = [f"/etc/systemd/system/{layout.unit}.service", layout.config, layout.root, layout.state]
    shared = ["/opt/containerd", "/run/nri"] if layout == USUAL else []
    etcd = ["/var/lib/etcd/member"] if node.is_control_plane else []
    return [*_PATHS, *programs, *runtime, *shared, *etcd, *hardening_paths(cluster, control_plane=node.is_control_plane)]


def remove(node: Node, cluster: Cluster) -> Script[None]:
    """Stop the node's services and pods, and remove their mounts and network settings from the kernel."""
    layout = get_containerd_layout(node, cluster)
    state = describe_node_state(node, cluster)
    kill_shims = f"pkill -KILL --ns 1 --nslist pid -f '^{layout.programs}/containerd-shim-runc-v2 -namespace k8s.io '"
    yield [
        Do(
            title="undo kubeadm's work",
            unless=f"! [ -e /var/lib/kubelet/config.yaml ] || ! [ -x /usr/local/bin/kubeadm ] || ! [ -e {layout.config} ]",
            run=f"(\n{mount_functions()}{state.stop})",
            timeout=180.0,
            hint="sloth down",
        ),
        # containerd leaves its shims running when it stops (KillMode=process).
        Do(
            title="stop the pods",
            run=f"systemctl stop kubepods.slice 2>/dev/null; {kill_shims}; true",
            hint="sloth down",
        ),
        sweep_network(),
        delete_old_data_step(state),
        *removal_steps(node, cluster),
    ]
