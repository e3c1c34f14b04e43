"""Reads machine prices from Vultr's public price list. The field `location_cost` lists the regions that cost more."""

from __future__ import annotations

from collections.abc import Callable
from typing import Any

from sloth.api import Catalogue, Size

API = "https://api.vultr.com/v2"


def price_list(get: Callable[[str, str], Any]) -> Catalogue:
    """Return the plans with their monthly prices in US dollars, without tax."""
    sizes = {}
    for item in get(f"{API}/plans?per_page=500", "")["plans"]:
        special = item.get("location_cost") or {}
        prices = {name: float((item | special.get(name, {}))["monthly_cost"]) for name in (*item["locations"], *special)}
        sizes[item["id"]] = Size(
            name=item["id"],
            cpus=int(item["vcpu_count"]),
            memory=int(item["ram"]),
            locations=frozenset(item["locations"] or {"none"}),
            prices=prices,
            usual_price=float(item["monthly_cost"]),
        )
    return Catalogue(locations=frozenset(), sizes=sizes, images={}, currency="USD")
