"""Queries AWS for a cluster's resources and for the zones, sizes, images and quotas that the account can use."""

from __future__ import annotations

from dataclasses import replace
from typing import Any

import pulumi_aws as aws

from sloth.api import (
    CLUSTER_TAG,
    ID_TAG,
    NODE_TAG,
    Catalogue,
    Cloud,
    ClusterSpec,
    Found,
    Machine,
    PublicAddress,
    Quota,
    Size,
    Wanted,
    hardware,
    is_kept,
    list_keeping_pools,
    one,
    reached,
)

from . import controllers, existing, roles
from .protected import describe_balancer_protection, describe_instance_protection

# Type of an ARN -> kind, type token where its id is what the engine imports, whether it costs money.
_KINDS: dict[str, tuple[Any, str, bool]] = {
    "instance": ("server", "aws:ec2/instance:Instance", True),
    "volume": ("volume", "aws:ebs/volume:Volume", True),
    "elastic-ip": ("address", "aws:ec2/eip:Eip", True),
    "natgateway": ("gateway", "aws:ec2/natGateway:NatGateway", True),
    "loadbalancer": ("load balancer", "aws:lb/loadBalancer:LoadBalancer", True),
    "targetgroup": ("group", "aws:lb/targetGroup:TargetGroup", False),
    "vpc": ("network", "aws:ec2/vpc:Vpc", False),
    "subnet": ("subnet", "aws:ec2/subnet:Subnet", False),
    "security-group": ("firewall", "aws:ec2/securityGroup:SecurityGroup", False),
    "internet-gateway": ("gateway", "aws:ec2/internetGateway:InternetGateway", False),
    "route-table": ("router", "aws:ec2/routeTable:RouteTable", False),
    "placement-group": ("placement group", "aws:ec2/placementGroup:PlacementGroup", False),
    "launch-template": ("resource", "aws:ec2/launchTemplate:LaunchTemplate", False),
    "key-pair": ("ssh key", "aws:ec2/keyPair:KeyPair", False),
}
_STANDARD_FAMILIES = r"([acdhimrtz]|im|is)\d"  # types whose families share a quota: A, C, D, H, I, M, R, T, Z
_BY_NAME = ("placement-group", "key-pair")  # the engine imports these by their names, which sloth puts into the tag too


def survey(cloud: Cloud, spec: ClusterSpec) -> list[Found]:
    """List all resources with the tag of sloth or of the Kubernetes controllers."""
    alive = _list_existing_ids(spec.name)
    answer = aws.resourcegroupstaggingapi.get_resources(tag_filters=[{"key": CLUSTER_TAG, "values": [spec.name]}])
    found = []
    for row in answer.resource_tag_mapping_lists:
        kind, ident = _parse_arn(row.resource_arn)
        if kind in _KINDS and ident in alive.get(kind, {ident}):
            found.append(_found(kind, ident, dict(row.tags or {})))
    found = _drop_deleted_namesakes(found)
    if list_keeping_pools(spec, cloud.name) or any(map(is_kept, found)):
        found = [*(item for item in found if not is_kept(item)), *_list_kept_addresses(spec.name)]
    vpcs = [item for item in found if item.kind == "network"]
    shared_vpc = cloud.options(spec).get("existing", {}).get("vpc", "")
    servers = [item for item in found if item.kind == "server"]
    instances = {item.id: aws.ec2.get_instance(instance_id=item.id) for item in servers}
    machines = reached(
        {item.id: _build_machine(cloud, item, instances[item.id], _find_server_vpc(item, vpcs) or shared_vpc) for item in servers}
    )
    found = [replace(item, protection=_find_protection(item, instances)) for item in found]
    tagged = {item.id for item in found}
    found += [item for item in controllers.survey(spec.name, [vpc.id for vpc in vpcs], shared_vpc) if item.id not in tagged]
    found += roles.survey(cloud, spec)
    return [replace(item, machine=machines.get(item.id)) for item in found]


def _list_kept_addresses(cluster: str) -> list[Found]:
    """List the cluster's reserved Elastic IPs.

    Queries EC2 directly, because the tagging service lags, and an omitted address would be reserved twice.
    """
    found = []
    for ident in aws.ec2.get_eips(tags={CLUSTER_TAG: cluster}).allocation_ids:
        reply = aws.ec2.get_elastic_ip(id=ident)
        tags = {key: value for key, value in reply.tags.items() if not key.startswith("aws:")}  # nobody can set those
        item = _found("elastic-ip", ident, tags)
        address = PublicAddress(token=item.token, id=ident, ip=reply.public_ip, is_attached=bool(reply.association_id), tags=tags)
        found.append(replace(item, address=address))
    return list(filter(is_kept, found))


def _drop_deleted_namesakes(found: list[Found]) -> list[Found]:
    """Drop a deleted cluster's resources whose names a running cluster now uses. Looked up by name, they would seem to exist."""
    running = {item.cluster_id for item in found if item.kind == "server"}
    taken = {(item.token, item.id) for item in found if item.cluster_id in running}
    return [item for item in found if item.cluster_id in running or (item.token, item.id) not in taken]


def _find_server_vpc(server: Found, vpcs: list[Found]) -> str:
    """Return the VPC with the server's cluster id. Falls back to any VPC while only the server or the VPC has the id."""
    matching = [vpc for vpc in vpcs if vpc.cluster_id == server.cluster_id]
    return next((vpc.id for vpc in matching or vpcs), "")


def network_problems(cloud: Cloud, spec: ClusterSpec) -> list[str]:
    return existing.find_problems(cloud, spec)


def account() -> str:
    return str(aws.get_caller_identity().account_id)


def _list_existing_ids(cluster: str) -> dict[str, set[str]]:
    """List the ids of existing billable resources by kind, because the tagging service lists deleted resources for an hour."""
    ours = {CLUSTER_TAG: cluster}
    running = ["pending", "running", "stopping", "stopped"]
    there = [{"name": "state", "values": ["pending", "available", "deleting"]}]
    return {
        "instance": {*aws.ec2.get_instances(instance_tags=ours, instance_state_names=running).ids},
        "volume": {*aws.ebs.get_ebs_volumes(tags=ours).ids},
        "natgateway": {*aws.ec2.get_nat_gateways(tags=ours, filters=there).ids},
    }


def _parse_arn(arn: str) -> tuple[str, str]:
    """Type and id of an ARN; for load balancers the whole ARN is the id."""
    service, rest = arn.split(":", 5)[2::3]
    kind, _, ident = rest.partition("/")
    return kind, arn if service == "elasticloadbalancing" else ident


def _found(kind: str, ident: str, tags: dict[str, str]) -> Found:
    what, token, billable = _KINDS[kind]
    name = tags.get("Name", ident)
    ident = name if kind in _BY_NAME else ident
    return Found(
        kind=what, id=ident, name=name, node=tags.get(NODE_TAG, ""), token=token, costs=billable, cluster_id=tags.get(ID_TAG, "")
    )


def _find_protection(item: Found, instances: dict[str, Any]) -> str:
    if item.kind == "server":
        return describe_instance_protection(item.id, instances[item.id])
    if item.kind == "load balancer" and item.id.count("/") > 1:  # a classic one has none
        return describe_balancer_protection(item.id, one(controllers.NOT_FOUND, aws.lb.get_load_balancer, arn=item.id))
    return ""


def _build_machine(cloud: Cloud, item: Found, reply: Any, vpc: str) -> Machine:
    where = {"network": vpc, "region": reply.availability_zone[:-1], "zone": reply.availability_zone}
    runs = reply.instance_state in ("pending", "running")
    return cloud.machine(item.node, item.id, address=reply.public_ip, private=reply.private_ip, running=runs, **where)


def catalogue(cloud: Cloud, spec: ClusterSpec, wanted: Wanted) -> Catalogue:
    """Return the zones and the requested sizes and images. Prices come from another service."""
    zones: dict[str, set[str]] = {}
    if wanted.sizes:  # all of them would be many hundreds, with a question for each
        which = [{"name": "instance-type", "values": sorted({*wanted.sizes})}]
        offers = aws.ec2.get_instance_type_offerings(location_type="availability-zone", filters=which)
        for name, zone in zip(offers.instance_types, offers.locations, strict=True):
            zones.setdefault(name, set()).add(zone)
    sizes = {name: _describe_size(name, places) for name, places in zones.items()}
    return Catalogue(
        locations=frozenset(aws.get_availability_zones(state="available").names),
        sizes=sizes,
        images={key: ident for key, name in cloud.image_names(wanted, sizes).items() if (ident := _find_ami(name))},
        currency="USD",
    )


def quotas(cloud: Cloud, spec: ClusterSpec, wanted: Wanted) -> list[Quota]:
    """Return the on-demand and spot vCPU quotas of the standard instance families.

    Other families (G, P, X, …) have separate quotas.
    """
    ask, codes = aws.servicequotas.get_service_quota, {False: "L-1216C47A", True: "L-34B43A08"}
    reply = {spot: ask(service_code="ec2", quota_code=code).value for spot, code in codes.items()}
    return [Quota(what="vCPUs", limit=limit, spot=spot, sizes=_STANDARD_FAMILIES) for spot, limit in reply.items()]


def _describe_size(name: str, zones: set[str]) -> Size:
    reply = aws.ec2.get_instance_type(instance_type=name)
    return Size(
        name=name,
        cpus=reply.default_vcpus,
        memory=reply.memory_size,
        architecture=hardware(*reply.supported_architectures),
        locations=frozenset(zones),
    )


def _find_ami(name: str) -> str:
    """Look up an AMI by its id, or the newest of `OWNER:PATTERN`; "" if the region has none."""
    owner, _, pattern = name.partition(":")
    query: dict[str, Any]
    if pattern:
        query = {"owners": [owner], "most_recent": True, "filters": [{"name": "name", "values": [pattern]}]}
    elif name.startswith("ami-"):  # a deprecated image still boots
        query = {"include_deprecated": True, "filters": [{"name": "image-id", "values": [name]}]}
    else:
        return ""
    image = one("returned no results|NotFound", aws.ec2.get_ami, **query)
    return str(image.id) if image else ""
