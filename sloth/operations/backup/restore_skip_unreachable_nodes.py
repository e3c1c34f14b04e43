"""Decides whether a restore may skip unreachable nodes, and records that the skipped nodes missed the restore.

See docs/decisions/0063-returning-nodes.md.
"""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import replace

from sloth.backup.state_entries import UnfinishedRestore, get_unfinished_restore
from sloth.errors import raise_all
from sloth.model import missed_changes
from sloth.model.cluster_run_snapshot import Cluster
from sloth.model.phase_and_request_types import PhaseRun
from sloth.model.saved_cluster_state import Record
from sloth.phases.unreachable import raise_unreachable_errors

_TITLE = "nodes are unreachable"


def exclude_unreachable_nodes(request: UnfinishedRestore, cluster: Cluster) -> PhaseRun:
    """Return the cluster with which the restore continues. Raises the unreachable nodes' errors if continuing is unsafe.

    Unreachable control-plane nodes are removed from the cluster, and so from the mesh, the load balancers, the DNS record and the
    virtual IP.
    """
    if not cluster.silent:
        return cluster
    if not cluster.answering_control_plane or (request.survivor and not cluster.answers(request.node)):
        raise_all(_TITLE, list(cluster.silent.values()))
    if reason := _find_stale_data_risk(cluster):
        lost = ", ".join(cluster.silent_servers)
        way_out = f"if {lost} cannot come back: delete their machines, or replace their hosts in the spec, and restore again"
        raise_unreachable_errors(cluster, f"no data was changed: {reason}\n{way_out}", "sloth health")
    stay = [
        node
        for node in cluster.nodes
        if cluster.answers(node.name) or (not node.is_control_plane and cluster.record.node(node.name).joined)
    ]
    return replace(cluster, nodes=tuple(stay))
    yield  # makes this a generator


def _find_stale_data_risk(cluster: Cluster) -> str:
    """Return why the unreachable members could serve data other than the restored data, or "" if they cannot."""
    unreachable, record = cluster.silent_servers, cluster.record
    if not unreachable:
        return ""
    servers = [lease.name for lease in record.leases if lease.role == "control-plane"]
    members = [name for name in servers if record.node(name).joined]
    with_earlier = [
        name
        for name in servers
        if name in unreachable or (name in cluster.silent and missed_changes.is_excluded_from_mesh(record, name))
    ]
    if len(unreachable) > len(members) // 2 or len(with_earlier) > len(servers) // 2:
        return f"{', '.join(with_earlier)} would have a quorum of their own, and serve the old data when they return"
    if get_unfinished_restore(record):
        return f"{', '.join(unreachable)} may hold the data of the unfinished restore"
    if cluster.spec.mesh.kind == "tailscale":
        return f"sloth cannot shut {', '.join(unreachable)} out of a tailnet"
    return ""


def require_no_newly_unreachable(cluster: Cluster) -> PhaseRun:
    """Raise the errors of nodes that became unreachable during the restore. Other unreachable nodes were excluded earlier."""
    late = [node.name for node in cluster.nodes if missed_changes.RESTORE not in cluster.record.node(node.name).missed]
    raise_all(_TITLE, [cluster.silent[name] for name in late if name in cluster.silent])
    return cluster
    yield


def with_reachable_node(request: UnfinishedRestore, cluster: Cluster) -> UnfinishedRestore:
    """Return the request with another node for the backup's data if the chosen node is unreachable."""
    return request if cluster.answers(request.node) else replace(request, node=cluster.answering_control_plane[0].name)


def with_missed_restore(record: Record, cluster: Cluster, restore: str) -> Record:
    """Record that the unreachable members miss this restore. The mark of an earlier restore stays, so it survives a rollback."""
    workers = [name for name in cluster.silent_members if name not in cluster.silent_servers]
    workers = [name for name in workers if missed_changes.RESTORE not in record.node(name).missed]
    record = missed_changes.add_missed_change(record, workers, missed_changes.RESTORE, restore)
    record = missed_changes.add_missed_change(record, cluster.silent_servers, missed_changes.ETCD_DATA, restore)
    return record.with_nodes({name: {"joined": False} for name in cluster.silent_servers})


def list_unrestored_nodes(record: Record, restore: str) -> list[str]:
    """List the nodes that this restore has not touched."""
    return [
        name
        for name, node in record.nodes.items()
        if restore in map(node.missed.get, (missed_changes.RESTORE, missed_changes.ETCD_DATA))
    ]


def without_missed_restore(record: Record, names: Sequence[str]) -> Record:
    """Remove the marks that say that the nodes `names` missed a restore, after that restore was undone."""
    return missed_changes.clear_missed_changes(record, names, (missed_changes.RESTORE, missed_changes.ETCD_DATA))
