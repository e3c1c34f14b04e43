"""Restores a control plane's data, or continues with one surviving member.

Facts: docs.k3s.io "k3s etcd-snapshot" (restoring, also to new hosts: the server token must be that of the snapshot, because it
decrypts the authorities in etcd's data) and "k3s server" (`--cluster-reset`: forget all peers; it ends when it is done, and must
not be given a `server`); docs.rke2.io "Backup and Restore" says the same for RKE2. A node whose password differs from the
cluster's record is refused (docs.k3s.io "Architecture", how agent node registration works), so the restored passwords are deleted
and each node registers again.
"""

from __future__ import annotations

import hashlib

from sloth.backup.move_node_data_aside import keep_copy_step, render_aside_script, scratch_folder, set_aside_step
from sloth.contracts.distribution import JoinInfo
from sloth.k3s_family.create_or_join import format_agent_token
from sloth.k3s_family.extra_config import read_config
from sloth.k3s_family.node_membership_steps import record_membership, start_supervisor, wait_until_ready
from sloth.k3s_family.prepare_host_steps import TEXTS
from sloth.k3s_family.remove_node_data import describe_node_state
from sloth.k3s_family.render_config_files import render_cluster_init_file, render_join_file
from sloth.k3s_family.variant import K3sVariant
from sloth.model.cluster_run_snapshot import Cluster
from sloth.model.node import Node
from sloth.model.node_step_types import Ask, Do, Put, Retry, Script, Step, Wait, run_step
from sloth.node_setup.admin_kubectl_commands import WHY

SCRATCH_ETCD = "/usr/local/lib/sloth/etcd"  # upstream's server, for trying a backup out


def list_backup_paths(variant: K3sVariant) -> list[str]:
    """List the files to back up: only the tokens. Everything else is in etcd's data, encrypted with the servers' token."""
    return [variant.server_token, variant.agent_token]


def stop_and_move_data_aside(node: Node, cluster: Cluster, variant: K3sVariant) -> Script[None]:
    """Stop the node, and move its data, keys and tokens aside."""
    yield set_aside_step(describe_node_state(node, cluster, variant), node, cluster)


def restore_snapshot(node: Node, cluster: Cluster, snapshot: str, variant: K3sVariant) -> Script[None]:
    """Restore the tokens and the etcd snapshot, and then start the server."""
    state = describe_node_state(node, cluster, variant)
    load = TEXTS.text(
        "restore.sh",
        VARIABLE=f"{variant.name.upper()}_TOKEN",
        TOKEN_FILE=variant.server_token,
        BINARY=variant.binary,
        SNAPSHOT=f"{snapshot}/etcd.db",
        # Else it would look for the snapshot in the bucket.
        FLAGS=" --etcd-s3=false" if read_config(cluster.spec).get("etcd-s3") else "",
        SCRATCH=scratch_folder(state),
        LOG=_get_reset_log_path(variant),
    )
    yield [
        Do(title="restore the cluster's tokens", run=f"tar -C / --no-overwrite-dir -xpf {snapshot}/files.tar"),
        Put(path=variant.membership, content=render_cluster_init_file({}), mode=0o600),
        Do(
            title="restore the snapshot",
            run=render_aside_script(state, load),
            timeout=600.0,
            hint=f"sloth ssh {node.name} -- tail -n 50 {_get_reset_log_path(variant)}",
        ),
        *_build_restart_steps(node, cluster, variant),
        record_membership("restored", variant),
    ]
    if cluster.spec.network.cni != "mesh":  # which ignores the Node's pod CIDR
        yield from _reset_pod_cidr(node, cluster.spec.network.cni, variant)


def _reset_pod_cidr(node: Node, cni: str, variant: K3sVariant) -> Script[None]:
    """Register the node again if it had another pod CIDR at the backup: that field is immutable.

    The Node is deleted in etcd. Through the API, its finalizer would try to remove the only member (k3s-io/k3s
    pkg/etcd/member_controller.go, onRemove).
    """
    kubectl = f"kubectl {variant.admin.quick}"
    retry = Retry(attempts=10, delay=3.0, reason="the API server has just started")
    read = f"{kubectl} get node {node.name} -o jsonpath='{{.spec.podCIDR}}'"
    restored = yield from run_step(Ask(title="read the restored pod CIDR", run=read, retry=retry))
    if restored.out.strip() in ("", node.lease.pod_cidr):
        return
    yield Do(
        title="delete the Node with the former pod CIDR",
        run=f"etcdctl del /registry/minions/{node.name} {variant.etcd.flags(node.mesh_address)}",
        retry=retry,
        hint="sloth backup restore",
    )
    yield from reregister_node(node, variant, cni)


def reset_to_single_member(node: Node, cluster: Cluster, variant: K3sVariant) -> Script[None]:
    """Make this server the only etcd member, by running `--cluster-reset` on its data. Does nothing if that is already done."""
    flags = variant.etcd.flags(node.mesh_address)
    alone = f'[ "$(etcdctl member list -w simple {flags} 2>/dev/null | wc -l)" = 1 ] && {variant.admin.own_api_answers}'
    ask = Ask(title="check whether etcd has a single member", run=f"test -s {variant.note} && {alone}", check=False)
    result = yield from run_step(ask)
    if result.ok:
        return
    stop = f"systemctl stop {variant.server_unit}" + (f"; {_build_stop_etcd_command(variant)}" if variant.static_pods else "")
    yield [
        keep_copy_step(describe_node_state(node, cluster, variant), node, cluster, before=f"{stop}; await_etcd_end"),
        Put(path=variant.membership, content=render_cluster_init_file({}), mode=0o600),
        Do(
            title="restart etcd with a single member",
            # The flag's own guard against doing it twice; here it was asked whether it is done.
            run=f"rm -f {variant.data}/server/db/reset-flag {variant.tombstone}; "
            + _build_reset_command(variant, "--cluster-reset"),
            timeout=600.0,
            hint=f"sloth ssh {node.name} -- tail -n 50 {_get_reset_log_path(variant)}",
        ),
        *_build_restart_steps(node, cluster, variant),
    ]


def _build_stop_etcd_command(variant: K3sVariant) -> str:
    """Stop etcd's pod, which survives the unit (rancher/rke2 bundle/lib/systemd/system/rke2-server.service, KillMode=process)."""
    etcd = f"-f '^([^ ]*/)?etcd --config-file={variant.data}/server/db/etcd/config'"
    return f"pkill {etcd}; for _ in $(seq 100); do pgrep {etcd} >/dev/null || break; sleep 0.2; done"


def reregister_node(node: Node, variant: K3sVariant, cni: str) -> Script[None]:
    """Restart the kubelet, which registers its node with the password that the restored data no longer has."""
    unit = variant.unit(server=node.is_control_plane)
    yield [
        Do(
            title=f"restart {unit}",
            run=f"systemctl restart --no-block {unit}",
            hint=f"sloth ssh {node.name} -- journalctl -u {unit} -n 50",
        ),
        wait_until_ready(node, variant, cni, title=f"wait until {node.name} is a member of the restored cluster"),
    ]


def has_current_agent_token(info: JoinInfo, variant: K3sVariant) -> Script[bool]:
    """Return whether the node has this cluster's agent token, which names the servers' CA and contains the agents' password."""
    ask = Ask(title="check whether the node's token is valid", run=f"sha256sum {variant.agent_token}", check=False)
    result = yield from run_step(ask)
    return result.out.split()[:1] == [hashlib.sha256(format_agent_token(info).reveal().encode()).hexdigest()]


def get_scratch_etcd_commands() -> tuple[str, str]:
    """Return the shell commands for testing a backup with the upstream etcd, which is on servers only for this purpose."""
    return f"etcd={SCRATCH_ETCD}", ":"


def _get_reset_log_path(variant: K3sVariant) -> str:
    return f"/var/lib/sloth/{variant.name}-reset.log"


def _build_reset_command(variant: K3sVariant, flags: str) -> str:
    """Return the command that runs the supervisor until it has reset its etcd. On failure, only its last log lines are shown."""
    said = _get_reset_log_path(variant)
    return (
        f"mkdir -p /var/lib/sloth && {variant.binary} server {flags} >{said} 2>&1; code=$?; chmod 600 {said}; "
        f"[ $code = 0 ] || {{ tail -n 25 {said} >&2; false; }}"
    )


def _build_restart_steps(node: Node, cluster: Cluster, variant: K3sVariant) -> list[Step]:
    return [
        start_supervisor(node, variant),
        _delete_node_passwords(cluster, variant),
        wait_until_ready(node, variant, cluster.spec.network.cni),
        Put(path=variant.membership, content=render_join_file(variant), mode=0o600),
    ]


def _delete_node_passwords(cluster: Cluster, variant: K3sVariant) -> Wait:
    """Delete the nodes' restored passwords. Otherwise this node's server would exit some seconds after every start.

    The deletion is a single request, repeated until the API responds once. The next start then works.
    """
    kube = f"kubectl --kubeconfig {variant.kubeconfig} --cache-dir /run/sloth/kubectl --request-timeout=5s -n kube-system"
    secrets = " ".join(f"{node.name}.node-password.{variant.name}" for node in cluster.nodes)
    return Wait(
        title="delete the nodes' old passwords",
        until=f"{kube} delete secret {secrets} --ignore-not-found --wait=false >/dev/null 2>&1",
        timeout=300.0,
        every=0.2,
        diagnose=WHY,
        hint=f"journalctl -u {variant.server_unit} -n 100",
    )
