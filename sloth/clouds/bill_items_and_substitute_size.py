"""Converts placements into bill items, and finds the cheapest substitute for an unavailable size."""

from __future__ import annotations

from collections.abc import Sequence
from itertools import product
from math import inf

from sloth.clouds.match_pool_to_catalogue import Placement, PoolRequest
from sloth.contracts.read_and_check_cloud_settings import words
from sloth.model.cloud_plugin_types import Catalogue, Size
from sloth.model.cost_estimate import BillItem
from sloth.model.host_requirements import get_host_needs
from sloth.model.money import Money, parse_money
from sloth.model.spec import ClusterSpec


def make_bill_item(spec: ClusterSpec, provider: str, name: str, placement: Placement, count: int = 1) -> BillItem:
    """Build the bill item for a placement. The pool's `price` takes precedence over the list price."""
    price, currency = placement.get("price"), placement.get("currency", "")
    if declared := _find_declared_price(spec, placement):
        price, currency = declared.cents / 100, declared.currency
    return BillItem(
        name=name,
        provider=provider,
        size=placement.get("size", ""),
        location=placement.get("location", ""),
        count=count,
        price=price,
        currency=currency,
        spot=bool(placement.get("spot")),
    )


def _find_declared_price(spec: ClusterSpec, placement: Placement) -> Money | None:
    """Return the pool's `price`, unless the machine has another size than the pool's first."""
    pool = next((pool for pool in spec.pools if pool.name == placement.get("pool") and pool.price), None)
    if pool is None:
        return None
    sizes = words(pool.options.get("size") or spec.providers.get(pool.provider, {}).get("size"))
    return None if sizes and placement.get("size", sizes[0]) != sizes[0] else parse_money(pool.price)


def suggest_substitute_size(request: PoolRequest, catalogue: Catalogue, locations: Sequence[str]) -> str:
    """Return a hint that names the cheapest available substitute for the pool's first size, or "" if none is known."""
    stand_ins = _find_substitute_sizes(request, catalogue)
    offers = []
    for size, location in product(stand_ins.values(), locations):
        price = catalogue.prices.find(size.name, location)
        is_on_sale = size.is_offered(location) if price else size.name in request.similar_sizes and location in size.locations
        if is_on_sale:
            offers.append((price or inf, size.name, location))
    if not offers:
        return ""
    price, name, location = min(offers)
    size = stand_ins[name]
    memory = f", {size.memory / 1024:g} GiB" if size.memory else ""
    cost = "price unknown," if price == inf or request.is_spot else f"{price:.2f} {catalogue.prices.currency} a month"
    return f"set {request.paths['size']} to {name} ({size.cpus} CPUs{memory}, {cost} in {location})"


def _find_substitute_sizes(request: PoolRequest, catalogue: Catalogue) -> dict[str, Size]:
    """Return the other sizes that have the same architecture as the pool's first size and are at least as large."""
    sizes = {**catalogue.prices.sizes, **(catalogue.sizes or {})}  # the account's own offer goes before the list
    needs = get_host_needs(request.distribution)
    wanted = sizes.get(request.sizes[0])
    least = (
        needs.get_recommended_capacity(request.pool.role) if wanted else needs.control_plane
    )  # nothing tells how large a retired size was
    wanted = wanted or Size(name=request.sizes[0], architecture=request.architecture)
    return {
        name: size
        for name, size in sizes.items()
        if size.architecture == wanted.architecture and name not in request.sizes
        if size.cpus >= max(wanted.cpus, 1) and size.memory >= wanted.memory
        if (name in request.similar_sizes if request.similar_sizes else size.cpus >= least.cpus and size.memory >= least.memory)
    }
