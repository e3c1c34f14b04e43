"""Reads the existing VPC of a spec. Nothing in the VPC is declared or imported, so Pulumi cannot change or delete it."""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Mapping
from dataclasses import dataclass
from functools import partial
from ipaddress import IPv4Network
from typing import Any

import pulumi_aws as aws

from sloth.api import ANYWHERE, CLUSTER_TAG, Cloud, CloudPlan, ClusterSpec, ConfigError, ManagedPlan, answers, one

_NOT_FOUND = "NotFound|no matching|Malformed"


@dataclass(frozen=True, kw_only=True)
class _Network:
    vpc: Any  # the answer of `get_vpc`
    subnets: Mapping[str, Any]  # `subnet_key` -> the answer of `get_subnet`
    problems: list[str]


def subnet_key(zone: str, *, public: bool) -> str:
    """Return the key of a subnet in the map of shared resource ids, such as `public-eu-central-1a`."""
    return f"{'public' if public else 'private'}-{zone}"


def has_public_subnet(keys: Iterable[str]) -> bool:
    """Return whether `keys` include a public subnet. If so, the API's load balancer faces the internet; else it is internal."""
    return any(key.startswith("public-") for key in keys)


def get_network_ids(plan: CloudPlan) -> dict[str, str]:
    """Return the ids of VPC and subnets. Raises ConfigError if a node would lack its subnet."""
    network = _read_network(plan.existing)
    needs = {subnet_key(server.location, public=server.public): server.name for server in plan.servers}
    needs |= _list_balancer_subnets(network, [server.location for server in plan.servers if server.name in plan.balance])
    if isinstance(plan, ManagedPlan):
        needs |= {subnet_key(zone, public=pool.public): f"pool {pool.pool}" for pool in plan.pools for zone in pool.locations}
    problems = network.problems or list(_find_missing_subnets(network, needs))
    if problems:
        raise ConfigError(
            "cloud/existing-network",
            "aws: the cluster does not fit into the existing network",
            detail="\n".join(problems),
            where="spec.providers.aws.existing",
            hint="correct the spec, then `sloth plan`",
        )
    return {"vpc": network.vpc.id, **{key: subnet.id for key, subnet in network.subnets.items()}}


def find_problems(cloud: Cloud, spec: ClusterSpec) -> list[str]:
    """Check the network for all that the spec may create, also in the zones to which a pool falls back."""
    network = _read_network(cloud.options(spec)["existing"])
    if network.problems:
        return network.problems
    needs: dict[str, str] = {}
    for pool in cloud.pools(spec):
        zones = cloud.choices(spec, pool, "location")
        needs |= {subnet_key(zone, public=pool.options.get("public", True)): f"pool {pool.name}" for zone in zones}
        if pool.role == "control-plane" and spec.kubernetes.load_balancer == "provider":
            needs |= _list_balancer_subnets(network, zones)
    problems = [*_find_missing_subnets(network, needs), *_check_security_groups(network, cloud, spec)]
    inner = {"spec.network.services": spec.network.services}
    if spec.kubernetes.distribution == "eks":
        problems += _check_for_eks(network, needs)
    else:
        inner |= {"spec.network.pods": spec.network.pods, "spec.mesh.cidr": spec.mesh.cidr}
    return [*problems, *_check_addresses(network, cloud.cidr(spec), inner)]


def _read_network(existing: Mapping[str, Any]) -> _Network:
    vpc = one(_NOT_FOUND, aws.ec2.get_vpc, id=existing["vpc"])
    if vpc is None:
        return _Network(vpc=None, subnets={}, problems=[f"{existing['vpc']} was not found in this account and region"])
    problems = []
    if CLUSTER_TAG in (vpc.tags or {}):
        problems.append(f"{vpc.id} belongs to the cluster {vpc.tags[CLUSTER_TAG]}, and `sloth down` deletes it with that one")
    found = answers({ident: partial(_read_subnet, vpc, ident) for ident in existing["subnets"]}, _NOT_FOUND)
    problems += [f"{ident} was not found in {vpc.id}" for ident in existing["subnets"] if ident not in found]
    subnets: dict[str, Any] = {}
    for key, subnet in found.values():
        if key in subnets:
            problems.append(f"{subnets[key].id} and {subnet.id} are both {_describe(key)}: list only one")
        subnets[key] = subnet
    return _Network(vpc=vpc, subnets=subnets, problems=problems)


def _read_subnet(vpc: Any, ident: str) -> tuple[str, Any]:
    """Read a subnet, and return its key and the subnet. A subnet without its own route table uses the main route table."""
    subnet = aws.ec2.get_subnet(id=ident, vpc_id=vpc.id)
    tables = aws.ec2.get_route_tables(filters=[{"name": "association.subnet-id", "values": [ident]}]).ids
    routes = aws.ec2.get_route_table(route_table_id=tables[0] if tables else vpc.main_route_table_id).routes
    public = any(route.cidr_block == ANYWHERE[0] and (route.gateway_id or "").startswith("igw-") for route in routes)
    return subnet_key(subnet.availability_zone, public=public), subnet


def _describe(key: str) -> str:
    kind, _, zone = key.partition("-")
    return f"a {kind} subnet in {zone}"


def _list_balancer_subnets(network: _Network, zones: Iterable[str]) -> dict[str, str]:
    """List the subnets that the API's load balancer needs to reach control-plane nodes in `zones`."""
    return {subnet_key(zone, public=has_public_subnet(network.subnets)): "the API's load balancer" for zone in zones}


def _find_missing_subnets(network: _Network, needs: Mapping[str, str]) -> Iterator[str]:
    for key, user in needs.items():
        if key not in network.subnets:
            advice = ", or `public: false`" if key.startswith("public-") and user.startswith("pool ") else ""
            yield f"{user} needs {_describe(key)}{advice}"


def _check_security_groups(network: _Network, cloud: Cloud, spec: ClusterSpec) -> Iterator[str]:
    wanted = {ident for pool in cloud.pools(spec) for ident in cloud.node_groups(spec, pool)}
    if not wanted:
        return
    filters: Any = [{"name": "vpc-id", "values": [network.vpc.id]}, {"name": "group-id", "values": sorted(wanted)}]
    for ident in sorted(wanted - set(aws.ec2.get_security_groups(filters=filters).ids)):
        yield f"the security group {ident} was not found in {network.vpc.id}"


def _check_addresses(network: _Network, declared: str, inner: Mapping[str, str]) -> Iterator[str]:
    for subnet in network.subnets.values():
        if not subnet.cidr_block or not IPv4Network(subnet.cidr_block).subnet_of(IPv4Network(declared, strict=False)):
            yield f"{subnet.id} ({subnet.cidr_block or 'IPv6 only'}) is not in spec.providers.aws.network ({declared})"
    for block in network.vpc.cidr_block_associations:
        for field, cidr in inner.items():
            if block.state == "associated" and IPv4Network(block.cidr_block).overlaps(IPv4Network(cidr)):
                yield f"{field} ({cidr}) overlaps {block.cidr_block} of {network.vpc.id}"


def _check_for_eks(network: _Network, needs: Mapping[str, str]) -> Iterator[str]:
    """Check the requirements that EKS would report only after its nodes have failed to join (EKS user guide, network-reqs)."""
    if not (network.vpc.enable_dns_hostnames and network.vpc.enable_dns_support):
        yield f"EKS needs DNS hostnames and DNS resolution in {network.vpc.id}"
    for key, subnet in network.subnets.items():
        if key in needs and key.startswith("public-") and not subnet.map_public_ip_on_launch:
            yield f"{needs[key]} is public, but {subnet.id} assigns no public addresses"
