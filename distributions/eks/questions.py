"""Queries AWS for an EKS cluster, for resources that its controllers left behind, and for the available Kubernetes versions."""

from __future__ import annotations

import base64
from collections.abc import Iterator, Sequence
from dataclasses import replace
from functools import partial
from typing import Any

import pulumi_aws as aws

from sloth.api import (
    CLUSTER_TAG,
    FOREIGN_ID,
    ID_TAG,
    Cloud,
    ClusterSpec,
    Found,
    Seen,
    SeenCluster,
    SeenPool,
    answers,
    one,
    version_numbers,
)

from . import ADDONS, PLUGIN, ROLES, attachment_name, get_pool_role_suffix, role_name
from .associations import find_associations
from .identities import list_identities
from .observed import inspect_addons_and_pools, inspect_cluster_settings
from .settings import get_public_access

_NOT_FOUND = "NotFound|not found|couldn't find|NoSuchEntity"
_ROLE, _ATTACHMENT = "aws:iam/role:Role", "aws:iam/rolePolicyAttachment:RolePolicyAttachment"
_ADDON, _INTERFACE = "aws:eks/addon:Addon", "aws:ec2/networkInterface:NetworkInterface"
_TEMPLATE = "aws:ec2/launchTemplate:LaunchTemplate"
_NO_TEMPLATE = f"{_NOT_FOUND}|no matching"
_WORKING = ("ACTIVE", "UPDATING")
_NETWORK = ("network", "subnet", "gateway", "router", "address")  # kinds of `ground`


def survey(cloud: Cloud, spec: ClusterSpec) -> Seen:
    """List the cluster's resources.

    Only resources with the cluster's tag or in its VPC count, because another tool's cluster may have the same name.
    """
    tagged = cloud.survey(spec)
    found = [item for item in tagged if item.kind in _NETWORK and item.name.startswith(f"{spec.name}-")]
    found += [item for item in tagged if item.kind == "firewall" and item.name == f"{spec.name}-api"]
    # The tagging service lists deleted templates, whose names the next pool may get.
    found += [item for item in tagged if item.token == _TEMPLATE and one(_NO_TEMPLATE, aws.ec2.get_launch_template, id=item.id)]
    vpcs = [item.id for item in found if item.kind == "network"]
    shared_vpc = cloud.options(spec).get("existing", {}).get("vpc", "")
    identities = list_identities(spec.kubernetes.options, autoscaled=any(pool.autoscale for pool in spec.pools))
    parts = [*ROLES, *(get_pool_role_suffix(pool.name) for pool in spec.pools if cloud.node_role(pool))]
    parts += [identity.name for identity in identities if not identity.role]
    found += _find_iam_roles(spec.name, cloud.home(spec), parts)
    found += [item for item in tagged if item.kind == "volume" and not item.node]
    in_vpc = [item for item in tagged if item.parent and item.parent in (*vpcs, shared_vpc)]
    caller = aws.iam.get_session_context(arn=aws.get_caller_identity().arn).issuer_arn  # a session's role, with its path
    cluster = one(_NOT_FOUND, aws.eks.get_cluster, name=spec.name)
    tags = (cluster.tags or {}) if cluster else {}
    owner = tags.get(ID_TAG, "") if tags.get(CLUSTER_TAG) == spec.name else FOREIGN_ID
    if cluster is not None:
        itself = Found(kind="resource", id=spec.name, name=spec.name, token=PLUGIN.cluster_type, cluster_id=owner)
        lift = f"aws eks update-cluster-config --region {cloud.home(spec)} --name {spec.name} --no-deletion-protection"
        found.append(replace(itself, protection=lift) if cluster.deletion_protection else itself)
    if owner == FOREIGN_ID:
        interfaces = _find_detached_interfaces(spec.name, [*vpcs, shared_vpc] if shared_vpc else vpcs)
        return Seen(resources=tuple(found), leaked=(*interfaces, *in_vpc), caller=caller)
    here = {"cluster_name": spec.name}
    names = aws.eks.get_node_groups(**here).names
    pools = answers({name: partial(aws.eks.get_node_group, node_group_name=name, **here) for name in names}, _NOT_FOUND)
    addons = answers({name: partial(aws.eks.get_addon, addon_name=name, **here) for name in ADDONS}, _NOT_FOUND)
    part = partial(Found, kind="resource", parent=spec.name)
    found += [part(id=f"{spec.name}:{name}", name=name, token=PLUGIN.pool_type) for name in pools]
    found += [part(id=f"{spec.name}:{name}", name=f"addon-{name}", token=_ADDON, costs=False) for name in addons]
    if identities and cluster.status in _WORKING:
        found += find_associations(cloud, spec)
    # Security groups come later: EKS's own is in use as long as the cluster exists, and its rules name the others.
    balancers = [item for item in in_vpc if item.kind != "firewall"]
    leaked = (
        [item for item in balancers if item.protection] if pools else [*_find_detached_interfaces(spec.name, vpcs), *balancers]
    )
    group = cluster.vpc_config.cluster_security_group_id
    if shared_vpc and group and not pools:  # there, only the cluster's security group shows whose an interface is
        leaked += [replace(item, parent=spec.name) for item in _find_detached_interfaces(spec.name, [shared_vpc], group)]
    seen = _cluster(cluster, pools)
    seen = replace(
        seen, settings=inspect_cluster_settings(cloud, spec, cluster, seen.authority) | inspect_addons_and_pools(addons, pools)
    )
    if seen.is_private and get_public_access(spec.kubernetes.options) is None:
        seen = replace(seen, repeated=("vpcConfig.endpointPublicAccess",))
    return Seen(cluster=seen, resources=tuple(found), leaked=tuple(leaked), caller=caller)


def versions(cloud: Cloud, spec: ClusterSpec) -> dict[str, str]:
    """Map each minor version in standard or extended support to the end of its standard support, newest first."""
    rows = aws.eks.get_cluster_versions().cluster_versions
    newest_first = sorted(rows, key=lambda row: -int(row.cluster_version.split(".")[1]))
    return {row.cluster_version: (row.end_of_standard_support_date or "")[:10] for row in newest_first}


def find_newer_images(cloud: Cloud, spec: ClusterSpec, pools: Sequence[str]) -> dict[str, str]:
    """Return the newer image release of each outdated pool, such as `1.36.2-20261026`.

    AWS publishes the recommended release in a public parameter.
    """
    found = {}
    for name in pools:
        group = aws.eks.get_node_group(cluster_name=spec.name, node_group_name=name)
        kind = f"{'arm64' if 'ARM_64' in group.ami_type else 'x86_64'}/{group.ami_type.rpartition('_')[2].lower()}"
        path = f"/aws/service/eks/optimized-ami/{group.version}/amazon-linux-2023/{kind}/recommended/release_version"
        newest = aws.ssm.get_parameter(name=path).value
        if version_numbers(newest) > version_numbers(group.release_version):
            found[name] = newest
    return found


def _cluster(cluster: Any, pools: dict[str, Any]) -> SeenCluster:
    authority = next((each.data for each in cluster.certificate_authorities or ()), "")
    is_private = cluster.vpc_config.endpoint_public_access is False
    return SeenCluster(
        version=cluster.version,
        state=cluster.status,
        working=cluster.status in _WORKING,
        server=cluster.endpoint or "",
        authority=base64.b64decode(authority or "").decode(),
        allowed=() if is_private else tuple(cluster.vpc_config.public_access_cidrs or ()),
        is_private=is_private,
        pools=tuple(
            SeenPool(name=name, version=pool.version, count=pool.scaling_configs[0].desired_size, state=pool.status)
            for name, pool in pools.items()
        ),
    )


def _find_iam_roles(cluster: str, region: str, parts: list[str]) -> Iterator[Found]:
    roles = answers({part: partial(aws.iam.get_role, name=role_name(cluster, region, part)) for part in parts}, _NOT_FOUND)
    for part, role in roles.items():
        if (role.tags or {}).get(CLUSTER_TAG) == cluster:
            free = partial(Found, kind="resource", costs=False)
            yield free(id=role.name, name=f"{part}-role", token=_ROLE, cluster_id=role.tags.get(ID_TAG, ""))
            for policy in aws.iam.get_role_policy_attachments(role_name=role.name).attached_policies or ():
                name = attachment_name(part, policy.policy_arn)
                yield free(id=f"{role.name}/{policy.policy_arn}", name=name, token=_ATTACHMENT, parent=role.name)


def _find_detached_interfaces(cluster: str, vpcs: list[str], group: str = "") -> Iterator[Found]:
    """Find the network interfaces that the CNI left detached (aws/amazon-vpc-cni-k8s#1223).

    These interfaces block the deletion of a subnet and of EKS's security group.
    """
    for vpc in vpcs:
        filters = [{"name": "vpc-id", "values": [vpc]}, {"name": "status", "values": ["available"]}]
        filters += [{"name": "group-id", "values": [group]}] if group else []
        for ident in aws.ec2.get_network_interfaces(filters=filters, tags={"cluster.k8s.amazonaws.com/name": cluster}).ids:
            yield Found(kind="interface", id=ident, name=ident, token=_INTERFACE, parent=vpc)
