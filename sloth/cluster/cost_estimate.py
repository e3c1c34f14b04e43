"""Estimates a plan's cost from the size and location of each node. For managed clusters, see `sloth.managed.pool_cost_report`."""

from __future__ import annotations

from collections.abc import Collection, Sequence

from sloth import registry
from sloth.clouds.bill_items_and_substitute_size import make_bill_item
from sloth.clouds.choose_size_location_image import catalogue_request
from sloth.clouds.match_pool_to_catalogue import Placement, PoolRequest
from sloth.cluster.change.batches import Batch
from sloth.contracts.cloud_plugin_base import Cloud
from sloth.model.cloud_plugin_types import Wanted
from sloth.model.cluster_run_snapshot import Cluster
from sloth.model.cost_estimate import Bill, BillItem, describe_total
from sloth.model.node import Lease
from sloth.model.plan import SERVER
from sloth.model.spec import ClusterSpec, PoolSpec
from sloth.model.text_formatting import pluralize
from sloth.model.up_plan import UpPlan
from sloth.runtime.pulumi import query_prices


def build_bill(plan: UpPlan, before: Cluster, after: Cluster, batches: Sequence[Batch]) -> Bill | None:
    """Return the cost before and after the plan, or None if no paid machine is created, replaced or deleted.

    `after` is the cluster at the end of the first batch.
    """
    changes = [each for each in plan.machines if each.kind == SERVER and each.action in ("create", "replace", "delete")]
    if not changes:
        return None
    first_actions = {change.node: change.action for change in reversed(changes)}
    existing = [lease for lease in before.record.leases if first_actions.get(lease.name) != "create"]
    unplaced = {name for batch in batches[1:] for name in batch.plan.add}
    bill = Bill(before=_list_bill_items(before, existing), after=_list_bill_items(after, batches[-1].plan.leases, unplaced))
    return bill if bill.select(first_actions) else None


def describe_max_pool_cost(spec: ClusterSpec, pool: PoolSpec) -> str:
    """Describe the monthly cost of an autoscaled pool at its maximum size."""
    provider, placement = registry.provider(pool.provider), {}
    if isinstance(provider, Cloud):
        placement = dict(_with_price(provider, spec, _predict_placement(provider, spec, pool.name, "")))
    item = make_bill_item(spec, pool.provider, pool.name, {**placement, "pool": pool.name}, pool.most)
    return f"Pool {pool.name} can grow to {pluralize(pool.most, 'node')}: {describe_total([item], ' a month')}."


def _list_bill_items(cluster: Cluster, leases: Sequence[Lease], unplaced: Collection[str] = ()) -> list[BillItem]:
    """List the bill items for all cloud machines, and for other machines whose pool sets a `price`."""
    items = []
    for lease in leases:
        provider = registry.provider(lease.provider)
        placement = cluster.record.placements(lease.provider).get(lease.name, {})
        if isinstance(provider, Cloud):
            if lease.name in unplaced:
                placement = _predict_placement(provider, cluster.spec, lease.pool, placement.get("location", ""))
            placement = _with_price(provider, cluster.spec, placement)
        item = make_bill_item(cluster.spec, lease.provider, lease.name, {**placement, "pool": lease.pool})
        if item.price is not None or (placement and isinstance(provider, Cloud)):
            items.append(item)
    return items


def _predict_placement(cloud: Cloud, spec: ClusterSpec, pool: str, location: str) -> Placement:
    """Predict the size and location of a machine that a later batch will create.

    The prediction is the first available size, in the node's location if the node already has a location.
    """
    request = PoolRequest.of(cloud, spec, spec.pool(pool))
    location = location if location in request.locations else request.locations[0]
    listed = query_prices(cloud, spec, catalogue_request(cloud, spec)).sizes
    size = next((name for name in request.sizes if name in listed and listed[name].is_offered(location)), request.sizes[0])
    return {"size": size, "location": location, "spot": request.is_spot}


def _with_price(cloud: Cloud, spec: ClusterSpec, placement: Placement) -> Placement:
    """Add the cloud's current price to a machine's placement (its size and location) if no price was saved."""
    if "price" in placement or "size" not in placement or placement.get("spot"):
        return placement
    size, location = placement["size"], placement["location"]
    prices = query_prices(cloud, spec, Wanted(sizes=(size,), locations=(location,), images=()))
    return {**placement, **prices.quote(size, location)}
