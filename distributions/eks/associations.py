"""Lists Pod Identity associations through the EKS API, because Pulumi has no function for that and the ids are random."""

from __future__ import annotations

from collections.abc import Iterator
from contextlib import closing
from typing import Any

from botocore.config import Config

from sloth.api import CLUSTER_TAG, Cloud, ClusterSpec, Found

from .identities import Identity
from .token import log_in

_TOKEN = "aws:eks/podIdentityAssociation:PodIdentityAssociation"  # noqa: S105  a type of the engine


def find_associations(cloud: Cloud, spec: ClusterSpec) -> Iterator[Found]:
    """List the Pod Identity associations that sloth created in a cluster. Raises CredentialsError and botocore's errors."""
    with closing(open_eks_client(cloud, spec)) as client:
        pages = client.get_paginator("list_pod_identity_associations").paginate(clusterName=spec.name)
        for row in pages.search("associations[?!ownerArn]"):  # the others belong to addons
            ident = row["associationId"]
            details = client.describe_pod_identity_association(clusterName=spec.name, associationId=ident)["association"]
            if details.get("tags", {}).get(CLUSTER_TAG) == spec.name:
                name = Identity(row["namespace"], row["serviceAccount"]).name
                yield Found(kind="resource", id=f"{spec.name},{ident}", name=name, token=_TOKEN, parent=spec.name, costs=False)


def open_eks_client(cloud: Cloud, spec: ClusterSpec) -> Any:
    """Return an EKS client, which the caller must close. Raises CredentialsError."""
    session, _, _ = log_in(cloud, spec)
    return session.create_client("eks", config=Config(connect_timeout=10, read_timeout=30, retries={"mode": "standard"}))
