"""Distributes the new backup key after a rotation, and prevents an outdated state from reinstalling the old key."""

from __future__ import annotations

from collections.abc import Collection, Generator
from dataclasses import replace
from typing import Any

from sloth.backup import install_node_programs
from sloth.backup.read_key_certificate import is_successor_of, list_replaced_fingerprints
from sloth.backup.scripts import CERTIFICATE, REPLACED_IN_ETCD, Origin
from sloth.backup.state_entries import get_current_keys, get_initial_lineage
from sloth.contracts.distribution import Distribution
from sloth.contracts.distribution_backup_protocol import require_backups
from sloth.errors import KubernetesError, raise_all
from sloth.model.cluster_run_snapshot import Cluster
from sloth.model.missed_changes import BACKUP_KEY, clear_missed_changes
from sloth.model.node import Node
from sloth.model.node_step_types import Ask, Do, Retry, Script, Step, run_step, script_from_steps
from sloth.model.phase_and_request_types import Each, PhaseRequest, PhaseRun, UpdateRecord
from sloth.phases.find_control_plane_node import find_working_server
from sloth.phases.unreachable import run_on_reachable_nodes

KEY_REPLACED = "backup/key-replaced"


def update_keys(cluster: Cluster, distribution: Distribution, names: Collection[str] = ()) -> PhaseRun:
    """Run `update_key` on the given nodes and on any nodes that missed a rotation. Raises SlothError."""
    server = find_working_server(cluster)
    failures = []
    if server and not cluster.fact(server.name).is_untouched and _has_outdated_server(cluster):
        failures = yield from publish_replaced_keys(server, cluster, distribution)
    cluster = yield from _update_key_on_reachable_nodes(cluster, distribution, names)  # this runs even if etcd is down
    if _has_outdated_server(cluster):
        raise_all("the old backup key is not revoked", failures)
    return cluster


def publish_replaced_keys(
    server: Node, cluster: Cluster, distribution: Distribution
) -> Generator[PhaseRequest, Any, list[Exception]]:
    """Write the list of replaced backup keys to etcd, where `backup.sh` checks whether its key was revoked. Return any failures.

    Publishing the current key instead would not work, because a restore would bring back an older entry and stop all backups.
    """
    keys = get_current_keys(cluster.record)
    replaced = list_replaced_fingerprints(keys.certificate) if keys else []
    if not replaced:
        return []
    flags = require_backups(distribution).etcd_access().flags(server.mesh_address)
    title = "revoke the old backup key in etcd"
    steps: list[Step] = [
        Do(
            title=title,
            unless=f"etcdctl get {REPLACED_IN_ETCD}{each} {flags} | grep -q .",
            run=f"etcdctl put {REPLACED_IN_ETCD}{each} replaced {flags}",
            retry=Retry(attempts=3, delay=3.0, reason="etcd may be electing a leader"),
            hint="sloth up",
        )
        for each in replaced
    ]
    answers = yield Each(title=title, scripts={server.name: script_from_steps(steps)}, gather=True)
    return [answer for answer in answers.values() if isinstance(answer, Exception)]


def _has_outdated_server(cluster: Cluster) -> bool:
    return any(lease.role == "control-plane" and _has_missed_key_rotation(lease.name, cluster) for lease in cluster.record.leases)


def _update_key_on_reachable_nodes(cluster: Cluster, distribution: Distribution, names: Collection[str]) -> PhaseRun:
    in_reach = [node for node in cluster.answering if not cluster.fact(node.name).is_untouched]
    nodes = [node for node in in_reach if node.name in names or _has_missed_key_rotation(node.name, cluster)]
    if not nodes:
        return cluster
    scripts = {node.name: update_key(node, cluster, distribution) for node in nodes}
    cluster, answers = yield from run_on_reachable_nodes(cluster, "update the backup key", scripts)
    if done := [name for name in answers if _has_missed_key_rotation(name, cluster)]:
        record = yield UpdateRecord(change=lambda record: clear_missed_changes(record, done, [BACKUP_KEY]))
        cluster = replace(cluster, record=record)
    return replace(cluster, changed=cluster.changed | {name for name, is_changed in answers.items() if is_changed})


def update_key(node: Node, cluster: Cluster, distribution: Distribution) -> Script[bool]:
    """Replace a node's outdated backup key, and return whether it needed replacing.

    Raises KubernetesError if the node has a newer key than the state.
    """
    keys = get_current_keys(cluster.record)
    if keys is None:
        return False
    held = yield from run_step(Ask(title="read the public backup key", run=f"cat {CERTIFICATE}", check=False))
    if is_successor_of(held.out, keys.certificate):
        raise KubernetesError(
            "backup/key-replaced",
            f"{node.name} has a newer backup key: this state is from before a `sloth certs rotate --backup-key`",
            where=node.name,
            hint=f"sloth explain {KEY_REPLACED}",
        )
    is_outdated = bool(list_replaced_fingerprints(keys.certificate)) and held.out.strip() not in ("", keys.certificate.strip())
    if not is_outdated and not _has_missed_key_rotation(node.name, cluster):
        return False
    serves = yield from run_step(install_node_programs.check_volume_server_step())
    if node.is_control_plane:
        yield from install_node_programs.update_upload_script()
    yield [
        *install_node_programs.revoke_backup_key_steps(),
        *(install_node_programs.public_key_steps(keys) if serves.ok else []),
        *(build_backup_program_steps(node, cluster, distribution) if node.is_control_plane else []),
    ]
    return serves.ok or node.is_control_plane


def update_backup_programs(node: Node, cluster: Cluster, distribution: Distribution) -> Script[None]:
    """Install the backup programs, unless the node has a newer key than the state."""
    try:
        yield from update_key(node, cluster, distribution)
    except KubernetesError as error:
        if error.code != KEY_REPLACED:
            raise
        return
    yield from install_node_programs.update_upload_script()
    yield build_backup_program_steps(node, cluster, distribution)


def build_backup_program_steps(node: Node, cluster: Cluster, distribution: Distribution) -> list[Step]:
    """Return the steps that let a control-plane node create backups.

    Run `update_key` first, because these steps write the state's backup key even if the node has a newer one.
    Also run `update_upload_script`, unless you install the schedule.
    """
    saves = require_backups(distribution)
    keys = get_current_keys(cluster.record)
    assert keys is not None  # noqa: S101  BackupKeys comes first
    origin = Origin(
        cluster=cluster.spec.name,
        node=node.name,
        distribution=distribution.name,
        kubernetes=cluster.version,
        etcd_flags=saves.etcd_access().flags(node.mesh_address, seconds=600),
        paths=tuple(saves.backup_paths()),
        lineage=get_initial_lineage(cluster.record),
    )
    return install_node_programs.install_backup_program_steps(origin, keys)


def _has_missed_key_rotation(name: str, cluster: Cluster) -> bool:
    return BACKUP_KEY in cluster.record.node(name).missed
