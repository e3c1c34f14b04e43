"""Queries a running cluster for the facts that `settings.py` and the Pulumi program need. Queries only what the spec requires."""

from __future__ import annotations

import ssl
from collections.abc import Mapping
from contextlib import closing
from socket import create_connection
from typing import Any
from urllib.parse import urlsplit

import pulumi_aws as aws

from sloth.api import CLUSTER_TAG, Cloud, ClusterSpec

from .associations import open_eks_client
from .settings import get_kms_key_arn, get_public_access

_CONNECT_TIMEOUT = 5.0  # seconds for a connection


def inspect_cluster_settings(cloud: Cloud, spec: ClusterSpec, cluster: Any, authority: str) -> dict[str, Any]:
    """Return the cluster's `key`, its `otherGroups`, `hasApiGroup`, `isClosed`, and why its private endpoint is `unreachable`."""
    settings, network = spec.kubernetes.options, cluster.vpc_config
    found: dict[str, Any] = {}
    if groups := network.security_group_ids:
        tags = {CLUSTER_TAG: spec.name, "Name": f"{spec.name}-api"}
        own = aws.ec2.get_security_groups(filters=[{"name": "vpc-id", "values": [network.vpc_id]}], tags=tags).ids
        found |= {"hasApiGroup": bool(own), "otherGroups": sorted(set(groups) - set(own))}
    if network.endpoint_public_access is False:
        found["isClosed"] = True
    if get_kms_key_arn(settings):
        found["key"] = _read_kms_key(cloud, spec)
    if get_public_access(settings) is False and network.endpoint_public_access:
        found["unreachable"] = _try_private_endpoint(spec.name, cluster, authority)
    return found


def inspect_addons_and_pools(addons: Mapping[str, Any], pools: Mapping[str, Any]) -> dict[str, Any]:
    """Return the names of the `configuredAddons`, which have values, and of the `plainPools`, which have no launch template."""
    return {
        "configuredAddons": sorted(name for name, addon in addons.items() if addon.configuration_values),
        "plainPools": sorted(name for name, pool in pools.items() if not pool.launch_templates),
    }


def _read_kms_key(cloud: Cloud, spec: ClusterSpec) -> str:
    """Read the ARN of the cluster's KMS key from the EKS API, because the Pulumi function does not report the key."""
    with closing(open_eks_client(cloud, spec)) as client:
        configs = client.describe_cluster(name=spec.name)["cluster"].get("encryptionConfig", ())
    return next((str(each["provider"]["keyArn"]) for each in configs if each.get("provider", {}).get("keyArn")), "")


def _try_private_endpoint(name: str, cluster: Any, authority: str) -> str:
    """Connect to each network interface of the control plane, and return the first failure or "".

    Connecting to the API's DNS name would prove nothing: from outside the VPC, the name resolves to the public endpoint as long
    as that endpoint exists.
    """
    # EKS user guide, network-reqs: the interfaces have this description.
    filters = [
        {"name": "vpc-id", "values": [cluster.vpc_config.vpc_id]},
        {"name": "description", "values": [f"Amazon EKS {name}"]},
    ]
    addresses = [
        aws.ec2.get_network_interface(id=ident).private_ip for ident in aws.ec2.get_network_interfaces(filters=filters).ids
    ]
    if not (addresses and authority):
        return "the control plane's network interfaces were not found"
    url = urlsplit(cluster.endpoint)
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
    context.load_verify_locations(cadata=authority)  # another network may have a host at the same address
    for address in addresses:
        try:
            with create_connection((address, url.port or 443), _CONNECT_TIMEOUT) as connection:
                context.wrap_socket(connection, server_hostname=url.hostname).close()
        except OSError as error:
            return f"{address}: {error}"
    return ""
