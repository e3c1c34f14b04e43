"""Converts the EKS resources to Crossplane managed resources of provider-upjet-aws v2.6."""

from __future__ import annotations

from collections.abc import Iterator, Mapping
from dataclasses import replace
from typing import Any

from sloth.api import ConfigError, CrossplaneKind, Declared, ManagedPlan, Output

from .settings import select_private_networks

_EC2, _IAM, _EKS = (f"{name}.aws.m.upbound.io" for name in ("ec2", "iam", "eks"))
_ROUTE, _IDENTITY = "aws:ec2/route:Route", "aws:eks/podIdentityAssociation:PodIdentityAssociation"
KINDS = {
    "aws:ec2/vpc:Vpc": CrossplaneKind(_EC2, "VPC"),
    "aws:ec2/internetGateway:InternetGateway": CrossplaneKind(_EC2, "InternetGateway"),
    "aws:ec2/subnet:Subnet": CrossplaneKind(_EC2, "Subnet"),
    "aws:ec2/routeTable:RouteTable": CrossplaneKind(_EC2, "RouteTable"),
    "aws:ec2/routeTableAssociation:RouteTableAssociation": CrossplaneKind(_EC2, "RouteTableAssociation"),
    _ROUTE: CrossplaneKind(_EC2, "Route"),
    "aws:ec2/eip:Eip": CrossplaneKind(_EC2, "EIP"),
    "aws:ec2/natGateway:NatGateway": CrossplaneKind(_EC2, "NATGateway"),
    "aws:iam/role:Role": CrossplaneKind(_IAM, "Role", "name"),
    "aws:iam/rolePolicy:RolePolicy": CrossplaneKind(_IAM, "RolePolicy", "name"),
    "aws:iam/rolePolicyAttachment:RolePolicyAttachment": CrossplaneKind(_IAM, "RolePolicyAttachment"),
    "aws:eks/cluster:Cluster": CrossplaneKind(_EKS, "Cluster", "name"),
    "aws:eks/accessEntry:AccessEntry": CrossplaneKind(_EKS, "AccessEntry"),
    "aws:eks/accessPolicyAssociation:AccessPolicyAssociation": CrossplaneKind(_EKS, "AccessPolicyAssociation"),
    "aws:eks/addon:Addon": CrossplaneKind(_EKS, "Addon"),
    "aws:eks/nodeGroup:NodeGroup": CrossplaneKind(_EKS, "NodeGroup", "nodeGroupName"),
    _IDENTITY: CrossplaneKind(_EKS, "PodIdentityAssociation"),
}


def answer(plan: ManagedPlan, token: str) -> Mapping[str, Any]:
    """Respond to a lookup during an export: subnets use only the pools' zones, and EKS chooses the addons' versions."""
    if plan.existing:
        summary = "an export asks no cloud, so it cannot tell the zones of existing subnets"
        raise ConfigError(
            "export/incomplete", summary, where="spec.providers.aws.existing", hint="export a copy of the spec without `existing`"
        )
    _reject_unexportable_settings(plan)
    if not plan.admins:
        where = "spec.kubernetes.admins"
        raise ConfigError("export/incomplete", "nobody could log in to the cluster", where=where, hint=f"list a role in {where}")
    if len(plan.locations) < 2 and not plan.running:  # the export of a running cluster has no subnets
        summary, hint = "EKS needs subnets in two zones", "list two zones in the `location` of a pool"
        raise ConfigError("export/incomplete", summary, where="spec.pools", hint=hint)
    return {"names": list(plan.locations)} if "getAvailabilityZones" in token else {}


def _reject_unexportable_settings(plan: ManagedPlan) -> None:
    addons = plan.settings.get("addons", ())
    uncarried = {
        ("spec.access.api", "private networks"): select_private_networks(plan.access_api),
        ("spec.providers.aws.securityGroups", "`securityGroups`"): any(pool.security_groups for pool in plan.pools),
        ("spec.kubernetes.addons", "`version: latest`"): any(entry.get("version") == "latest" for entry in addons),
    }
    for (where, what), is_used in uncarried.items():
        if is_used:
            hint = f"export a copy of the spec without {what}"
            raise ConfigError("export/incomplete", f"an export of EKS does not carry {what}", where=where, hint=hint)


def convert(plan: ManagedPlan, region: str, resource: Declared) -> Iterator[Declared]:
    """Convert a resource for Crossplane, and split off routes and pod identities.

    Only separate resources can refer to other resources.
    """
    region_property = {} if KINDS[resource.token].group == _IAM else {"region": region}
    properties = {**region_property, **{"taint" if key == "taints" else key: value for key, value in resource.properties.items()}}
    routes, identities = properties.pop("routes", ()), properties.pop("podIdentityAssociations", ())
    yield replace(resource, properties=properties)
    for route in routes:
        target = {"destinationCidrBlock" if key == "cidrBlock" else key: value for key, value in route.items()}
        table = {**region_property, "routeTableId": Output(resource.name), **target}
        yield Declared(token=_ROUTE, name=f"{resource.name}-default-route", properties=table)
    for identity in identities:
        about = {**region_property, "clusterName": properties["clusterName"], "namespace": "kube-system", **identity}
        yield Declared(token=_IDENTITY, name=f"{resource.name}-identity", properties=about)
