"""Removes the supervisor's data from a node, before an interrupted join is repeated and when the node leaves.

Files and processes of a running node: k3s-io/k3s contrib/util/k3s-killall.sh and install.sh (uninstall), rancher/rke2
bundle/bin/rke2-killall.sh and rke2-uninstall.sh.
"""

from __future__ import annotations

from shlex import quote

from sloth.backup.move_node_data_aside import delete_old_data_step, reset_step
from sloth.k3s_family.node_membership_steps import wait_until_ready
from sloth.k3s_family.prepare_host_steps import TEXTS
from sloth.k3s_family.variant import K3sVariant
from sloth.model.cluster_run_snapshot import Cluster
from sloth.model.node import Node
from sloth.model.node_restore_layout import NodeState
from sloth.model.node_step_types import Do, Script
from sloth.node_setup.file_templates import HOSTING
from sloth.node_setup.hardening import hardening_paths
from sloth.node_setup.network_cleanup import sweep_network
from sloth.node_setup.wait_for_data_disks import forget_pod_addresses, mount_functions, node_files


def render_stop_script(variant: K3sVariant) -> str:
    """Return the shell script that stops the supervisor's processes, and removes its mounts and interfaces."""
    units = f"{variant.server_unit} {variant.agent_unit}"
    return TEXTS.text(
        "stop-all.sh",
        UNITS=units,
        DATA=variant.data,
        MOUNTS=mount_functions(),
        OWNER=HOSTING.text("kernel-owner.sh"),
        FORGET_ADDRESSES=forget_pod_addresses(),
    )


def build_stop_step(variant: K3sVariant, hint: str) -> Do:
    return Do(title=f"stop {variant.name}", run=f"sh -c {quote(render_stop_script(variant))}", hint=hint)


def describe_node_state(node: Node, cluster: Cluster, variant: K3sVariant) -> NodeState:
    """Describe the files that make the node a member. Its password, images, snapshots and the owner's manifests are excluded."""
    server = ["tls", "cred", "token", "node-token", "agent-token", "db/reset-flag"]
    server += [f"db/etcd/{name}" for name in ("name", "config", "tombstone")]
    agent = ["client-*.crt", "client-*.key", "server-ca.crt", "serving-kubelet.*", "*.kubeconfig", "etc/*-load-balancer.json"]
    agent += [f"pod-manifests/{name}" for name in node_files("/var/lib/rancher/*/agent/pod-manifests")]
    unit = variant.unit(server=node.is_control_plane)
    return NodeState(
        files=(
            variant.membership,
            variant.note,
            variant.server_token,
            variant.agent_token,
            variant.kubeconfig,
            *(f"{variant.data}/server/{name}" for name in server),
            *(f"{variant.data}/agent/{name}" for name in agent),
        ),
        etcd=variant.etcd.data_dir,
        # Beside etcd's folder if possible: the supervisor copies that one at each start.
        spare=(f"{variant.data}/server/db", variant.etcd.data_dir),
        stop=render_stop_script(variant),
        start=f"systemctl {'start' if node.is_control_plane else 'restart'} --no-block {unit}",
        ready=wait_until_ready(node, variant, cluster.spec.network.cni),
    )


def build_reset_step(node: Node, cluster: Cluster, variant: K3sVariant, *, is_founder: bool = False) -> Do:
    """Undo an interrupted creation or join, including the etcd membership."""
    return reset_step(describe_node_state(node, cluster, variant), variant.etcd, node, cluster, is_founder=is_founder)


def list_host_paths(node: Node, cluster: Cluster, variant: K3sVariant) -> list[str]:
    """List the paths that the supervisor and sloth's commands write on a host."""
    units = [f"/etc/systemd/system/{unit}.service" for unit in (variant.server_unit, variant.agent_unit)]
    own = [
        f"/etc/sloth/{variant.name}",
        f"/var/lib/sloth/{variant.name}-reset.log",
        "/etc/rancher/node",
        "/run/k3s",
        "/run/flannel",
    ]
    programs = [each.path for each in cluster.delivery.artifacts if each.path and node.role in each.roles]
    own += hardening_paths(cluster, control_plane=node.is_control_plane)
    return [*units, *own, *programs, "/usr/local/bin/kubectl", variant.binary, variant.etc, variant.data]


def remove_from_host(node: Node, cluster: Cluster, variant: K3sVariant) -> Script[None]:
    """Stop the supervisor and its containers on the host, remove their network setup from the kernel, and delete old data."""
    yield [
        build_stop_step(variant, "sloth down"),
        sweep_network(),
        delete_old_data_step(describe_node_state(node, cluster, variant)),
    ]
