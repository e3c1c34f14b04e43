"""Queries AWS for the resources that Kubernetes controllers created.

Their tags contain only the cluster's name, which other tools use too.
"""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from dataclasses import replace

import pulumi_aws as aws

from sloth.api import Found, one

from .protected import describe_balancer_protection

NOT_FOUND = "NotFound|not found|couldn't find|no matching"
_VOLUME = "aws:ebs/volume:Volume"
_GROUP = "aws:ec2/securityGroup:SecurityGroup"
_TARGETS = "aws:lb/targetGroup:TargetGroup"
_BALANCER = "aws:lb/loadBalancer:LoadBalancer"
_CLASSIC = "aws:elb/loadBalancer:LoadBalancer"


def survey(cluster: str, own_vpcs: Sequence[str], shared_vpc: str = "") -> list[Found]:
    """List the controllers' load balancers and security groups in the given VPCs, and their disks, which belong to no VPC.

    A resource in a shared VPC may belong to another cluster with the same name.
    """
    vpcs = [*own_vpcs, shared_vpc] if shared_vpc else own_vpcs
    owned = {f"kubernetes.io/cluster/{cluster}": "owned"}
    disks = aws.ebs.get_ebs_volumes(tags=owned).ids
    found = [Found(kind="volume", id=ident, name=ident, token=_VOLUME, external=True) for ident in disks]
    # The second tag is that of the AWS Load Balancer Controller.
    for key, value in {**owned, "elbv2.k8s.aws/cluster": cluster}.items():
        found += [item for item in _find_load_balancers(key, value) if item.parent in vpcs]
        for vpc in vpcs:
            groups = aws.ec2.get_security_groups(filters=[{"name": "vpc-id", "values": [vpc]}], tags={key: value}).ids
            found += [Found(kind="firewall", id=ident, name=ident, token=_GROUP, parent=vpc) for ident in groups]
    found = [item if item.parent in own_vpcs else replace(item, external=True) for item in found]
    return [_with_group_name(item) for item in {item.id: item for item in found}.values()]


def _with_group_name(item: Found) -> Found:
    """Add the name to a security group in a shared VPC. The name can prove that the group belongs to a Service of the cluster."""
    group = one(NOT_FOUND, aws.ec2.get_security_group, id=item.id) if item.token == _GROUP and item.external else None
    return replace(item, name=group.name) if group else item


def _find_load_balancers(key: str, value: str) -> Iterator[Found]:
    """Find the load balancers and target groups with a tag.

    Each is looked up, because the tagging service omits the VPC and lists deleted resources.
    """
    wanted = {"tag_filters": [{"key": key, "values": [value]}], "resource_type_filters": ["elasticloadbalancing"]}
    for row in aws.resourcegroupstaggingapi.get_resources(**wanted).resource_tag_mapping_lists:
        arn = row.resource_arn
        kind, *parts = arn.rpartition(":")[2].split("/")
        if kind == "loadbalancer" and len(parts) == 1:
            yield from _find_classic_balancer(parts[0])
        elif kind == "loadbalancer" and (balancer := one(NOT_FOUND, aws.lb.get_load_balancer, arn=arn)):
            found = Found(kind="load balancer", id=arn, name=parts[1], token=_BALANCER, parent=balancer.vpc_id)
            yield replace(found, protection=describe_balancer_protection(arn, balancer))
        elif kind == "targetgroup" and (targets := one(NOT_FOUND, aws.lb.get_target_group, arn=arn)):
            yield Found(kind="group", id=arn, name=parts[0], token=_TARGETS, parent=targets.vpc_id)


def _find_classic_balancer(name: str) -> Iterator[Found]:
    balancer = one(NOT_FOUND, aws.elb.get_load_balancer, name=name)
    if balancer and balancer.subnets:
        vpc = aws.ec2.get_subnet(id=balancer.subnets[0]).vpc_id
        yield Found(kind="load balancer", id=name, name=name, token=_CLASSIC, parent=vpc)
