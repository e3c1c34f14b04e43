"""Queries Google Cloud for a cluster's resources and for the zones, sizes and images that the project can use."""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from dataclasses import replace
from functools import partial
from ipaddress import IPv4Network
from typing import Any

from pulumi_gcp import cloudasset, compute, organizations

from sloth.api import (
    CLUSTER_TAG,
    Catalogue,
    Cloud,
    ClusterSpec,
    Found,
    Machine,
    PublicAddress,
    Size,
    Wanted,
    answers,
    hardware,
    one,
    reached,
)

from .protected import describe_protection

_KINDS: dict[str, tuple[Any, str, str]] = {  # collection in a path -> kind, type token, function
    "instances": ("server", "instance:Instance", "get_instance"),
    "disks": ("volume", "disk:Disk", "get_disk"),
    "addresses": ("address", "address:Address", "get_address"),
    "forwardingRules": ("load balancer", "forwardingRule:ForwardingRule", "get_forwarding_rule"),
    "networks": ("network", "network:Network", "get_network"),
    "subnetworks": ("subnet", "subnetwork:Subnetwork", "get_subnetwork"),
    "routers": ("router", "router:Router", "get_router"),
    "resourcePolicies": ("placement group", "resourcePolicy:ResourcePolicy", "get_resource_policy"),
}
_TYPES = [f"compute.googleapis.com/{kind}" for kind in ("Instance", "Disk", "Address", "ForwardingRule")]
# What there is one of, by its name: the search index is some minutes behind.
_SINGLE_RESOURCES = {
    "networks": "network", "subnetworks": "subnet", "routers": "router", "resourcePolicies": "spread",
    "forwardingRules": "balancer",
}  # fmt: skip
_NOT_FOUND = "Error 404|notFound|not found"


def survey(cloud: Cloud, spec: ClusterSpec) -> list[Found]:
    """List the cluster's resources from the asset search, whose index lags, and from the addresses, which every machine has."""
    project, label = organizations.get_client_config().project, f"labels.sloth-cluster={spec.name}"
    hits = cloudasset.get_search_all_resources(scope=f"projects/{project}", query=label, asset_types=_TYPES).results
    nodes = {_link_to_path(hit.name): (hit.labels or {}).get("sloth-node", "") for hit in hits}
    ids = {_link_to_path(hit.name): (hit.labels or {}).get("sloth-id", "") for hit in hits}
    addresses = {}
    for region in dict.fromkeys(map(cloud.region, cloud.places(spec))):
        for item in compute.get_addresses(region=region, filter=label).addresses:
            addresses[_link_to_path(item.self_link)] = _describe_address(item)
            node, zone = item.labels.get("sloth-node", ""), item.labels.get("sloth-zone")
            nodes[_link_to_path(item.self_link)] = node
            ids[_link_to_path(item.self_link)] = item.labels.get("sloth-id", "")
            name = item.labels.get("sloth-instance", f"{spec.name}-{node}")
            nodes |= {f"projects/{project}/zones/{zone}/instances/{name}": node} if zone else {}
        for collection, part in _SINGLE_RESOURCES.items():
            scope_path = "global" if collection == "networks" else f"regions/{region}"
            nodes.setdefault(f"projects/{project}/{scope_path}/{collection}/{spec.name}-{part}", "")
    for path in [path for path in nodes if "/instances/" in path]:
        nodes.pop(path.replace("/instances/", "/disks/"), None)  # a boot disk comes and goes with its machine
    replies = answers({path: _build_resource_query(path, spec.name) for path in nodes}, _NOT_FOUND)
    there = {path: item for path, item in replies.items() if _belongs_to_cluster(item, spec.name)}
    ways = reached(
        {path: _build_machine(cloud, nodes[path], path, item) for path, item in there.items() if "/instances/" in path}
    )
    found = [_found(path, nodes[path], ways.get(path), _get_cluster_id(item, ids.get(path))) for path, item in there.items()]
    found = [replace(item, address=addresses.get(item.id)) for item in found]
    return [
        _with_protection_hint(item) if item.kind == "server" and there[item.id].deletion_protection else item for item in found
    ]


def find_other_instances(ours: Sequence[Found]) -> list[Found]:
    """Find other instances in the cluster's subnets. Each instance in the region is read, as the asset index omits networks."""
    own = {item.id for item in ours}
    zones = tuple(
        item.id.partition("/subnetworks/")[0].replace("/regions/", "/zones/") + "-" for item in ours if item.kind == "subnet"
    )
    scope = f"projects/{organizations.get_client_config().project}"
    hits = cloudasset.get_search_all_resources(scope=scope, asset_types=["compute.googleapis.com/Instance"]).results
    paths = sorted({_link_to_path(hit.name) for hit in hits or ()} - own)
    instances = answers({path: _build_resource_query(path, "") for path in paths if path.startswith(zones)}, _NOT_FOUND)
    return [
        _found(path, "", None, None)
        for path, item in instances.items()
        if any(_link_to_path(interface.subnetwork or "") in own for interface in item.network_interfaces or ())
    ]


def _describe_address(item: Any) -> PublicAddress | None:
    if item.address_type == "INTERNAL":
        return None
    token, is_attached = "gcp:compute/address:Address", item.status == "IN_USE"
    return PublicAddress(
        token=token, id=_link_to_path(item.self_link), ip=item.address, is_attached=is_attached, tags=item.labels
    )


def _with_protection_hint(server: Found) -> Found:
    return replace(server, protection=describe_protection(server.id))


def _get_cluster_id(item: Any, listed: str | None) -> str | None:
    """Return the cluster id in a resource's labels, or else `listed`.

    A description holds no id, because changing the description would replace a network.
    """
    labels = getattr(item, "labels", None)
    return str(labels.get("sloth-id", "")) if labels else listed


def access_token() -> str:
    """Return a token for the price list."""
    return str(organizations.get_client_config().access_token or "")


def catalogue(cloud: Cloud, spec: ClusterSpec, wanted: Wanted) -> Catalogue:
    """Return the zones and machine types of the requested regions, and the images. Prices and quotas are not included."""
    regions = frozenset(compute.get_regions().names)
    near = sorted({cloud.region(zone) for zone in wanted.locations} & regions)
    lists = answers({region: partial(compute.get_zones, region=region) for region in near})
    zones = {zone for found in lists.values() for zone in found.names}
    types = {zone: partial(compute.get_machine_types, zone=zone) for zone in sorted(zones & set(wanted.locations))}
    sizes: dict[str, Size] = {}
    for zone, found in answers(types).items():
        for item in found.machine_types:
            places = sizes[item.name].locations if item.name in sizes else frozenset[str]()
            sizes[item.name] = _describe_size(item, places | {zone})
    replies = answers(
        {key: _build_image_query(name) for key, name in cloud.image_names(wanted, sizes, every=True).items()}, _NOT_FOUND
    )
    images = {name: _link_to_path(item.self_link) for name, item in replies.items()}
    return Catalogue(locations=frozenset(zones) or regions, sizes=sizes or None, images=images)


def network_problems(cloud: Cloud, spec: ClusterSpec) -> Iterator[str]:
    """Compare the existing subnet with the spec."""
    existing = cloud.options(spec)["existing"]
    name, region = existing["subnet"], cloud.region(cloud.places(spec)[0])
    subnet = one(_NOT_FOUND, compute.get_subnetwork, name=name, region=region, project=existing.get("project"))
    if subnet is None:
        yield f"subnet {name} was not found in {region}"
        return
    network = subnet.network.rpartition("/")[2]
    if network != existing["network"]:
        yield f"subnet {name} is in the VPC {network}, not in {existing['network']}"
    if not IPv4Network(subnet.ip_cidr_range).subnet_of(IPv4Network(cloud.cidr(spec), strict=False)):
        yield f"subnet {name} has {subnet.ip_cidr_range}, which is outside spec.providers.gcp.network"
    if subnet.description == f"{CLUSTER_TAG}={spec.name}":
        yield f"subnet {name} has the tag of a cluster {spec.name}, and would be deleted with this one"


def _build_machine(cloud: Cloud, node: str, path: str, item: Any) -> Machine:
    interface, zone = item.network_interfaces[0], path.split("/")[3]
    return cloud.machine(
        node,
        path,
        address=interface.access_configs[0].nat_ip if interface.access_configs else "",
        private=interface.network_ip,
        network=_link_to_path(interface.network),
        running=item.current_status in ("RUNNING", "STAGING", "PROVISIONING"),
        region=cloud.region(zone),
        zone=zone,
    )


def _found(path: str, node: str, machine: Machine | None, cluster_id: str | None) -> Found:
    collection, name = path.split("/")[-2:]
    kind, token, _ = _KINDS[collection]
    return Found(kind=kind, id=path, name=name, node=node, token=f"gcp:compute/{token}", machine=machine, cluster_id=cluster_id)


def _belongs_to_cluster(item: Any, cluster: str) -> bool:
    """Return whether a resource has the cluster's tag, because a name alone is no proof.

    Addresses always count: they came from a filtered list, and Pulumi returns neither their labels nor their description.
    """
    marks = (getattr(item, "labels", None) or {}).get("sloth-cluster"), getattr(item, "description", None)
    return hasattr(item, "address_type") or marks[0] == cluster or marks[1] == f"{CLUSTER_TAG}={cluster}"


def _build_resource_query(path: str, cluster: str) -> Any:
    """Return a function that reads the resource at `path`.

    Examples are `projects/P/zones/Z/instances/I` and `projects/P/global/networks/N`.
    """
    _, project, scope, *location, collection, name = path.split("/")
    where = {scope.removesuffix("s"): location[0]} if location else {}
    more = {"network": f"{cluster}-network"} if collection == "routers" else {}
    return partial(getattr(compute, _KINDS[collection][2]), name=name, project=project, **where, **more)


def _build_image_query(name: str) -> Any:
    """Return a function that looks up `PROJECT/FAMILY` (the family's newest image) or `projects/PROJECT/global/images/NAME`."""
    if name.startswith("projects/"):
        return partial(compute.get_image, project=name.split("/")[1], name=name.rpartition("/")[2])
    project, _, family = name.partition("/")
    return partial(compute.get_image, project=project, family=family)


def _describe_size(item: Any, zones: frozenset[str]) -> Size:
    kind = hardware(item.architecture)
    return Size(name=item.name, cpus=item.guest_cpus, memory=item.memory_mb, architecture=kind, locations=zones)


def _link_to_path(link: str) -> str:
    """`https://www.googleapis.com/compute/v1/projects/…` or `//compute.googleapis.com/projects/…` -> `projects/…`."""
    return link[link.find("projects/") :]
