"""Prices of machines, from the public files behind aws.amazon.com/ec2/pricing/on-demand.

The Price List API needs signed requests, and its file for one region has hundreds of megabytes.
"""

from __future__ import annotations

from collections.abc import Callable
from typing import Any
from urllib.parse import quote

API = "https://b0.p.awsstatic.com"
_ON_DEMAND = "pricing/2.0/meteredUnitMaps/ec2/USD/current/ec2-ondemand-without-sec-sel"


def hourly(get: Callable[[str, str], Any], region: str, size: str) -> float | None:
    """Return the hourly on-demand price of a Linux instance in US dollars, or None if the price is unknown."""
    names = {place["code"]: place["name"] for place in get(f"{API}/locations/1.0/aws/current/locations.json", "").values()}
    if region not in names:
        return None
    rates = get(f"{API}/{_ON_DEMAND}/{quote(names[region])}/Linux/index.json", "")["regions"][names[region]]
    return next((float(rate["price"]) for rate in rates.values() if rate["Instance Type"] == size), None)
