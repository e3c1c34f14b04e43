"""Removes the nodes that are no longer in the spec.

Each node is removed from Kubernetes, then its machine is removed, and finally the node is removed from the state.
"""

from __future__ import annotations

from collections.abc import Callable, Collection, Generator, Sequence
from dataclasses import dataclass, replace
from functools import partial
from typing import TYPE_CHECKING, Any

from sloth.backup.copy_volume_between_nodes import NULL_VIEW, TransferView
from sloth.backup.track_volume_moves import list_moved_volumes, without_moves_from
from sloth.contracts.distribution import Distribution
from sloth.errors import KubernetesError
from sloth.model.cluster_run_snapshot import Cluster
from sloth.model.local_volume_types import Volume
from sloth.model.node import CORDONED_ANNOTATION, Lease, Login, Node
from sloth.model.phase_and_request_types import DeleteMachines, Each, PhaseRequest, PhaseRun, UpdateRecord
from sloth.model.saved_cluster_state import Record
from sloth.model.spec import ClusterSpec
from sloth.model.text_formatting import format_short_list
from sloth.phases.drain import drain_if_alive, with_kubeconfig
from sloth.phases.find_control_plane_node import build_api_request, find_working_server
from sloth.phases.hosts.uninstall import clean_removed_host
from sloth.phases.kubernetes.etcd_quorum_guard import guard_and_snapshot
from sloth.phases.machines.check_deletion_protection import refuse_protected_nodes
from sloth.phases.mesh.join_or_leave_tailscale import report_leftover_devices
from sloth.phases.nodes.leave_check import mark_leaving
from sloth.phases.plan_node_changes import list_leaving_nodes
from sloth.phases.volumes.guard import accept_loss, find_volumes_at_risk, guard_new_volumes
from sloth.phases.volumes.remove_node_from_longhorn import remove_node_from_longhorn

if TYPE_CHECKING:
    from sloth.kube import Client
    from sloth.phases.volumes.migration.move_plan import MovePlan

_CORDON_REASON = "removal"  # the reason in the cordoned node's annotation


@dataclass(frozen=True)
class RemoveNodes:
    """A phase that cordons all leaving nodes, and then removes them one at a time.

    Each node is drained, its volumes are migrated, it is removed from Kubernetes and etcd, and its machine is deleted or cleaned.
    """

    distribution: Distribution
    login_for: Callable[[Node, Record], Login]
    transfers: TransferView = NULL_VIEW
    title: str = "Remove nodes"
    # Called for each drained node, with a cluster that no longer contains the node.
    release: Callable[[Lease, Cluster], PhaseRun] | None = None
    joined: Sequence[Node] = ()  # the control-plane nodes that have joined since the inspection

    def run(self, cluster: Cluster) -> PhaseRun:
        """Complete the plan's removals, including interrupted ones, except for nodes still in service. Raises KubernetesError."""
        serving = {node.name for node in cluster.nodes}
        if list_moved_volumes(cluster.record) and find_working_server(cluster):  # needed even after a removal was cancelled
            from sloth.phases.volumes.migration.migrate import resolve_interrupted_moves

            cluster = yield from resolve_interrupted_moves(cluster)
        return (yield from self.remove([lease for lease in cluster.plan.remove if lease.name not in serving], cluster))

    def remove(self, leases: Sequence[Lease], cluster: Cluster) -> PhaseRun:
        """Remove these nodes in this order. Raises KubernetesError."""
        names = [lease.name for lease in leases]
        yield from refuse_protected_nodes(names, cluster)
        if any(cluster.record.node(name).successors for name in names):  # `Leases` marks only nodes without successors
            cluster = replace(cluster, record=(yield UpdateRecord(change=partial(mark_leaving, names=names))))
        for done, lease in enumerate(leases):
            server = find_working_server(_without_nodes(cluster, names)) or next(iter(self.joined), None)
            if server:
                cluster = yield from self._remove_from_kubernetes(server, lease, names[done:], cluster, is_first=not done)
            elif cluster.record.node(lease.name).joined:
                raise KubernetesError(
                    "kubernetes/no-server",
                    f"cannot remove {lease.name}: no control-plane node responds, so it cannot be drained",
                    hint="sloth status",
                )
            yield DeleteMachines(provider=lease.provider, names=(lease.name,))
            if not lease.ordinal:  # an existing host
                yield from clean_removed_host(self.distribution, self.login_for, lease, cluster)
            if server:
                yield from remove_node_from_longhorn(self.distribution, server, lease.name, cluster)
                yield from self._delete_replica_claims(server, lease.name, cluster)
            record = yield UpdateRecord(change=partial(_remove_node_from_record, lease.name))
            cluster = replace(_without_nodes(cluster, [lease.name]), record=record, changed=cluster.changed | {lease.name})
        yield from report_leftover_devices(cluster, leases)
        return cluster

    def _remove_from_kubernetes(
        self, server: Node, lease: Lease, going: Sequence[str], cluster: Cluster, *, is_first: bool
    ) -> PhaseRun:
        """Remove the first node in `going` from Kubernetes and etcd."""
        from sloth.phases.volumes.migration.migrate import DrainUsersLast, migrate_volumes, prepare_moves  # slow to import

        if lease.role == "control-plane":
            yield from guard_and_snapshot(self.distribution, server, [lease.name], cluster)
        # A new server does not exist in a dry run, so the old server's API is used until that server leaves.
        api_server = find_working_server(_without_nodes(cluster, going)) or find_working_server(cluster) or server
        cluster, plan = yield from self._guard_volumes(api_server, going, cluster, is_first=is_first)
        moves = [move for move in plan.moves if move.volume.has_folder_on(lease.name)]
        if moves:
            yield from prepare_moves(moves)
        members = [name for name in going if cluster.record.node(name).joined]
        if is_first and members and len(going) > 1:  # so that no pod moves to a node that leaves next
            yield from self._run_api_request(
                f"cordon {format_short_list(members)}", partial(_cordon_for_removal, members), api_server, cluster
            )
        work = DrainUsersLast(moves) if moves else None
        is_alive = yield from drain_if_alive(self.distribution, api_server, lease.name, cluster, in_turn=True, work=work)
        if moves:
            cluster = yield from migrate_volumes(moves, plan.sources[lease.name], self.transfers, cluster)
        if is_alive or _list_rebuilt_volumes(lease.name, cluster):
            cluster = yield from guard_new_volumes(self.distribution, api_server, lease.name, cluster)
        cluster = _without_nodes(cluster, [lease.name])
        if self.release:
            cluster = yield from self.release(lease, cluster)
        yield Each(title=f"remove {lease.name}", scripts={server.name: self.distribution.evict(server, lease.name, cluster)})
        return cluster

    def _guard_volumes(
        self, server: Node, names: Sequence[str], cluster: Cluster, *, is_first: bool
    ) -> Generator[PhaseRequest, Any, tuple[Cluster, MovePlan]]:
        """Plan the volume moves, and refuse to continue if a volume cannot move and its loss was not accepted.

        This runs before each drain, because a node may have received a volume since the last check.
        """
        from sloth.phases.volumes.migration.move_plan import describe_departure, plan_moves

        volumes = yield from find_volumes_at_risk(self.distribution, server, names, cluster)
        rebuilt = [volume for volume in volumes if volume.is_rebuilt]
        earlier = [volume for volume in cluster.rebuilt_volumes if volume not in volumes]
        cluster = replace(cluster, rebuilt_volumes=(*earlier, *rebuilt))
        volumes = [volume for volume in volumes if not volume.is_rebuilt]
        plan = yield from plan_moves(volumes, [describe_departure(names, cluster)], self.login_for, cluster)
        try:
            return (yield from accept_loss(plan.list_unmoved_volumes(volumes), cluster, list(plan.obstacles.values()))), plan
        except KubernetesError as error:
            if error.code == "volumes/would-be-lost":
                if not is_first:
                    yield from self._run_api_request(
                        f"uncordon {format_short_list(names)}", partial(_undo_removal_cordons, names), server, cluster
                    )
                yield UpdateRecord(change=partial(_clear_leaving_marks, cluster.spec, names))
            raise

    def _delete_replica_claims(self, server: Node, name: str, cluster: Cluster) -> Generator[PhaseRequest, Any, None]:
        """Delete the PVCs of a node that has left, so that their controllers build new copies on other nodes."""
        if volumes := _list_rebuilt_volumes(name, cluster):
            from sloth.phases.await_and_rebuild_volume_copies import delete_spare_copies  # slow to import

            yield from self._run_api_request(
                f"delete the copies of {name}", partial(delete_spare_copies, volumes), server, cluster
            )

    def _run_api_request(
        self, title: str, work: Callable[..., bool], server: Node, cluster: Cluster
    ) -> Generator[PhaseRequest, Any, None]:
        order = build_api_request(title, server, cluster, work, awaits=True)
        yield (yield from with_kubeconfig(order, self.distribution, cluster))


def _list_rebuilt_volumes(name: str, cluster: Cluster) -> list[Volume]:
    return [volume for volume in cluster.rebuilt_volumes if name in volume.nodes]


def _without_nodes(cluster: Cluster, names: Collection[str]) -> Cluster:
    return replace(
        cluster,
        nodes=tuple(node for node in cluster.nodes if node.name not in names),
        facts={name: fact for name, fact in cluster.facts.items() if name not in names},
        silent={name: error for name, error in cluster.silent.items() if name not in names},
        waiting={name: what for name, what in cluster.waiting.items() if name not in names},
    )


def _remove_node_from_record(name: str, record: Record) -> Record:
    return without_moves_from(record, name).without_node(name)


def _cordon_for_removal(names: Sequence[str], client: Client, _say: object) -> bool:
    client.maintenance.wait_for_api()
    return sum(client.maintenance.hold(name, _CORDON_REASON) for name in _read_cordon_reasons(client, names)) > 0


def _undo_removal_cordons(names: Sequence[str], client: Client, _say: object) -> bool:
    """Uncordon only the nodes that were cordoned for the removal."""
    return sum(client.uncordon(name) for name, why in _read_cordon_reasons(client, names).items() if why == _CORDON_REASON) > 0


def _read_cordon_reasons(client: Client, names: Sequence[str]) -> dict[str, str]:
    """Map each given node that still exists in Kubernetes to the reason for which sloth cordoned it."""
    resource = client.resource("nodes")
    items = client.look_up((resource, "", name) for name in names)
    return {
        item["metadata"]["name"]: (item["metadata"].get("annotations") or {}).get(CORDONED_ANNOTATION, "")
        for item in items
        if item
    }


def _clear_leaving_marks(spec: ClusterSpec, names: Sequence[str], record: Record) -> Record:
    """Clear the nodes' `leaving` marks if the spec would remove the nodes even without the marks.

    The user can then keep the nodes by undoing the edit of the spec.
    """
    unmarked = record
    for name in names:
        unmarked = unmarked.with_node(name, leaving=False)
    by_spec = {lease.name for lease in list_leaving_nodes(spec, unmarked)}
    waiting = {name for name in by_spec if record.node(name).successors}
    return unmarked if by_spec - waiting <= set(names) <= by_spec else record
