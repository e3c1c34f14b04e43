"""Implements the checks that run before a rolling operation drains any node."""

from __future__ import annotations

from collections.abc import Collection, Mapping, Sequence

from sloth.model.cluster_run_snapshot import Cluster
from sloth.model.finding import Finding
from sloth.model.replicated_volumes import may_have_replicated_volumes
from sloth.model.text_formatting import format_short_list
from sloth.phases.nodes.rolling.build_preflight_findings import build_blocker, build_warning
from sloth.phases.nodes.rolling.read_cluster_status import Budget, Overview
from sloth.phases.nodes.rolling.split_into_batches import PoolLimit, compute_max_unavailable


def check_nodes(
    seen: Overview, names: Mapping[str, str], unreachable: Sequence[str], unit: str, waiting: Sequence[str] = ()
) -> list[Finding]:
    """Check that the nodes in the state are Ready.

    The arguments `names` and `unreachable` are the results of `map_server_addresses` and `list_unreachable_workers`.

    Unreachable nodes that are listed in `waiting` are handled after they return, so they do not block the operation.
    """
    found = []
    for name, address in names.items():
        node = seen.nodes.get(name)
        if name in waiting:
            found.append(build_warning("nodes", f"{name} is unreachable, and is skipped", "sloth health"))
        elif name in unreachable:
            found.append(build_blocker("nodes", f"{name} is unreachable", "sloth status"))
        elif node is None:
            found.append(build_blocker("nodes", f"{name} is not in Kubernetes", "sloth up"))
        elif not node.ready and not node.drained:
            found.append(build_blocker("nodes", f"{name} is not Ready", f"kubectl describe node {name}"))
        elif node.cordoned and not node.drained:
            found.append(build_warning("nodes", f"{name} is cordoned and will stay so", f"sloth nodes uncordon {name}"))
        if name not in unreachable and address and not seen.servers.get(address):
            hint = f"sloth ssh {name} -- journalctl -u {unit} -n 50"
            found.append(build_warning("nodes", f"the API server of {name} is unreachable", hint))
    if not any(node.drained for node in seen.nodes.values()):  # the copy on a drained node returns only if the operation goes on
        found += [build_blocker("volumes", text, "sloth status") for text in seen.missing_copies]
    strangers = [name for name in seen.nodes if name not in names]
    return found + [
        build_warning("nodes", f"{name} is not managed by sloth and keeps its version", f"kubectl describe node {name}")
        for name in strangers
    ]


def check_budgets(budgets: Sequence[Budget], idle: Collection[str] = ()) -> list[Finding]:
    """Report the disruption budgets that would delay a drain.

    A budget blocks the operation only if it never allows an eviction and no operator manages it.

    The budgets in `idle` are skipped, because their pods are not evicted.
    """
    found = []
    operated: dict[str, list[str]] = {}  # grouped by namespace, because Longhorn has a budget for each node
    for each in (budget for budget in budgets if budget.name not in idle):
        namespace, _, name = each.name.partition("/")
        show = f"kubectl -n {namespace} describe poddisruptionbudget {name}"
        if each.operated and each.expected:
            operated.setdefault(namespace, []).append(each.name)
        elif each.never:
            text = f"budget {each.name} never allows an eviction: {each.desired} of {each.expected} must stay"
            found.append(build_blocker("budgets", text, f"relax the budget: {show}"))
        elif not each.allowed and each.expected:
            text = f"budget {each.name} allows no eviction now: {each.healthy} healthy, {each.desired} must stay"
            found.append(build_warning("budgets", text, show))
    for namespace, held in operated.items():
        subject = f"budget {held[0]} allows" if len(held) == 1 else f"budgets {format_short_list(held)} allow"
        text = f"{subject} no eviction now: the drain waits for an operator to release the pods, and stops at its timeout"
        if any(budget.of_longhorn and budget.name in held for budget in budgets):
            text += "; with Longhorn, workers go one at a time"
        found.append(build_warning("budgets", text, f"kubectl -n {namespace} get poddisruptionbudgets"))
    return found


def map_server_addresses(cluster: Cluster) -> Mapping[str, str]:
    """Map each node in the state to its mesh address if it is a control-plane node, or to "" if it is a worker."""
    return {lease.name: lease.mesh_address if lease.role == "control-plane" else "" for lease in cluster.record.leases}


def map_pool_limits(cluster: Cluster, view: Overview) -> Mapping[str, PoolLimit]:
    """Map each worker to its pool, including the pool's limit and the nodes that are unavailable for other reasons."""
    found: dict[str, PoolLimit] = {}
    # Longhorn releases a node only while a schedulable node has a replica, so a batch that contains all replicas of a volume
    # would never finish. A database or an object store can spare only one of its copies.
    alone = any(budget.of_longhorn for budget in view.budgets) or may_have_replicated_volumes(cluster.record.addons)
    for pool in cluster.spec.pools:
        mine = [lease.name for lease in cluster.record.leases if lease.pool == pool.name and lease.role == "worker"]
        away = tuple(name for name in mine if (node := view.nodes.get(name)) and node.away)
        limit = compute_max_unavailable(pool.max_unavailable, len(mine))
        found.update(dict.fromkeys(mine, PoolLimit(name=pool.name, limit=limit, away=away, alone=alone)))
    return found


def check_pool_limits(cluster: Cluster, view: Overview) -> list[Finding]:
    """Warn about the pools that have reached their limit of unavailable nodes."""
    full = {pool.name: pool for pool in map_pool_limits(cluster, view).values() if pool.away and len(pool.away) >= pool.limit}
    return [
        build_warning(
            "disruption",
            (
                f"pool {pool.name} allows {pool.limit} unavailable nodes at once, but {', '.join(pool.away)} "
                f"{'is' if len(pool.away) == 1 else 'are'} already: upgrading one at a time"
            ),
            "sloth status",
        )
        for pool in full.values()
    ]


def list_unreachable_workers(cluster: Cluster) -> list[str]:
    """List the joined workers that are stopped or unreachable."""
    return [name for name in cluster.silent_members if name not in cluster.silent_servers]


def list_unavailable_nodes(cluster: Cluster) -> list[str]:
    """List the nodes in the state that are not running, are unreachable, or have not joined."""
    return [name for name in map_server_addresses(cluster) if cluster.fact(name).get("kube.state") != "joined"]
