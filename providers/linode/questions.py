"""Queries Linode for a cluster's resources and for the regions, types and images that the account can use."""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Mapping
from typing import Any

import pulumi_linode as linode

from sloth.api import CLUSTER_TAG, NODE_TAG, Catalogue, Cloud, ClusterSpec, Found, Size, Wanted, id_among

from .program import fit, format_tag, public

_TOKENS = {
    "server": "linode:index/instance:Instance",
    "network": "linode:index/vpc:Vpc",
    "subnet": "linode:index/vpcSubnet:VpcSubnet",
    "firewall": "linode:index/firewall:Firewall",
    "placement group": "linode:index/placementGroup:PlacementGroup",
    "load balancer": "linode:index/nodeBalancer:NodeBalancer",
    "volume": "linode:index/volume:Volume",
}
# What a region must be able to do, and what it must for types of a class.
_REQUIRED_CAPABILITIES = frozenset({"Linodes", "VPCs", "Metadata", "Cloud Firewall"})
_CAPABILITY_BY_CLASS = {"gpu": "GPU Linodes", "premium": "Premium Plans", "accelerated": "NETINT Quadra T1U"}


def survey(cloud: Cloud, spec: ClusterSpec) -> list[Found]:
    """List the cluster's resources, with one query per kind."""
    mark = format_tag(CLUSTER_TAG, spec.name)
    ours = [linode.GetInstancesFilterArgs(name="tags", values=[mark])]
    servers = linode.get_instances(filters=ours).instances
    ids = {item.id for item in servers}
    vpcs = linode.get_vpcs(filters=[linode.GetVpcsFilterArgs(name="label", values=[fit(f"{spec.name}-network", 64)])]).vpcs
    subnets = [(vpc, subnet) for vpc in vpcs for subnet in vpc.subnets]
    inside = {int(item.id): str(vpc.id) for vpc, subnet in subnets for item in subnet.nodebalancers or ()}
    group = [linode.GetPlacementGroupsFilterArgs(name="label", values=[fit(f"{spec.name}-placement")])]
    wall = [linode.GetFirewallsFilterArgs(name="tags", values=[mark])]
    names = _map_labels_to_names(cloud, spec)
    balancers, volumes = linode.get_nodebalancers().nodebalancers, linode.get_volumes().volumes
    of_services = [item for item in balancers if mark not in item.tags and item.id in inside]
    return [
        *(_describe_server(cloud, item) for item in servers),
        *_describe_resources("load balancer", (item for item in balancers if mark in item.tags), names),
        *_describe_resources("volume", (item for item in volumes if mark in item.tags), names),
        # Those of Linode's cloud controller and storage driver carry no tag of ours, but they hang on our network and servers.
        # A Service may ask to preserve its NodeBalancer, so the network is no proof.
        *(_found("load balancer", item, cluster_id=None, parent=inside[item.id], external=True) for item in of_services),
        *(_found("volume", item, external=True) for item in volumes if mark not in item.tags and item.linode_id in ids),
        *_describe_resources("network", vpcs),
        *(_found("subnet", subnet, id=f"{vpc.id},{subnet.id}", parent=str(vpc.id)) for vpc, subnet in subnets),
        *_describe_resources("firewall", linode.get_firewalls(filters=wall).firewalls, names),
        *_describe_resources("placement group", linode.get_placement_groups(filters=group).placement_groups, names),
        *_find_api_port_configs(spec, (item for item in balancers if mark in item.tags)),
    ]


def _find_api_port_configs(spec: ClusterSpec, balancers: Iterable[Any]) -> Iterator[Found]:
    """Find the API port of the cluster's load balancer. The port has no tags and is deleted with the load balancer."""
    for item in (item for item in balancers if item.label == fit(f"{spec.name}-balancer")):
        for port in linode.get_nodebalancer_configs(nodebalancer_id=item.id).nodebalancer_configs:
            if port.port == 6443:
                kind, ident = "linode:index/nodeBalancerConfig:NodeBalancerConfig", f"{item.id},{port.id}"
                name = f"{spec.name}-balancer-api"
                yield Found(kind="load balancer", id=ident, name=name, token=kind, costs=False, parent=str(item.id))


def _map_labels_to_names(cloud: Cloud, spec: ClusterSpec) -> dict[str, str]:
    """Map the label of each resource in the spec to its full name, because long labels are shortened."""
    parts = ["firewall", "balancer", "balancer-firewall", "placement", *(disk for _, _, disk in cloud.disks(spec))]
    return {fit(f"{spec.name}-{part}"): f"{spec.name}-{part}" for part in parts}


def _found(kind: Any, item: Any, **more: Any) -> Found:
    tags = getattr(item, "tags", None)
    cluster_id = id_among(tags) if tags else None
    fields = {"id": str(item.id), "name": item.label, "node": _get_node_name(tags), "cluster_id": cluster_id, **more}
    return Found(kind=kind, token=_TOKENS[kind], **fields)


def _describe_resources(kind: Any, items: Iterable[Any], names: Mapping[str, str] | None = None) -> Iterator[Found]:
    return (_found(kind, item, name=(names or {}).get(item.label, item.label)) for item in items)


def _get_node_name(tags: Iterable[str] | None) -> str:
    return next((text.removeprefix(f"{NODE_TAG}:") for text in tags or () if text.startswith(f"{NODE_TAG}:")), "")


def _describe_server(cloud: Cloud, item: Any) -> Found:
    inside = [one for config in item.configs or () for one in config.interfaces or () if one.purpose == "vpc"]
    name = _get_node_name(item.tags)
    machine = cloud.machine(
        name,
        str(item.id),
        address=public(item.ipv4s),
        private=inside[0].ipv4.vpc if inside else "",
        network=int(inside[0].vpc_id) if inside else "",
        running=item.status in ("running", "provisioning", "booting", "rebooting"),
        region=item.region,
    )
    return _found("server", item, machine=machine if name else None)


def catalogue(cloud: Cloud, spec: ClusterSpec, wanted: Wanted) -> Catalogue:
    """Return the regions that have all required features, the Linode types and the images. Limits are unknown."""
    regions = {item.id: {*item.capabilities} for item in linode.get_regions().regions if item.status == "ok"}
    fit_ones = {name: abilities for name, abilities in regions.items() if abilities >= _REQUIRED_CAPABILITIES}
    types = linode.get_instance_types().types
    return Catalogue(
        locations=frozenset(fit_ones),
        sizes={item.id: _describe_size(item, fit_ones) for item in types},
        images=dict(_resolve_image_ids(wanted.images)),
        currency="USD",
    )


def _describe_size(item: Any, regions: dict[str, set[str]]) -> Size:
    """Describe a Linode type. It counts as available where the region supports its class, as nothing reports sold-out types."""
    needed = _CAPABILITY_BY_CLASS.get(item.class_, "Linodes")
    locations = [name for name, abilities in regions.items() if needed in abilities]
    return Size(name=item.id, cpus=item.vcpus, memory=item.memory, locations=frozenset(locations))


def _resolve_image_ids(names: tuple[str, ...]) -> Iterator[tuple[str, str]]:
    """Yield each image name with its id. `debian-12` matches `linode/debian12`, and a custom image matches by label or id.

    Images need cloud-init.
    """
    images = linode.get_images().images if names else []
    usable = [item for item in images if item.status == "available" and "cloud-init" in (item.capabilities or ())]
    for name in names:
        public = f"linode/{name.replace('-', '', 1)}"
        fitting = [item.id for item in usable if item.id in (name, public) or (not item.is_public and item.label == name)]
        yield from ((name, found) for found in fitting[:1])
