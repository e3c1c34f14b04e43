"""Queries Azure for a cluster's resources and for the regions, zones and images that the subscription can use."""

from __future__ import annotations

import re
from collections.abc import Iterator, Sequence
from dataclasses import replace
from functools import partial
from ipaddress import IPv4Network
from typing import Any

from pulumi_azure import compute, core, network

from sloth.api import (
    CLUSTER_TAG,
    FOREIGN_ID,
    ID_TAG,
    NODE_TAG,
    Catalogue,
    Cloud,
    ClusterSpec,
    Found,
    Machine,
    Size,
    Wanted,
    answers,
    one,
    reached,
)

from . import zone_of
from .groups import unseen_in
from .program import ZONE_TAG

_KINDS: dict[str, tuple[Any, str]] = {  # type of resource -> kind, type token
    "microsoft.compute/virtualmachines": ("server", "compute/linuxVirtualMachine:LinuxVirtualMachine"),
    "microsoft.compute/disks": ("volume", "compute/managedDisk:ManagedDisk"),
    "microsoft.compute/availabilitysets": ("placement group", "compute/availabilitySet:AvailabilitySet"),
    "microsoft.network/virtualnetworks": ("network", "network/virtualNetwork:VirtualNetwork"),
    "microsoft.network/networksecuritygroups": ("firewall", "network/networkSecurityGroup:NetworkSecurityGroup"),
    "microsoft.network/networkinterfaces": ("interface", "network/networkInterface:NetworkInterface"),
    "microsoft.network/publicipaddresses": ("address", "network/publicIp:PublicIp"),
    "microsoft.network/natgateways": ("gateway", "network/natGateway:NatGateway"),
    "microsoft.network/loadbalancers": ("load balancer", "lb/loadBalancer:LoadBalancer"),
}
_GROUP, _SUBNET = "azure:core/resourceGroup:ResourceGroup", "azure:network/subnet:Subnet"
_OTHER = ("resource", "")
_SHARED = ("network", "firewall", "services", "spread", "nat", "nat-address", "balancer", "balancer-address")  # as in program.py
_NOT_FOUND = "NotFound|not found"
_NO_REGION = f"{_NOT_FOUND}|no location was found"  # terraform-provider-azurerm, location_data_source.go
_NO_IMAGE = f"{_NOT_FOUND}|could not find image|no images available"  # terraform-provider-azurerm, platform_image_data_source.go


def survey(cloud: Cloud, spec: ClusterSpec) -> list[Found]:
    """List all resources in the cluster's resource group, if the group has the cluster's tag."""
    name = f"{spec.name}-group"
    group = one(_NOT_FOUND, core.get_resource_group, name=name)
    if group is None or (group.tags or {}).get(CLUSTER_TAG) != spec.name:
        return []
    # Without a filter for tags: the group can only be deleted with all that is in it.
    items = core.get_resources(resource_group_name=name).resources
    servers = _filter_by_kind("server", items)
    asked = {item.id: partial(compute.get_virtual_machine, name=item.name, resource_group_name=name) for item in servers}
    states = answers(asked, _NOT_FOUND)
    machines = reached({item.id: _build_machine(cloud, item, states[item.id]) for item in servers if item.id in states})
    own = Found(kind="group", id=group.id, name=name, token=_GROUP, cluster_id=group.tags.get(ID_TAG, ""), reusable=True)
    found = [_found(item, spec.name, group.id, machines.get(item.id)) for item in items]
    found = [item for item in found if item.kind != "server" or item.machine]  # the list still has deleted ones
    return [own, *_find_subnets(name, items), *_with_system_disks(spec.name, found), *unseen_in(name, group.id)]


def _with_system_disks(cluster: str, found: Sequence[Found]) -> Iterator[Found]:
    """Give each system disk, which may have no tags, the owner of its machine."""
    servers = {f"{cluster}-{item.node}-disk": item for item in found if item.kind == "server" and item.node}
    for item in found:
        if item.kind == "volume" and (server := servers.get(item.name)):
            yield replace(item, node=server.node, parent=server.id, cluster_id=None, external=False)
        else:
            yield item


def _filter_by_kind(kind: str, items: Sequence[Any]) -> list[Any]:
    return [item for item in items if _KINDS.get(item.type.lower(), _OTHER)[0] == kind]


def _find_subnets(group: str, items: Sequence[Any]) -> list[Found]:
    """List the subnets of the networks in `items`, because Azure's resource list omits subnets."""
    nets = {
        item.id: partial(network.get_virtual_network, name=item.name, resource_group_name=group)
        for item in _filter_by_kind("network", items)
    }
    return [
        Found(kind="subnet", id=f"{net.id}/subnets/{subnet}", name=subnet, token=_SUBNET, parent=ident)
        for ident, net in answers(nets, _NOT_FOUND).items()
        for subnet in net.subnets
    ]


def catalogue(cloud: Cloud, spec: ClusterSpec, wanted: Wanted) -> Catalogue:
    """Return the regions with their zones, and the images. Pulumi reports no prices or quotas, and sizes are not verified."""
    regions = sorted({cloud.region(location) for location in wanted.locations})
    locations = answers({region: partial(core.get_location, location=region) for region in regions}, _NO_REGION)
    known = {region: [row.logical_zone for row in item.zone_mappings or ()] for region, item in locations.items()}
    places = {*known, *(f"{region}-{zone}" for region, zones in known.items() for zone in zones)}
    sizes = {name: _parse_size_name(name) for name in wanted.sizes}
    names = cloud.image_names(wanted, sizes, every=True) if known else {}
    images = answers({key: _build_image_query(name, next(iter(known))) for key, name in names.items()}, _NO_IMAGE)
    return Catalogue(
        locations=frozenset(places) or frozenset({"none"}),
        sizes=sizes,
        images={name: _format_image_urn(item) for name, item in images.items()},
    )


def network_problems(cloud: Cloud, spec: ClusterSpec) -> Iterator[str]:
    """Compare the existing network and subnet with the spec."""
    existing = cloud.options(spec)["existing"]
    group, name = existing["resourceGroup"], existing["network"]
    subnet = one(_NOT_FOUND, network.get_subnet, name=existing["subnet"], virtual_network_name=name, resource_group_name=group)
    if subnet is None:
        yield f"subnet {existing['subnet']} of the network {name} was not found in the resource group {group}"
        return
    region = network.get_virtual_network(name=name, resource_group_name=group).location
    if region != cloud.region(cloud.places(spec)[0]):
        yield f"network {name} is in {region}, the nodes are in {cloud.places(spec)[0]}"
    for prefix in subnet.address_prefixes:
        if ":" not in prefix and not IPv4Network(prefix).subnet_of(IPv4Network(cloud.cidr(spec), strict=False)):
            yield f"subnet {subnet.name} has {prefix}, which is outside spec.providers.azure.network"


def _build_machine(cloud: Cloud, item: Any, state: Any) -> Machine:
    tags = item.tags or {}
    location = tags.get(ZONE_TAG, item.location)
    return cloud.machine(
        tags.get(NODE_TAG, item.name),
        item.id,
        address=state.public_ip_address,
        private=state.private_ip_address,
        network=item.resource_group_name,
        running=state.power_state in ("running", "starting"),
        region=cloud.region(location),
        zone=location if zone_of(location) else "0",  # as Azure's own controller says it
    )


def _found(item: Any, cluster: str, group: str, machine: Machine | None) -> Found:
    kind, token = _KINDS.get(item.type.lower(), _OTHER)
    tags = item.tags or {}
    found = Found(kind=kind, id=item.id, name=item.name, token=token and f"azure:{token}", machine=machine, parent=group)
    # A policy may hand the group's tags down to all that is in it. The group has no node's tag.
    is_declared = NODE_TAG in tags or item.name in {f"{cluster}-{part}" for part in _SHARED}
    if token and tags.get(CLUSTER_TAG) == cluster and is_declared:
        return replace(found, node=tags.get(NODE_TAG, ""), cluster_id=tags.get(ID_TAG, ""))
    if item.type.lower().endswith("/managedclusters") and tags.get(CLUSTER_TAG) == cluster:  # a namesake at AKS has the group
        return replace(found, cluster_id=FOREIGN_ID)
    # Azure's controller manager names its load balancers after the cluster, and tags the addresses that it creates.
    # Users keep one by removing the Service's tag (cloud-provider-azure, serviceOwnsPublicIP).
    its_balancer = kind == "load balancer" and item.name in (cluster, f"{cluster}-internal")
    its_address = kind == "address" and tags.get("k8s-azure-cluster-name") == cluster and tags.get("k8s-azure-service")
    return replace(found, external=not (its_balancer or its_address))


def _parse_size_name(name: str) -> Size:
    """Parse Azure's naming convention: `Standard_D2ps_v5` has 2 processors, and `p` means Arm."""
    found = re.match(r"[A-Za-z]+_[A-Z]+(?:\d+-)?(\d+)([a-z]*)", name)
    cpus, features = (int(found[1]), found[2]) if found else (0, "")
    return Size(name=name, cpus=cpus, architecture="arm64" if "p" in features else "amd64")


def _build_image_query(image: str, region: str) -> Any:
    """Return a function that looks up an image, given as `PUBLISHER:OFFER:SKU` with or without a version."""
    publisher, offer, sku, version, *_ = [*image.split(":"), "", "", "", ""]
    about = {"publisher": publisher, "offer": offer, "sku": sku, "version": version or None}
    return partial(compute.get_platform_image, location=region, **about)


def _format_image_urn(item: Any) -> str:
    return f"{item.publisher}:{item.offer}:{item.sku}:{item.version}"
