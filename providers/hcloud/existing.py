"""Checks an existing network. Calls Hetzner's API directly, because no SDK function lists subnets or routes."""

from __future__ import annotations

from collections.abc import Iterator
from ipaddress import ip_network
from urllib.parse import quote

from sloth.api import ANYWHERE, CLUSTER_TAG, Cloud, CloudReader, ClusterSpec

from .drift import get_json
from .program import LABELS


def find_problems(cloud: Cloud, spec: ClusterSpec, reader: CloudReader) -> Iterator[str]:
    """Compare the network with the spec. Raises LookupError."""
    existing = cloud.options(spec)["existing"]
    name = existing["network"]
    networks = get_json(reader, f"networks?name={quote(name)}")["networks"]
    if not networks:
        yield f"network {name} was not found"
        return
    network = networks[0]
    if ip_network(network["ip_range"]) != ip_network(cloud.cidr(spec), strict=False):
        yield f"network {name} has {network['ip_range']}, but spec.providers.hcloud.network is {cloud.cidr(spec)}"
    if network["labels"].get(LABELS[CLUSTER_TAG]) == spec.name:
        yield f"network {name} has the label of a cluster {spec.name}, and would be deleted with this one"
    zone = cloud.region(cloud.places(spec)[0])
    usable = [each["ip_range"] for each in network["subnets"] if each["network_zone"] == zone and each["type"] != "vswitch"]
    for field in ("subnet", "balancerSubnet"):
        if field in existing and existing[field] not in usable:
            yield f"{field} {existing[field]} was not found; in {zone}, network {name} has {', '.join(usable) or 'none'}"
    has_private_nodes = any(pool.options.get("public") is False for pool in cloud.pools(spec))
    if has_private_nodes and all(route["destination"] != ANYWHERE[0] for route in network["routes"]):
        yield f"network {name} has no route {ANYWHERE[0]} to a NAT gateway, which private nodes need"
