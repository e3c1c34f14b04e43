"""Queries DigitalOcean for a cluster's resources and for the regions, sizes and images that the account can use.

No Pulumi function lists volumes, load balancers or networks. Volumes are found through Droplets and by the names in the spec,
load balancers through the account's projects, and the rest by name. Any further resources show up only in the resource count of
the cluster's tag.
"""

from __future__ import annotations

from collections.abc import Iterator
from typing import Any

import pulumi_digitalocean as do

from sloth.api import (
    CLUSTER_TAG,
    FOREIGN_ID,
    NODE_TAG,
    Catalogue,
    Cloud,
    ClusterSpec,
    Found,
    Machine,
    Quota,
    Size,
    Wanted,
    id_among,
    one,
    reached,
)

from .program import NOT_FOUND, format_tag

_TOKENS = {
    "server": "digitalocean:index/droplet:Droplet",
    "network": "digitalocean:index/vpc:Vpc",
    "ssh key": "digitalocean:index/sshKey:SshKey",
    "load balancer": "digitalocean:index/loadBalancer:LoadBalancer",
    "volume": "digitalocean:index/volume:Volume",
    "gateway": "digitalocean:index/vpcNatGateway:VpcNatGateway",
    "group": "digitalocean:index/tag:Tag",
}


_DEFAULT_VPC_NOTE = "is the default VPC of its region, which DigitalOcean never deletes; it is free"


def survey(cloud: Cloud, spec: ClusterSpec) -> list[Found]:
    """List all resources of the cluster. Raises Pulumi's errors."""
    mark = format_tag(CLUSTER_TAG, spec.name)
    droplets = list_droplets([do.GetDropletsFilterArgs(key="tags", values=[mark])])
    vpc = one(NOT_FOUND, do.get_vpc, name=f"{spec.name}-network")
    # Not every team may use gateways, nor every token see them: that matters only to who wants one.
    hidden = any(pool.options.get("public") is False for pool in cloud.pools(spec))
    gateway = one(NOT_FOUND if hidden else rf"{NOT_FOUND}|\b403\b", do.get_vpc_nat_gateway, name=f"{spec.name}-gateway")
    keys = do.get_ssh_keys(filters=[do.GetSshKeysFilterArgs(key="name", values=[f"{spec.name}-ssh-key"])]).ssh_keys
    known = do.get_tags(filters=[do.GetTagsFilterArgs(key="name", values=[mark])]).tags
    return [
        *_describe_droplets(cloud, droplets),
        *_find_volumes(cloud, spec, sum(item.volumes_count for item in known), droplets),
        *_find_load_balancers(spec, vpc, {int(item.id) for item in droplets}),
        *([_found("gateway", gateway, external=not hidden)] if gateway else []),
        *([_describe_vpc(spec, vpc)] if vpc else []),
        *(_found("ssh key", key) for key in keys),
        *(Found(kind="group", id=mark, name=f"{spec.name}-tag", token=_TOKENS["group"], reusable=True) for _ in known),
    ]


def list_droplets(filters: list[do.GetDropletsFilterArgs] | None = None) -> list[Any]:
    """List Droplets, also those with GPUs, which the API has in a list of their own."""
    return [*do.get_droplets(filters=filters).droplets, *do.get_droplets(filters=filters, gpus=True).droplets]


def account() -> str:
    """Identify the team by its default project, because no Pulumi function returns the team.

    Each team has one default project.
    """
    project = one(r"\b403\b", do.get_project)
    return f"project {project.id}" if project else ""


def _found(kind: Any, item: Any, **more: Any) -> Found:
    return Found(kind=kind, id=str(item.id), name=item.name, token=_TOKENS[kind], **more)


def _describe_vpc(spec: ClusterSpec, vpc: Any) -> Found:
    if vpc.description != f"{CLUSTER_TAG}={spec.name}":
        return _found("network", vpc, cluster_id=FOREIGN_ID)
    return _found("network", vpc, stays=_DEFAULT_VPC_NOTE, reusable=True) if vpc.default else _found("network", vpc)


def _describe_droplets(cloud: Cloud, droplets: Any) -> Iterator[Found]:
    machines = reached({item.id: _build_machine(cloud, item) for item in droplets})
    for item in droplets:
        node = machines[item.id].name
        yield _found("server", item, node=node, machine=machines[item.id] if node else None, cluster_id=id_among(item.tags))


def _get_node_name(item: Any) -> str:
    return next((text.removeprefix(f"{NODE_TAG}:") for text in item.tags or () if text.startswith(f"{NODE_TAG}:")), "")


def _build_machine(cloud: Cloud, item: Any) -> Machine:
    return cloud.machine(
        _get_node_name(item),
        str(item.id),
        address=item.ipv4_address,
        private=item.ipv4_address_private,
        network=item.vpc_uuid,
        running=item.status in ("active", "new"),
        region=item.region,
    )


def _find_volumes(cloud: Cloud, spec: ClusterSpec, tagged: int, droplets: Any) -> list[Found]:
    about = {
        (f"{spec.name}-{disk}", region): node
        for pool, node, disk in (cloud.disks(spec) if tagged else ())
        for region in cloud.choices(spec, pool, "location")
    }
    mark = format_tag(CLUSTER_TAG, spec.name)
    named = [
        _found("volume", item, node=node, cluster_id=id_among(item.tags), external=mark not in (item.tags or ()))
        for (name, region), node in about.items()
        if (item := one(NOT_FOUND, do.get_volume, name=name, region=region))
    ]
    known = {item.id for item in named}
    held = [(disk, item) for item in droplets for disk in item.volume_ids or () if disk not in known]
    attached = [
        Found(
            kind="volume",
            id=disk,
            name=f"{disk} of {item.name}",
            node=_get_node_name(item),
            token=_TOKENS["volume"],
            external=True,
        )
        for disk, item in held
    ]
    rest = tagged - len(named) - len(attached)
    more = Found(kind="volume", id=f"{rest} more", name=f"{rest} more with the tag of {spec.name}")
    return [*named, *attached, *([more] if rest > 0 else [])]


def _find_load_balancers(spec: ClusterSpec, vpc: Any, droplets: set[int]) -> Iterator[Found]:
    """List the load balancers in the cluster's network. A region's default network also holds unrelated load balancers."""
    texts = [text for project in do.get_projects().projects for text in project.resources or ()]
    for text in sorted(text for text in texts if text.startswith("do:loadbalancer:")):
        item = one(NOT_FOUND, do.get_load_balancer, id=text.rsplit(":", 1)[1])
        if not (item and vpc and item.vpc_uuid == vpc.id):
            continue
        targets = {int(ident) for ident in item.droplet_ids or ()}
        if item.name == f"{spec.name}-balancer":
            yield _found("load balancer", item)
        elif not vpc.default:  # its Service may have disowned it
            yield _found("load balancer", item, parent=vpc.id, external=True)
        elif targets & droplets:
            yield _found("load balancer", item, external=True)


def catalogue(cloud: Cloud, spec: ClusterSpec, wanted: Wanted) -> Catalogue:
    """Available regions and sizes."""
    sizes = do.get_sizes().sizes
    return Catalogue(
        locations=frozenset(item.slug for item in do.get_regions().regions if item.available),
        sizes={item.slug: _describe_size(item) for item in sizes if item.available},
        images=dict(_resolve_image_ids(wanted.images)),
        currency="USD",
    )


def quotas(cloud: Cloud, spec: ClusterSpec, wanted: Wanted) -> list[Quota]:
    return [Quota(what="Droplets", limit=do.get_account().droplet_limit, used=len(do.get_droplets().droplets))]


def _describe_size(item: Any) -> Size:
    return Size(name=item.slug, cpus=item.vcpus, memory=item.memory, locations=frozenset(item.regions))


def _resolve_image_ids(names: tuple[str, ...]) -> Iterator[tuple[str, str]]:
    """Yield each image name with its id.

    `debian-12` matches the slug `debian-12-x64`; custom images and snapshots match by name or id.
    """
    images = do.get_images().images if names else []
    for name in names:
        public = (item for item in images if item.slug in (name, f"{name.replace('.', '-')}-x64"))
        own = (item for item in images if name == str(item.id) or (item.private and name == item.name))
        yield from ((name, str(item.id)) for item in [*public, *own][:1])
