"""Reads the prices of Hetzner's server types. The field names follow hetznercloud/hcloud-go, package `schema`."""

from __future__ import annotations

from collections.abc import Callable
from typing import Any

from sloth.api import Catalogue, Size

API = "https://api.hetzner.cloud/v1"


def price_list(get: Callable[[str, str], Any]) -> Catalogue:
    """Return the server types with their monthly prices, without tax."""
    sizes = {}
    for item in get(f"{API}/server_types?per_page=50", "HCLOUD_TOKEN")["server_types"]:
        gone = {each["name"] for each in item.get("locations", ()) if each.get("deprecation") or each.get("available") is False}
        prices = {each["location"]: float(each["price_monthly"]["net"]) for each in item["prices"]}
        sizes[item["name"]] = Size(
            name=item["name"],
            cpus=int(item["cores"]),
            memory=int(item["memory"] * 1024),
            architecture="arm64" if item["architecture"] == "arm" else "amd64",
            locations=frozenset(prices.keys() - gone or {"none"}),  # empty would mean everywhere
            prices=prices,
        )
    currency = get(f"{API}/pricing", "HCLOUD_TOKEN")["pricing"]["currency"]
    return Catalogue(locations=frozenset(), sizes=sizes, images={}, currency=currency)
