"""Reads machine prices from Linode's public price list. The field names follow linode/linodego, types.go."""

from __future__ import annotations

from collections.abc import Callable
from typing import Any

from sloth.api import Catalogue, Size

API = "https://api.linode.com/v4"
_NEEDED = frozenset({"Linodes", "VPCs", "Metadata", "Cloud Firewall"})


def price_list(get: Callable[[str, str], Any]) -> Catalogue:
    """Return the Linode types with their monthly prices in US dollars, without tax."""
    regions = [item["id"] for item in get(f"{API}/regions?page_size=500", "")["data"] if _NEEDED.issubset(item["capabilities"])]
    sizes = {}
    for item in get(f"{API}/linode/types?page_size=500", "")["data"]:
        special = {each["id"]: each["monthly"] for each in item["region_prices"]}
        prices = {name: float(price) for name in regions if (price := special.get(name, item["price"]["monthly"]))}
        sizes[item["id"]] = Size(name=item["id"], cpus=int(item["vcpus"]), memory=int(item["memory"]), prices=prices)
    return Catalogue(locations=frozenset(), sizes=sizes, images={}, currency="USD")
