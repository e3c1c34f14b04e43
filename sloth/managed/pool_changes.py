"""Compares the recorded pools with the spec's pools to find the new, changed, replaced and deleted pools. Pure functions."""

from __future__ import annotations

from collections.abc import Collection, Sequence
from dataclasses import dataclass, replace

from sloth.clouds.enforce_deletion_protection import refuse_if_protected
from sloth.errors import ConfigError, UsageError
from sloth.managed.saved_pool_layout import Layout, build_node_pool, describe_pool, find_service_and_cloud, next_pool_name
from sloth.model.lost_node_hints import REPLACING_DELETES
from sloth.model.managed_cluster_types import NodePool, SeenCluster
from sloth.model.spec import ClusterSpec, PoolSpec

# A change of these restarts every node, also where the cloud's plugin calls it an update: attribute -> field of the spec.
_IMMUTABLE_FIELDS = {
    "size": "size",
    "locations": "location",
    "spot": "spot",
    "public": "public",
    "disk": "",
    "security_groups": "securityGroups",
}


@dataclass(frozen=True, kw_only=True)
class PoolChanges:
    """The next layout, and how it differs from the current layout."""

    layout: Layout
    new: tuple[str, ...]  # pools whose size the cloud must still offer
    losses: tuple[str, ...]  # sentences: the nodes that go, which the user must confirm
    losing: tuple[str, ...] = ()  # pools that stay, and lose nodes


def plan_pool_changes(
    spec: ClusterSpec, layout: Layout, seen: SeenCluster | None, to_replace: Collection[str] = ()
) -> PoolChanges:
    """Compute the next layout from the spec. Raises ConfigError for a change that needs `--replace`, and UsageError."""
    service, cloud = find_service_and_cloud(spec)
    _refuse_unknown_pools(spec, to_replace)
    there = {pool.name: pool for pool in seen.pools} if seen else {}
    # One that was never created has nothing to drain, and can be chosen again.
    pools = {pool.name: pool for pool in layout.pools if pool.name in there}
    leaving = [name for name in layout.leaving if name in pools]
    # A replacement whose new pool was never created starts again from the old one; a pool that is in the spec again stays.
    served = {pool.pool for pool in pools.values() if pool.name not in leaving}
    confirmed = {pool.pool: pool for pool in layout.staying if pool.name not in pools}
    back = {pools[name].pool: name for name in leaving if pools[name].pool in {x.name for x in spec.pools} - served}
    leaving = [name for name in leaving if name not in back.values()]
    current = {pool.pool: pool for pool in pools.values() if pool.name not in leaving}
    halfway = {pools[name].pool for name in leaving}
    new, losses, rotated = [], [], None
    for pool in spec.pools:
        old = current.pop(pool.name, None)
        if old:
            wanted = build_node_pool(cloud, spec, pool, name=old.name, version=old.version, size=old.size)
            fixed = _list_immutable_changes(spec, pool, old, wanted)
            if pool.name == service.inner_pool and (fixed or pool.name in to_replace):
                _check_inner_pool_rotation(spec, pool, fixed, agreed=pool.name in to_replace or layout.rotated == wanted)
                losses += (
                    [] if layout.rotated == wanted else [f"pool {old.name} is drained, then becomes {describe_pool(wanted)}"]
                )
                rotated = wanted
                continue
            again = pool.name in back.keys() & confirmed.keys() and _has_same_immutable_fields(confirmed[pool.name], wanted)
            if fixed and not (pool.name in to_replace or again):
                raise _needs_replace_error(pool.name, fixed)
            if not fixed and not again and (pool.name not in to_replace or pool.name in halfway):
                pools[old.name] = wanted
                losses += _describe_shrinking(wanted, there[old.name].count or old.count)
                continue
            leaving.append(old.name)
        name = next_pool_name(service, pool.name, [*pools, *there])
        pools[name] = build_node_pool(cloud, spec, pool, name=name, version=layout.version)
        new.append(name)
        losses += [f"pool {old.name} is drained and deleted when {name} is Ready: {describe_pool(pools[name])}"] if old else []
    leaving += [pool.name for pool in current.values()]
    losses += [f"pool {pool.name} is no longer in the spec, and is drained and deleted" for pool in current.values()]
    if rotated or set(leaving) - set(layout.leaving):
        refuse_if_protected(spec, "pools cannot be replaced or deleted")
    old_nodes = [(pools[name].pool, there[name].count) for name in leaving]
    sized = tuple(pool if pool.name in leaving else _match_replaced_count(pool, old_nodes) for pool in pools.values())
    changed = replace(layout, pools=sized, leaving=tuple(leaving), rotated=rotated)
    losing = [pool.name for pool in changed.staying if pool.name in there and _describe_shrinking(pool, there[pool.name].count)]
    losing += [rotated.name] if rotated else []
    return PoolChanges(layout=changed, new=tuple(new), losses=tuple(losses), losing=tuple(losing))


def _match_replaced_count(pool: NodePool, old_nodes: Sequence[tuple[str, int]]) -> NodePool:
    """Give an autoscaled pool as many nodes as the pool it replaces until the drain ends, as evicted pods cannot wait."""
    present = max((count for name, count in old_nodes if name == pool.pool), default=0)
    return replace(pool, count=max(pool.count, min(present, pool.most))) if pool.most else pool


def _has_same_immutable_fields(one: NodePool, other: NodePool) -> bool:
    return all(getattr(one, attribute) == getattr(other, attribute) for attribute in (*_IMMUTABLE_FIELDS, "identity"))


def _describe_shrinking(pool: NodePool, present: int) -> list[str]:
    most = pool.most or pool.count
    text = f"pool {pool.name} shrinks from {present} to {most}: the cloud chooses the nodes, and may ignore disruption budgets"
    return [text] if most < present else []


def _list_immutable_changes(spec: ClusterSpec, pool: PoolSpec, old: NodePool, wanted: NodePool) -> list[str]:
    """The spec's fields that differ and cannot change in place."""
    options = spec.providers.get(pool.provider, {})
    found = []
    for attribute, own in _IMMUTABLE_FIELDS.items():
        if getattr(old, attribute) != getattr(wanted, attribute):
            name = own or ("disk" if "disk" in {*options, *pool.options} else "diskSize")
            found.append(f"spec.pools[{pool.name}].{name}" if name in pool.options else f"spec.providers.{pool.provider}.{name}")
    if old.identity != wanted.identity:
        found.append(f"spec.pools[{pool.name}].{find_service_and_cloud(spec)[1].role_field}")
    return found


def _needs_replace_error(pool: str, fields: list[str]) -> ConfigError:
    return ConfigError(
        "managed/pool-fixed",
        f"a change of {', '.join(fields)} needs new nodes in pool {pool}; nothing was changed",
        detail=REPLACING_DELETES,
        where=fields[0],
        hint=f"sloth up --replace {pool}",
    )


def _check_inner_pool_rotation(spec: ClusterSpec, pool: PoolSpec, fixed: list[str], *, agreed: bool) -> None:
    """Check that the nodes of the cluster's built-in pool can be replaced.

    The old and the new built-in pool cannot exist at the same time, so the pods must move to other pools.
    """
    summary = f"pool {pool.name} is part of the cluster"
    if not fixed:
        hint = f"change size or location of pool {pool.name}, then run the same command again"
        raise UsageError("managed/inner-pool", f"{summary}, and gets new nodes only with a change", hint=hint)
    if not any(other.count and not other.taints and not other.options.get("spot") for other in spec.pools if other is not pool):
        hint = "add a pool without taints, then run the same command again"
        raise UsageError("managed/inner-pool", f"{summary}, and no other pool can take its pods meanwhile", hint=hint)
    if not agreed:
        raise _needs_replace_error(pool.name, fixed)


def _refuse_unknown_pools(spec: ClusterSpec, names: Collection[str]) -> None:
    known = [pool.name for pool in spec.pools]
    if unknown := [name for name in names if name not in known]:
        raise UsageError(
            "usage/unknown-pool",
            f"the spec has no pool {', '.join(unknown)}: in a managed cluster, --replace takes pools",
            detail=f"its pools: {', '.join(known)}\n{REPLACING_DELETES}",
            hint=f"sloth up --replace {known[0]}",
        )
