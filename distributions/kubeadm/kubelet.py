"""The kubelet's settings, its restart, and the registration of its node."""

from __future__ import annotations

from typing import Any

from sloth.api import RESOLVER, WHY, Cluster, Do, Node, Step, Wait, kubelet_file, kubelet_settings, minor, own_labels, taints

from .placement import USUAL, get_containerd_layout

_KUBECTL_AS_KUBELET = "kubectl --kubeconfig /etc/kubernetes/kubelet.conf --cache-dir /run/sloth/kubectl --request-timeout=3s"
_HEALTH_CHECK = "curl -sk -m 2 -o /dev/null https://127.0.0.1:10250/healthz"
_FLAGS_FILE = "/var/lib/kubelet/kubeadm-flags.env"


def build_kubelet_settings(node: Node, cluster: Cluster) -> dict[str, Any]:
    ours: dict[str, Any] = {"cgroupDriver": "systemd", "serializeImagePulls": False, "resolvConf": RESOLVER}
    if _needs_cri_stats(node, cluster):
        ours["featureGates"] = {"PodAndContainerStatsFromCRI": True}
    return kubelet_settings(node, cluster, ours)


def _needs_cri_stats(node: Node, cluster: Cluster) -> bool:
    """Return whether the kubelet's cAdvisor cannot reach this node's containerd, so that the metrics would lack pod names.

    Kubernetes 1.37 removed the flag `--containerd`, so cAdvisor always uses the default socket.
    """
    return get_containerd_layout(node, cluster) != USUAL and minor(cluster.version) >= (1, 37)


def remove_outdated_flags(node: Node, cluster: Cluster) -> list[Step]:
    """Remove `--containerd` from a node that joined before 1.37.

    `kubeadm upgrade` keeps the flag, and the new kubelet would exit.
    """
    if not _needs_cri_stats(node, cluster):
        return []
    return [
        Do(
            title="remove the kubelet's flag --containerd",
            unless=f"! grep -qs -e --containerd= {_FLAGS_FILE}",
            run=f"""sed -i 's/--containerd=[^ "]* *//g' {_FLAGS_FILE} && sync {_FLAGS_FILE}""",
            hint=f"cat {_FLAGS_FILE}",
        )
    ]


def has_custom_certificate(node: Node, cluster: Cluster) -> bool:
    """Return whether the spec gives this kubelet a serving certificate, or makes the kubelet request a certificate."""
    fields = build_kubelet_settings(node, cluster)
    return bool(fields.get("tlsCertFile") or fields.get("serverTLSBootstrap"))


def render_config_drop_in(node: Node, cluster: Cluster) -> str:
    """Render the file in the kubelet's --config-dir, which overrides kubeadm's cluster-wide settings."""
    return kubelet_file(build_kubelet_settings(node, cluster))


def registration(node: Node, cluster: Cluster) -> dict[str, Any]:
    """`nodeRegistration` of kubeadm's files. Kubernetes uses only the node's name and mesh address."""
    placement = get_containerd_layout(node, cluster)
    # cAdvisor asks containerd itself which pod a cgroup belongs to.
    cadvisor = (
        [] if placement == USUAL or _needs_cri_stats(node, cluster) else [{"name": "containerd", "value": placement.socket}]
    )
    # Inspect refuses a host with data of etcd; other files in that folder, such as lost+found, do no harm.
    harmless = ["DirAvailable--var-lib-etcd"] if node.is_control_plane else []
    return {
        "name": node.name,
        "criSocket": f"unix://{placement.socket}",
        "taints": taints(node, cluster),
        "imagePullSerial": False,
        "ignorePreflightErrors": [*node.machine.profile.ignore_preflight, *harmless],
        "kubeletExtraArgs": [
            {"name": "node-ip", "value": node.mesh_address},
            {"name": "node-labels", "value": ",".join(own_labels(node))},
            *cadvisor,
        ],
    }


def tolerate_pending_csr(condition: str, node: Node, cluster: Cluster) -> str:
    """Extend a shell condition that needs the kubelet's port to succeed while the serving certificate awaits approval.

    Such a kubelet runs pods, but fails every handshake, for which curl exits with 35.
    """
    if not build_kubelet_settings(node, cluster).get("serverTLSBootstrap"):
        return condition
    return f"{{ {condition} || {{ {_HEALTH_CHECK}; [ $? = 35 ]; }}; }}"


def restart_kubelet(node: Node, cluster: Cluster, *, unless: str = "") -> list[Step]:
    restart = Do(title="restart the kubelet", unless=unless, run="systemctl restart kubelet", hint=WHY)
    return [restart, wait_for_kubelet(node, cluster)]


def wait_for_kubelet(node: Node, cluster: Cluster) -> Wait:
    return Wait(
        title="wait until the kubelet works",
        until=f"systemctl is-active -q kubelet && {tolerate_pending_csr(_HEALTH_CHECK, node, cluster)} && "
        f"{_KUBECTL_AS_KUBELET} get node {node.name} >/dev/null 2>&1",
        diagnose=WHY,
        hint=f"sloth ssh {node.name} -- {WHY}",
    )
