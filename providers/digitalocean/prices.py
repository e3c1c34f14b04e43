"""Reads the prices of Droplet sizes. The field names follow digitalocean/godo, sizes.go."""

from __future__ import annotations

from collections.abc import Callable
from typing import Any

from sloth.api import Catalogue, Size

API = "https://api.digitalocean.com/v2"


def price_list(get: Callable[[str, str], Any]) -> Catalogue:
    """Return the sizes with their monthly prices in US dollars, without tax."""
    sizes = {}
    for item in get(f"{API}/sizes?per_page=200", "DIGITALOCEAN_TOKEN")["sizes"]:
        prices = dict.fromkeys(item["regions"] if item["available"] else (), float(item["price_monthly"]))
        sizes[item["slug"]] = Size(
            name=item["slug"],
            cpus=int(item["vcpus"]),
            memory=int(item["memory"]),
            locations=frozenset(prices or {"none"}),
            prices=prices,
            usual_price=float(item["price_monthly"]),
        )
    return Catalogue(locations=frozenset(), sizes=sizes, images={}, currency="USD")
