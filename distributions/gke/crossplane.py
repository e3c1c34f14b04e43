"""Converts the GKE resources to Crossplane managed resources of provider-upjet-gcp v3.0."""

from __future__ import annotations

from collections.abc import Iterator, Mapping
from dataclasses import replace
from typing import Any

from sloth.api import ConfigError, CrossplaneKind, Declared, ManagedPlan

from . import account_id

_COMPUTE, _IAM, _GKE = (f"{name}.gcp.m.upbound.io" for name in ("compute", "cloudplatform", "container"))
_MEMBER = "gcp:projects/iAMMember:IAMMember"
KINDS = {
    "gcp:compute/network:Network": CrossplaneKind(_COMPUTE, "Network", "name"),
    "gcp:compute/subnetwork:Subnetwork": CrossplaneKind(_COMPUTE, "Subnetwork", "name"),
    "gcp:compute/router:Router": CrossplaneKind(_COMPUTE, "Router", "name"),
    "gcp:compute/routerNat:RouterNat": CrossplaneKind(_COMPUTE, "RouterNAT", "name"),
    "gcp:serviceaccount/account:Account": CrossplaneKind(_IAM, "ServiceAccount", "accountId"),
    _MEMBER: CrossplaneKind(_IAM, "ProjectIAMMember"),
    "gcp:container/cluster:Cluster": CrossplaneKind(_GKE, "Cluster", "name"),
    "gcp:container/nodePool:NodePool": CrossplaneKind(_GKE, "NodePool", "name"),
}
_SINGULAR = {"taints": "taint", "maintenanceExclusions": "maintenanceExclusion"}


def answer(plan: ManagedPlan, token: str) -> Mapping[str, Any]:
    """Reject a cloud lookup during an export. The program looks up only an existing subnet and the credentials' project."""
    if plan.existing:
        text = "the export cannot look up the ranges of an existing subnet"
        raise ConfigError("export/incomplete", text, where="spec.providers.gcp.existing", hint="export without `existing`")
    where = "spec.providers.gcp.project"
    raise ConfigError("export/incomplete", "the export must name the project", where=where, hint=f"set {where} in the spec")


def convert(plan: ManagedPlan, region: str, resource: Declared) -> Iterator[Declared]:
    """Convert a resource for Crossplane.

    An IAM member cannot refer to a service account, so the account's address is built from its id.
    """
    properties = dict(resource.properties)
    if resource.token == _MEMBER:
        properties["member"] = f"serviceAccount:{account_id(plan.cluster)}@{properties['project']}.iam.gserviceaccount.com"
    for block in properties.keys() & {"nodeConfig", "maintenancePolicy"}:
        properties[block] = {_SINGULAR.get(key, key): value for key, value in properties[block].items()}
    yield replace(resource, properties=properties)
