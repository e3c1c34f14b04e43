"""Upgrades a member: replaces the binary and its images, then restarts the supervisor.

Order (servers one at a time, then agents) and migration of data: docs.k3s.io "Manual Upgrades", docs.rke2.io "Manual Upgrades".
"""

from __future__ import annotations

from sloth.k3s_family.node_membership_steps import build_ready_condition, compute_start_timeout, wait_until_ready
from sloth.k3s_family.prepare_host_steps import (
    build_artifact_steps,
    build_restart_step,
    build_supervisor_unit,
    record_binary_version,
)
from sloth.k3s_family.variant import K3sVariant
from sloth.model.cluster_run_snapshot import Cluster
from sloth.model.node import Node
from sloth.model.node_step_types import Script, Step, Wait
from sloth.node_setup.admin_kubectl_commands import WHY


def preload_images(node: Node, cluster: Cluster, variant: K3sVariant) -> list[Step]:
    """Return the steps that copy the new release's images to a node before the upgrade.

    The first upgraded server updates CoreDNS, metrics-server and the ingress controller on every node. The running supervisor
    imports a new archive at once (k3s-io/k3s pkg/agent/containerd/watcher.go).
    """
    return build_artifact_steps(node, cluster, below=f"{variant.data}/agent/images/")


def upgrade_node(node: Node, cluster: Cluster, variant: K3sVariant) -> Script[None]:
    """Install the new files, restart, and wait until the node reports the new version."""
    again = build_restart_step(node, variant, "the new version", unless=build_supervisor_unit(node, cluster, variant).current())
    yield [*build_artifact_steps(node, cluster), record_binary_version(variant), again, _wait_for_version(node, cluster, variant)]


def restart_with_settings(node: Node, cluster: Cluster, variant: K3sVariant) -> Script[None]:
    """Restart with the current files; refused if etcd would lose quorum."""
    yield [
        build_restart_step(node, variant, "its new settings", unless=build_supervisor_unit(node, cluster, variant).current()),
        wait_until_ready(node, variant, cluster.spec.network.cni, timeout=compute_start_timeout(node, cluster, variant)),
    ]


def _wait_for_version(node: Node, cluster: Cluster, variant: K3sVariant) -> Wait:
    own = f"--kubeconfig {variant.kubelet_kubeconfig} --cache-dir /run/sloth/kubectl --request-timeout=3s"
    version = f"kubectl get node {node.name} -o jsonpath='{{.status.nodeInfo.kubeletVersion}}' {own} 2>/dev/null"
    return Wait(
        title=f"wait until {node.name} runs {cluster.version}",
        until=f'[ "$({version})" = {cluster.version} ] && {build_ready_condition(node, variant)}',
        timeout=compute_start_timeout(node, cluster, variant),
        diagnose=WHY,
        hint=f"sloth ssh {node.name} -- journalctl -u {variant.unit(server=node.is_control_plane)} -n 100",
    )
