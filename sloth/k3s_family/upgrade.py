"""Upgrades a member: replaces the binary and its images, then restarts the supervisor.

Order (servers one at a time, then agents) and migration of data: docs.k3s.io "Manual Upgrades", docs.rke2.io "Manual Upgrades".
"""

from __future__ import annotations

from sloth.k3s_family.prepare import RESTART, delivered, note_version, supervisor
from sloth.k3s_family.state import wait_working, works
from sloth.k3s_family.variant import K3sVariant
from sloth.model.cluster import Cluster
from sloth.model.node import Node
from sloth.model.step import Do, Script, Step, Wait
from sloth.node_setup.admin import WHY


def preload(node: Node, cluster: Cluster, flavour: K3sVariant) -> list[Step]:
    """Copy the new release's images, because its first server updates CoreDNS, metrics-server and the ingress controller on every
    node.

    The running supervisor imports a new archive at once (k3s-io/k3s pkg/agent/containerd/watcher.go).
    """
    return delivered(node, cluster, below=f"{flavour.data}/agent/images/")


def upgrade(node: Node, cluster: Cluster, flavour: K3sVariant) -> Script[None]:
    """Install the new files, restart, and wait until the node reports the new version."""
    title = f"restart {flavour.unit(server=node.is_control_plane)} with the new version"
    again = _restart(node, cluster, flavour, title)
    yield [*delivered(node, cluster), note_version(flavour), again, _arrived(node, cluster, flavour)]


def restart(node: Node, cluster: Cluster, flavour: K3sVariant) -> Script[None]:
    """Restart with the current files; refused if etcd would lose quorum."""
    unit = flavour.unit(server=node.is_control_plane)
    yield [
        _restart(node, cluster, flavour, f"restart {unit} with its new settings"),
        wait_working(node, flavour, cluster.spec.network.cni),
    ]


def _restart(node: Node, cluster: Cluster, flavour: K3sVariant, title: str) -> Do:
    unit = supervisor(node, cluster, flavour)
    return Do(
        title=title,
        unless=unit.current(),
        run=RESTART if node.is_control_plane else f"systemctl restart {unit.name}",
        timeout=1500.0,
        hint=f"journalctl -u {unit.name} -n 100",
    )


def _arrived(node: Node, cluster: Cluster, flavour: K3sVariant) -> Wait:
    own = f"--kubeconfig {flavour.kubelet_kubeconfig} --cache-dir /run/sloth/kubectl --request-timeout=3s"
    version = f"kubectl get node {node.name} -o jsonpath='{{.status.nodeInfo.kubeletVersion}}' {own} 2>/dev/null"
    return Wait(
        title=f"wait until {node.name} runs {cluster.version}",
        until=f'[ "$({version})" = {cluster.version} ] && {works(node, flavour)}',
        timeout=420.0,
        diagnose=WHY,
        hint=f"sloth ssh {node.name} -- journalctl -u {flavour.unit(server=node.is_control_plane)} -n 100",
    )
