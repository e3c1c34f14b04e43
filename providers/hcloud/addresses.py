"""Keeps the primary IP that a server was created with.

sloth uses the API directly, because the Pulumi plugin powers a server off to change the server's `publicNets`.
"""

from __future__ import annotations

import json
from collections.abc import Mapping

from sloth.api import AddressRules, CloudPlan, CloudReader, PublicAddress, ServerPlan

from .drift import get_api_url_and_headers, get_json
from .program import build_labels


def _build_tags(plan: CloudPlan, server: ServerPlan) -> Mapping[str, str]:
    return build_labels(plan, server.name)


def _keep_primary_ip(reader: CloudReader, address: PublicAddress, name: str, tags: Mapping[str, str]) -> None:
    """Set the labels and turn off `auto_delete` in one request, so that no address survives without labels."""
    url, headers = get_api_url_and_headers(reader)
    body = json.dumps({"name": name, "labels": dict(tags), "auto_delete": False}).encode()
    answer = reader.send("PUT", f"{url}/primary_ips/{address.id}", {**headers, "Content-Type": "application/json"}, body)
    if answer.status != 200:
        raise LookupError(f"HTTP {answer.status}: {answer.body.decode(errors='replace')[:300]}")


def _read_price(reader: CloudReader, location: str) -> tuple[float, str]:
    pricing = get_json(reader, "pricing")["pricing"]
    prices = {each["location"]: each for kind in pricing["primary_ips"] if kind["type"] == "ipv4" for each in kind["prices"]}
    return round(float(prices[location]["price_monthly"]["net"]), 2), pricing["currency"]


RULES = AddressRules(
    adopts=True, tags=_build_tags, price=_read_price, release="hcloud primary-ip delete {id}", save=_keep_primary_ip
)
