"""Computes which nodes a cluster should have, and which nodes must be added or removed.

The result is a pure function of the spec and the state. Names, mesh addresses and pod networks are assigned once and never
change. New nodes are sorted independently of the order of the pools in the spec file, so the same pools always get the same
addresses.
"""

from __future__ import annotations

from collections.abc import Collection, Iterable, Mapping, Sequence
from dataclasses import dataclass, replace
from itertools import chain, count, islice

from sloth.addon_manager.locate_ingress_controller import find_address_pool
from sloth.backup.query_node_volumes import list_kept_volumes
from sloth.errors import ConfigError
from sloth.mesh.addressing import POD_PREFIX, count_max_nodes, free_mesh_addresses, free_pod_cidrs, is_in_network
from sloth.model.node import Lease
from sloth.model.pending_change import PendingChange
from sloth.model.plan import Plan
from sloth.model.saved_cluster_state import Record
from sloth.model.spec import ClusterSpec, PoolSpec


@dataclass(frozen=True)
class _PlannedNode:
    """A node of a pool, together with its saved addresses if it has any."""

    pool: PoolSpec
    name: str
    ordinal: int
    lease: Lease | None

    @property
    def order(self) -> tuple[bool, str, int, str]:
        """Return the sort key: control-plane nodes first, then by pool and number, regardless of the order in the spec."""
        return (self.pool.role != "control-plane", self.pool.name, self.ordinal, self.name)


def plan_node_changes(spec: ClusterSpec, record: Record, *, awaited: Collection[str] = ()) -> Plan:
    """Compare the nodes in the spec with the nodes in the state. Raises a ConfigError that lists all problems.

    A node whose removal has started is removed even if the spec contains it again, and its number is freed afterwards. New nodes
    first take the reserved names: those of nodes with kept volumes, the `awaited` names, and the names that an unfinished command
    has saved in `record.goal`.
    """
    planned = _plan_nodes(spec, record, awaited)
    kept = [node.lease for node in planned if node.lease]
    made = _allocate_leases([node for node in planned if not node.lease], spec, record)
    found = Plan(
        leases=tuple(node.lease or made[node.name] for node in planned),
        add=tuple(node.name for node in planned if not node.lease),
        keep=tuple(lease.name for lease in kept),
        remove=_list_removed(planned, record),
    )
    return with_removal_order(found, record)


def list_leaving_nodes(spec: ClusterSpec, record: Record) -> tuple[Lease, ...]:
    """List the nodes that `plan_node_changes` would remove.

    This works even if no addresses are left for new nodes. Raises ConfigError.
    """
    return _list_removed(_plan_nodes(spec, record, ()), record)


def is_node_in_spec(spec: ClusterSpec, lease: Lease) -> bool:
    """Return whether the spec still has the node's pool and host, which the phases of `up` need."""
    pools = [pool for pool in spec.pools if pool.name == lease.pool]
    return any(lease.ordinal or any(f"{pool.name}-{host.name}" == lease.name for host in pool.hosts) for pool in pools)


def with_removal_order(nodes: Plan, record: Record) -> Plan:
    """Determine which removals must wait for which new nodes.

    A removal that has started, or that was requested by name, does not wait for a node that an earlier run failed to join.
    """
    members = [lease.name for lease in nodes.remove if record.node(lease.name).joined]
    awaited = {name for member in members for name in record.node(member).successors}
    unasked = any(not record.node(name).leaving for name in members)
    unfinished = {lease.name for lease in nodes.leases if not record.node(lease.name).is_complete} if unasked else set()
    coming = {*nodes.add, *awaited, *unfinished}
    successors = tuple(lease.name for lease in nodes.leases if lease.name in coming)
    if not members or not successors:
        return replace(nodes, later=(), successors=())
    return replace(nodes, later=tuple(members), successors=successors)


def _plan_nodes(spec: ClusterSpec, record: Record, awaited: Collection[str]) -> list[_PlannedNode]:
    goal = record.goal or PendingChange()
    idle = goal.idle_spares
    staying = {lease.name: lease for lease in record.leases if not (record.node(lease.name).leaving or lease.name in idle)}
    leaving = frozenset(lease.name for lease in record.leases) - frozenset(staying)
    by_pool: dict[str, list[Lease]] = {}
    for lease in staying.values():
        by_pool.setdefault(lease.pool, []).append(lease)
    names_with_data = dict.fromkeys([*(kept.copy.node for kept in list_kept_volumes(record)), *awaited, *goal.add])
    first = [name for name in names_with_data if name not in staying and name not in leaving]
    planned = []
    for pool in spec.pools:
        has_address = bool(pool.autoscale) and pool == find_address_pool(spec)
        planned += _plan_pool(pool, by_pool.get(pool.name, []), staying, leaving, first, keeps_first=has_address)
    _raise_problems([*_find_role_changes(planned), *_find_cidr_changes(spec, [node.lease for node in planned if node.lease])])
    return planned


def _list_removed(planned: Sequence[_PlannedNode], record: Record) -> tuple[Lease, ...]:
    names = {node.name for node in planned}
    removed = [lease for lease in record.leases if lease.name not in names]
    _require_control_plane_node(planned, removed, record)
    return tuple(sorted(removed, key=lambda lease: (lease.role == "control-plane", lease.pool, -lease.ordinal, lease.name)))


def with_pool_counts(spec: ClusterSpec, counts: Mapping[str, int]) -> ClusterSpec:
    """Return the spec with each autoscaled pool sized to at least the given count, within the pool's limits."""
    return replace(spec, pools=tuple(replace(pool, count=pool.size(counts.get(pool.name, 0))) for pool in spec.pools))


def _plan_pool(
    pool: PoolSpec,
    have: Sequence[Lease],
    staying: dict[str, Lease],
    leaving: frozenset[str],
    first: Sequence[str],
    *,
    keeps_first: bool,
) -> list[_PlannedNode]:
    """Choose a pool's nodes: the lowest-numbered existing nodes, then the names in `first`, then the lowest free numbers."""
    if pool.hosts:
        names = [f"{pool.name}-{host.name}" for host in pool.hosts]
        return [_PlannedNode(pool, name, 0, staying.get(name)) for name in names if name not in leaving]
    parts = [name.rpartition("-") for name in first]
    awaited = [int(number) for prefix, _, number in parts if prefix == pool.name and number.isdecimal()]
    size = pool.size(len(have) + len(awaited))
    numbered = sorted((lease for lease in have if lease.ordinal), key=lambda lease: lease.ordinal)[:size]
    used = {lease.ordinal for lease in numbered} | set(awaited)
    # With `keeps_first`, DNS records name the pool's first node, so a new node must not take that place.
    start = numbered[0].ordinal if numbered and keeps_first else 1
    free = (n for n in count(start) if n not in used and f"{pool.name}-{n}" not in leaving)
    fresh = [_PlannedNode(pool, f"{pool.name}-{n}", n, None) for n in islice(chain(awaited, free), size - len(numbered))]
    return sorted([*(_PlannedNode(pool, x.name, x.ordinal, x) for x in numbered), *fresh], key=lambda node: node.ordinal)


def _allocate_leases(planned: Sequence[_PlannedNode], spec: ClusterSpec, record: Record) -> dict[str, Lease]:
    """Assign addresses to new nodes. The addresses of leaving nodes are not free until those nodes are gone."""
    addresses = free_mesh_addresses(spec.mesh.cidr, (lease.mesh_address for lease in record.leases))
    pods = free_pod_cidrs(spec.network.pods, (lease.pod_cidr for lease in record.leases))
    made = {}
    for node in sorted(planned, key=lambda node: node.order):
        address, cidr = next(addresses, ""), next(pods, "")
        if not address or not cidr:
            raise _build_no_address_error(node.name, spec, len(record.leases) + len(planned), mesh=not address)
        made[node.name] = Lease(
            name=node.name,
            pool=node.pool.name,
            role=node.pool.role,
            provider=node.pool.provider,
            mesh_address=address,
            pod_cidr=cidr,
            ordinal=node.ordinal,
        )
    return made


def _build_no_address_error(name: str, spec: ClusterSpec, nodes: int, *, mesh: bool) -> ConfigError:
    room = count_max_nodes(spec.mesh.cidr, spec.network.pods)[0 if mesh else 1]
    field, cidr = ("spec.mesh.cidr", spec.mesh.cidr) if mesh else ("spec.network.pods", spec.network.pods)
    what = "addresses for nodes" if mesh else f"pod networks (/{POD_PREFIX}, one per node)"
    return ConfigError(
        "plan/addresses-exhausted",
        f"no address left for {name}: {field} ({cidr}) has {room} {what}, but {nodes} are needed",
        where=field,
        hint=f"choose a larger {field}, or lower a pool's count; nodes release their addresses when `sloth up` has removed them",
    )


def _find_role_changes(planned: Iterable[_PlannedNode]) -> list[ConfigError]:
    return [
        ConfigError(
            "plan/role-changed",
            f"{node.name}: {what} {was} cannot change to {now}, because that would be another machine",
            where=f"spec.pools[{node.pool.name}].{what}",
            hint=f"set {what} of pool {node.pool.name} back to {was}, and add another pool with {what} {now}",
        )
        for node in planned
        if node.lease
        for what, was, now in (("role", node.lease.role, node.pool.role), ("provider", node.lease.provider, node.pool.provider))
        if was != now
    ]


def _find_cidr_changes(spec: ClusterSpec, leases: Iterable[Lease]) -> list[ConfigError]:
    """Return an error for each network that no longer contains the addresses of the existing nodes."""
    problems = []
    held = [(lease.name, lease.mesh_address, lease.pod_cidr) for lease in leases]
    networks = {"spec.mesh.cidr": (spec.mesh.cidr, 1), "spec.network.pods": (spec.network.pods, 2)}
    for field, (cidr, column) in networks.items():
        lost = [row for row in held if not is_in_network(row[column], cidr)]
        if lost:
            problems.append(
                ConfigError(
                    "plan/cidr-changed",
                    f"{field} is now {cidr}, but {lost[0][0]} keeps its address {lost[0][column]}"
                    + (f" (and {len(lost) - 1} more nodes)" if lost[1:] else ""),
                    where=field,
                    hint=f"set {field} back to a network that contains the addresses of all nodes",
                )
            )
    return problems


def _require_control_plane_node(planned: Iterable[_PlannedNode], removed: Iterable[Lease], record: Record) -> None:
    """Refuse to remove all control-plane nodes, unless there is only one and new nodes take over the cluster's data."""
    members = [lease.name for lease in removed if lease.role == "control-plane" and record.node(lease.name).joined]
    servers = [node for node in planned if node.pool.role == "control-plane"]
    is_move = len(members) == 1 and bool(servers)
    if members and not is_move and not any(node.lease for node in servers):
        hosts = sorted(name for name in members if record.node(name).host)
        after_loss = "If the host of {} is lost, give a new one its pool and name, and run `sloth backup restore`."
        raise ConfigError(
            "plan/control-plane-replaced",
            (
                f"no control-plane node would remain: {', '.join(sorted(members))} would be removed, and the cluster's "
                "data with them"
            ),
            detail=after_loss.format(hosts[0]) if hosts else "",
            where="spec.pools",
            hint="keep one of these nodes in the spec until a new one has joined with `sloth up`",
        )


def _raise_problems(problems: Sequence[ConfigError]) -> None:
    if len(problems) == 1:
        raise problems[0]
    if problems:
        raise ConfigError(
            problems[0].code,
            f"{len(problems)} changes of the spec are not possible for existing nodes",
            detail="\n".join(problem.summary for problem in problems),
            where=problems[0].where,
            hint=problems[0].hint,
            problems=tuple(problems),
        )
