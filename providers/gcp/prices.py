"""Prices of machines, from the Cloud Billing Catalog API (services.skus.list), which prices processors and memory apart."""

from __future__ import annotations

import re
from collections.abc import Callable, Iterator
from typing import Any
from urllib.parse import quote

API = "https://cloudbilling.googleapis.com/v1"
_COMPUTE_ENGINE = "6F81-5844-456A"
_GIB_PER_CPU = {"standard": 4, "highmem": 8, "highcpu": 1}  # in the series below; others have other ratios


def hourly(get: Callable[[str, str], Any], region: str, size: str) -> float | None:
    """Return the hourly on-demand price in US dollars, without sustained use discounts, or None if the price is unknown."""
    shape = re.fullmatch(r"(e2|n2d?|t2[ad])-(standard|highmem|highcpu)-(\d\d?)", size)
    if not shape:
        return None
    rates = {}
    for sku in _list_skus(get):
        part = re.match(rf"{shape[1].upper()}(?: AMD| Arm)? Instance (Core|Ram) running in ", sku["description"])
        if part and region in sku["serviceRegions"]:
            price = sku["pricingInfo"][0]["pricingExpression"]["tieredRates"][-1]["unitPrice"]
            rates[part[1]] = int(price.get("units", 0)) + int(price.get("nanos", 0)) / 1e9
        if len(rates) == 2:
            return int(shape[3]) * (rates["Core"] + _GIB_PER_CPU[shape[2]] * rates["Ram"])
    return None


def _list_skus(get: Callable[[str, str], Any], token: str = "") -> Iterator[Any]:
    page = get(f"{API}/services/{_COMPUTE_ENGINE}/skus?pageToken={quote(token)}", "GOOGLE_OAUTH_ACCESS_TOKEN")
    yield from page["skus"]
    if page.get("nextPageToken"):
        yield from _list_skus(get, page["nextPageToken"])
