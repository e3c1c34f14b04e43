"""Looks up list prices for machines that have no price in the state."""

from __future__ import annotations

from sloth import registry
from sloth.contracts.cloud_plugin_base import Cloud
from sloth.model.cloud_plugin_types import Wanted
from sloth.model.saved_cluster_state import Record
from sloth.model.spec import ClusterSpec
from sloth.runtime.fetch_cloud_prices import find_prices


def add_list_prices(record: Record, spec: ClusterSpec) -> tuple[Record, list[str]]:
    """Return a copy of `record` with list prices in its placements, and notes on prices that could not be read.

    Spot machines have no list price. This call blocks.
    """
    pools = {each.name: each for each in spec.pools if not each.price and not each.options.get("spot")}
    failures: dict[str, str] = {}
    for lease in (each for each in record.leases if each.pool in pools):
        by_node = record.placements(lease.provider)
        placement = by_node.get(lease.name, {})
        if "price" in placement or not {"location", "size"} <= placement.keys() or lease.provider in failures:
            continue
        cloud = registry.provider(lease.provider)
        if not isinstance(cloud, Cloud):
            continue
        prices = find_prices(cloud, spec, Wanted(sizes=(placement["size"],), locations=(placement["location"],), images=()))
        if found := prices.quote(placement["size"], placement["location"]):
            record = record.with_placements(lease.provider, {**by_node, lease.name: {**placement, **found}})
        elif prices.failure:
            failures[lease.provider] = f"The prices of {lease.provider} were not read: {prices.failure}."
    return record, list(failures.values())
