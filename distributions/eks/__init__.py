"""The `eks` distribution, which runs clusters on Amazon Elastic Kubernetes Service."""

from __future__ import annotations

import hashlib
from collections.abc import Iterator, Mapping, Sequence
from typing import Any

from sloth.api import Cloud, ClusterSpec, Fee, Managed, SeenCluster, SlothError, is_private, not_possible, shortened

from .identities import check_identities
from .schema import SCHEMA
from .settings import KEY_FIELD, check_change, check_settings

ROLES = ("control", "nodes", "disks")
# Maps each EKS addon to whether it must wait for nodes. Nodes become Ready only after the other addons are installed.
ADDONS = {
    **dict.fromkeys(("vpc-cni", "kube-proxy", "eks-pod-identity-agent"), False),
    **dict.fromkeys(("coredns", "snapshot-controller", "aws-ebs-csi-driver"), True),
}
_SMALLEST_NETWORK = 20  # a prefix length; the network is split into 32 subnets, and every pod uses an address


def role_name(cluster: str, region: str, part: str) -> str:
    """Return the name of an IAM role. The name includes the region, because roles are global to the account."""
    return shortened(f"{cluster}-{region}-{part}", 64)


def attachment_name(part: str, policy_arn: str) -> str:
    """Return the Pulumi logical name for the attachment of a policy to a role."""
    name = f"{part}-{policy_arn.rpartition('/')[2]}"
    if part in ROLES:
        return name
    # The hash is needed because a user's policy can have the same name as an AWS policy.
    return f"{name}-{hashlib.sha256(policy_arn.encode()).hexdigest()[:6]}"


def get_pool_role_suffix(pool: str) -> str:
    """Return the `part` of the role name for a pool that has its own policies."""
    return f"pool.{pool}"


class Eks(Managed):
    """Manages an EKS cluster with managed node groups and access entries."""

    name, provider, title = "eks", "aws", "Amazon EKS"
    cluster_type = "aws:eks/cluster:Cluster"
    pool_type = "aws:eks/nodeGroup:NodeGroup"
    token_files = {"AWS_SHARED_CREDENTIALS_FILE": "~/.aws/credentials", "AWS_CONFIG_FILE": "~/.aws/config"}
    fields = {
        "kubernetesNetworkConfig": "spec.network.services",
        "encryptionConfig": KEY_FIELD.removesuffix(".keyARN"),
        "cidrBlock": "spec.providers.aws.network",
        "vpcId": "spec.providers.aws.network",
        "subnetIds": "spec.providers.aws.existing",
        "region": "spec.providers.aws.region",
    }
    has_pod_network = False
    has_snapshots = True
    unencrypted_class = ("ebs-csi-default-sc", {"encrypted": "true"})  # the driver's addon has no setting for its parameters
    updates_images = False
    pool_fields = (
        "securityGroups",
        "policies",
    )
    autoscaler = "eks-autoscaler"
    reserved_labels = (*Managed.reserved_labels, "eks.amazonaws.com")  # aws/containers-roadmap#1451
    included = ("network-policy",)
    patience = 6 * 3600.0  # A pool is upgraded node by node, but by default the Pulumi plugin times out after an hour.
    faults = (
        (r"UnauthorizedOperation|AccessDenied", "credentials", "give the key the policy of docs/clouds/eks.md"),
        (r"DeleteConflict", "in-use", ""),
    )
    tagless = {"aws:eks/accessEntry:AccessEntry": "{clusterName}:{principalArn}"}  # no provider function lists access entries

    def options_schema(self) -> Mapping[str, Any]:
        return SCHEMA

    def fee(self, spec: ClusterSpec) -> Fee:
        return Fee(standard=0.10, extended=0.60)

    def check(self, spec: ClusterSpec) -> Sequence[SlothError]:
        problems = [*check_settings(spec, self.title), *_check_networks(spec)]
        problems += [*check_identities(spec.kubernetes.options), *_check_autoscaling(spec)]
        if not any(pool.count and all(taint.endswith(":PreferNoSchedule") for taint in pool.taints) for pool in spec.pools):
            text = "CoreDNS needs a node without taints, and EKS would wait 20 minutes for one"
            problems.append(not_possible("spec.pools", text, "add a pool without taints, with a count of 1 or more"))
        for pool in spec.pools:  # aws-controllers-k8s/community#2208
            for key in (key for key, value in pool.labels.items() if not value):
                where = f"spec.pools[{pool.name}].labels"
                problems.append(not_possible(where, "EKS takes no label with an empty value", f'write {key}: "true"'))
        return problems

    def check_change(self, cloud: Cloud, spec: ClusterSpec, seen: SeenCluster | None) -> Sequence[SlothError]:
        return list(check_change(spec, seen, cloud.home(spec)))


def _check_autoscaling(spec: ClusterSpec) -> Iterator[SlothError]:
    if not any(pool.autoscale for pool in spec.pools):
        return
    for pool in spec.pools:
        if not pool.count and not pool.autoscale:
            text = f"the autoscaler would give pool {pool.name} a node, because a node group's maximum is at least 1"
            yield not_possible(f"spec.pools[{pool.name}].count", text, "remove the pool, or give it `autoscale`")


def _check_networks(spec: ClusterSpec) -> Iterator[SlothError]:
    if spec.network.pods != type(spec.network)().pods:
        yield not_possible("spec.network.pods", "pods of EKS have addresses of the VPC", "set spec.providers.aws.network instead")
    services = spec.network.services
    if not (is_private(services) and 12 <= int(services.rpartition("/")[2]) <= 24):
        text = f"EKS needs a private network from /12 to /24 for Services, not {services}"
        yield not_possible("spec.network.services", text, "use 10.43.0.0/16")
    options = spec.providers.get("aws", {})
    network = str(options.get("network", ""))
    if network and not options.get("existing") and int(network.rpartition("/")[2]) > _SMALLEST_NETWORK:
        text = f"{network} is too small for EKS, where every pod takes an address: the prefix must be {_SMALLEST_NETWORK} or less"
        yield not_possible("spec.providers.aws.network", text, "use 10.120.0.0/16")


PLUGIN = Eks()
