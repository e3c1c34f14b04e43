"""Queries Vultr for a cluster's resources and for the regions, plans and operating systems that the account can use.

`getInstances` is the only Pulumi function that returns a list. Unlike `getInstance`, it does not query the removed VPC 2.0 API.
The other functions fail unless exactly one resource matches, so other resources are looked up by name.
"""

from __future__ import annotations

from collections.abc import Iterator
from typing import Any

import ediri_vultr as vultr

from sloth.api import CLUSTER_TAG, NODE_TAG, Catalogue, Cloud, ClusterSpec, Found, Size, Wanted, id_among, one

# Image names of the spec -> names in Vultr's list of operating systems.
IMAGES = {
    "debian-12": "Debian 12 x64 (bookworm)",
    "debian-13": "Debian 13 x64 (trixie)",
    "ubuntu-22.04": "Ubuntu 22.04 LTS x64",
    "ubuntu-24.04": "Ubuntu 24.04 LTS x64",
}
_NO_ADDRESS = "0.0.0.0"  # noqa: S104  of a server that is being created


def survey(cloud: Cloud, spec: ClusterSpec) -> list[Found]:
    """List the cluster's resources. Servers are found by tag, and other resources by name."""
    servers = vultr.get_instances(filters=[{"name": "tags", "values": [f"{CLUSTER_TAG}:{spec.name}"]}]).instances
    found = [_describe_server(cloud, spec, item) for item in servers]
    return [*found, *_find_volumes(cloud, spec, {item.node for item in found}), *_find_shared_resources(spec)]


def _describe_server(cloud: Cloud, spec: ClusterSpec, item: Any) -> Found:
    tags = dict(tag.rpartition(":")[::2] for tag in item.tags)
    node = tags.get(NODE_TAG) or item.label.removeprefix(f"{spec.name}-")
    machine = cloud.machine(
        node,
        item.id,
        address="" if item.main_ip == _NO_ADDRESS else item.main_ip,
        private=item.internal_ip,
        network=next(iter(item.vpc_ids), ""),
        running=item.power_status == "running" or item.status == "pending",  # it starts by itself
        region=item.region,  # a region of Vultr is one site
    )
    return _found("server", item.id, item.label, "instance:Instance", node=node, machine=machine, cluster_id=id_among(item.tags))


def _find_volumes(cloud: Cloud, spec: ClusterSpec, existing: set[str]) -> Iterator[Found]:
    for _, node, disk in cloud.disks(spec, existing):
        yield from _find_by_name(
            "volume", "blockStorage:BlockStorage", vultr.get_block_storage, "label", f"{spec.name}-{disk}", node=node
        )


def _find_shared_resources(spec: ClusterSpec) -> Iterator[Found]:
    api, firewall, key, network = (f"{spec.name}-{part}" for part in ("balancer", "firewall", "ssh-key", "network"))
    unwanted = spec.kubernetes.load_balancer != "provider"
    yield from _find_by_name(
        "load balancer", "loadBalancer:LoadBalancer", vultr.get_load_balancer, "label", api, external=unwanted
    )
    yield from _find_by_name("firewall", "firewallGroup:FirewallGroup", vultr.get_firewall_group, "description", firewall)
    yield from _find_by_name("ssh key", "sSHKey:SSHKey", vultr.get_ssh_key, "name", key)
    yield from _find_by_name("network", "vpc:Vpc", vultr.get_vpc, "description", network)


def _find_by_name(kind: Any, token: str, function: Any, field: str, name: str, **more: Any) -> Iterator[Found]:
    """Find the resource whose `field` equals `name`. Names need not be unique, so the result can be marked as ambiguous."""
    matches = one("too many results", lambda: [_find_single_match(function, **{field: name})])
    if matches is None:
        yield _found(kind, "", name, token, ambiguous=True, **more)
    elif matches[0]:
        yield _found(kind, matches[0].id, name, token, **more)


def _found(kind: Any, id_: str, name: str, token: str, **more: Any) -> Found:
    return Found(kind=kind, id=id_, name=name, token=f"vultr:index/{token}", **more)


def catalogue(cloud: Cloud, spec: ClusterSpec, wanted: Wanted) -> Catalogue:
    """Return those regions, plans and operating systems of the spec that exist at Vultr."""
    plans = {name: plan for name in wanted.sizes if (plan := _find_single_match(vultr.get_plan, id=name))}
    systems = {name: found for name in wanted.images if (found := _find_operating_system(name))}
    return Catalogue(
        locations=frozenset(name for name in wanted.locations if _find_single_match(vultr.get_region, id=name)),
        sizes={name: _describe_size(name, plan) for name, plan in plans.items()},
        images={name: str(found.id) for name, found in systems.items()},
        currency="USD",
    )


def _describe_size(name: str, plan: Any) -> Size:
    return Size(name=name, cpus=plan.vcpu_count, memory=plan.ram, locations=frozenset(plan.locations or {"none"}))


def _find_operating_system(name: str) -> Any:
    """An operating system by its name in the spec, or by its number at Vultr."""
    return (
        _find_single_match(vultr.get_os, id=name)
        if name.isdigit()
        else _find_single_match(vultr.get_os, name=IMAGES.get(name, name))
    )


def _find_single_match(function: Any, **criteria: str) -> Any:
    """Call a lookup function, and return its only match or None. Several matches and other problems raise an error."""
    filters = [{"name": name, "values": [value]} for name, value in criteria.items()]
    return one("no results were found", function, filters=filters)
