"""Prices of machines. The list is public: learn.microsoft.com/rest/api/cost-management/retail-prices."""

from __future__ import annotations

import re
from collections.abc import Callable
from typing import Any
from urllib.parse import quote

API = "https://prices.azure.com/api"
_OTHER_OFFERS = re.compile("Windows|Spot|Low Priority|Cloud ?Services")


def hourly(get: Callable[[str, str], Any], region: str, size: str) -> float | None:
    """Return the hourly pay-as-you-go price of a Linux machine in US dollars, or None if the price is unknown."""
    fields = {"serviceName": "Virtual Machines", "priceType": "Consumption", "armRegionName": region, "armSkuName": size}
    wanted = " and ".join("{} eq '{}'".format(key, value.replace("'", "''")) for key, value in fields.items())
    for item in get(f"{API}/retail/prices?$filter={quote(wanted)}", "")["Items"]:
        if not _OTHER_OFFERS.search(f"{item['productName']} {item['skuName']}"):
            return float(item["retailPrice"])
    return None
