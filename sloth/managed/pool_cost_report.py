"""Reports the cost of a managed cluster's pools, and of their fallback sizes."""

from __future__ import annotations

from collections.abc import Generator, Mapping, Sequence
from dataclasses import replace
from typing import Any

from sloth.clouds.bill_items_and_substitute_size import make_bill_item
from sloth.clouds.match_pool_to_catalogue import Placement
from sloth.managed.saved_pool_layout import Layout, find_service_and_cloud, read_layout
from sloth.model.cloud_plugin_types import PriceList, Wanted
from sloth.model.cluster_run_snapshot import Cluster
from sloth.model.cost_estimate import Bill, BillItem
from sloth.model.managed_cluster_types import NodePool
from sloth.model.phase_and_request_types import AtService, PhaseRequest
from sloth.phases.machines.announce_costs import Fallback, announce_fallbacks, announce_purchase


def announce_bill(cluster: Cluster, layout: Layout) -> Generator[PhaseRequest, Any, Bill | None]:
    """Report the cost of the layout's new machines, and return the bill. Return None if no machine is added or removed."""
    running = {pool.name: pool.count for pool in cluster.seen.cluster.pools} if cluster.seen.cluster else {}
    before = [replace(pool, count=running[pool.name]) for pool in read_layout(cluster.record).pools if pool.name in running]
    staying = {pool.name: pool for pool in (*layout.staying, layout.rotated) if pool}
    after = [_with_scaled_count(pool, running.get(name, 0)) for name, pool in staying.items()]
    counts = {(pool.name, pool.size): pool.count for pool in before}
    if counts == {(pool.name, pool.size): pool.count for pool in after}:
        return None
    prices = yield from _read_prices([*before, *after])
    provider = find_service_and_cloud(cluster.spec)[1].name

    def list_items(pools: Sequence[NodePool]) -> list[BillItem]:
        return [make_bill_item(cluster.spec, provider, pool.name, _build_placement(pool, prices), pool.count) for pool in pools]

    growth = [replace(pool, count=max(0, pool.count - counts.get((pool.name, pool.size), 0))) for pool in after]
    yield from announce_purchase(cluster, list_items(growth))
    return Bill(before=list_items(before), after=list_items(after))


def announce_fallback_sizes(pools: Sequence[NodePool], wanted: Mapping[str, str]) -> Generator[PhaseRequest, Any, None]:
    """Report the pools that did not get their preferred size. `wanted` maps pool names to preferred sizes."""
    pairs = [(replace(pool, size=wanted[pool.name]), pool) for pool in pools if pool.size != wanted[pool.name]]
    if not pairs:
        return
    prices = yield from _read_prices([pool for pair in pairs for pool in pair])
    fallbacks = [
        Fallback(
            name=f"pool {pool.name}",
            reason=f"no capacity for {first.size}; trying {pool.size}",
            placement=_build_placement(pool, prices),
            wanted_price=_build_placement(first, prices).get("price"),
        )
        for first, pool in pairs
    ]
    yield from announce_fallbacks(fallbacks)


def _with_scaled_count(pool: NodePool, running: int) -> NodePool:
    """Set the count of an autoscaled pool to its number of running machines, within the pool's limits."""
    return pool if pool.most is None else replace(pool, count=min(max(running, pool.count), pool.most))


def _read_prices(pools: Sequence[NodePool]) -> Generator[PhaseRequest, Any, PriceList]:
    wanted = Wanted(sizes=tuple(pool.size for pool in pools), locations=tuple(pool.locations[0] for pool in pools), images=())
    prices: PriceList = yield AtService(lambda service: service.prices(wanted))
    return prices


def _build_placement(pool: NodePool, prices: PriceList) -> Placement:
    placement = {"pool": pool.pool, "size": pool.size, "location": ", ".join(pool.locations), "spot": pool.spot}
    return {**placement, **prices.quote(pool.size, pool.locations[0], spot=pool.spot)}  # its zones are in one region
