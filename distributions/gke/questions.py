"""Queries Google Cloud for a GKE cluster, for resources that its controllers left behind, and for the available versions."""

from __future__ import annotations

import base64
import json
from collections.abc import Iterator
from functools import partial
from typing import Any

from pulumi_gcp import compute, container, organizations, projects, serviceaccount

from sloth.api import CLUSTER_TAG, FOREIGN_ID, Cloud, ClusterSpec, Found, Seen, SeenCluster, SeenPool, answers, one

from . import NODE_ROLE, PLUGIN, account_id, get_release_channel
from .firewalls import find_leaked_rules
from .ranges import get_range_names, get_subnet

_NOT_FOUND = "Error 404|notFound|not found"
_ACCOUNT, _MEMBER = "gcp:serviceaccount/account:Account", "gcp:projects/iAMMember:IAMMember"
_ENDPOINTS = "gcp:compute/networkEndpointGroup:NetworkEndpointGroup"
_NETWORK_RESOURCES = {  # part -> kind, collection, type
    "network": ("network", "global/networks", "network:Network"),
    "subnet": ("subnet", "regions/{}/subnetworks", "subnetwork:Subnetwork"),
    "router": ("router", "regions/{}/routers", "router:Router"),
}


def survey(cloud: Cloud, spec: ClusterSpec) -> Seen:
    """List the cluster's resources. Each resource is looked up by name, and counts only if it has the cluster's tag."""
    project, region = organizations.get_client_config().project, cloud.region(cloud.places(spec)[0])
    found = [*_find_network_resources(spec.name, project, region), *_find_node_account(spec.name, project)]
    cluster = one(_NOT_FOUND, container.get_cluster, name=spec.name, location=region)
    labels = (cluster.effective_labels or {}) if cluster else {}
    owner = labels.get("sloth-id", "") if labels.get("sloth-cluster") == spec.name else FOREIGN_ID
    ident = f"projects/{project}/locations/{region}/clusters/{spec.name}"
    if cluster is not None:
        found.append(Found(kind="resource", id=ident, name=spec.name, token=PLUGIN.cluster_type, cluster_id=owner))
    if owner != FOREIGN_ID:
        for pool in cluster.node_pools or ():
            path = f"{ident}/nodePools/{pool.name}"
            found.append(Found(kind="resource", id=path, name=pool.name, token=PLUGIN.pool_type, parent=ident))
        return Seen(cluster=_cluster(cluster), resources=tuple(found))
    # Only without a cluster: its controllers run in the control plane, and would create these again.
    network = next((item.id for item in found if item.kind == "network"), "")
    leaked = [*find_leaked_rules(cloud, spec, network), *_find_leaked_endpoint_groups(network, region)] if network else []
    return Seen(resources=tuple(found), leaked=tuple(leaked))


def versions(cloud: Cloud, spec: ClusterSpec) -> dict[str, str]:
    """Map each minor version, up to the newest of the cluster's channel, to its end of support. Google reports no dates."""
    offer = container.get_engine_versions(location=cloud.region(cloud.places(spec)[0]))
    latest = offer.release_channel_latest_version.get(get_release_channel(spec.kubernetes.options)) or offer.latest_master_version
    numbers = {int(version.split(".")[1]) for version in (latest, *offer.valid_master_versions)}
    minors = [f"1.{number}" for number in sorted(numbers, reverse=True) if number <= int(latest.split(".")[1])]
    return {minor: PLUGIN.support.get(minor, "") for minor in minors}


def network_problems(cloud: Cloud, spec: ClusterSpec) -> Iterator[str]:
    """Check that the existing subnet has all that a cluster needs, so that GKE need not change it."""
    existing = cloud.options(spec)["existing"]
    subnet = get_subnet(existing, cloud.region(cloud.places(spec)[0]))
    if not subnet.private_ip_google_access:  # GKE would switch it on for good; in a Shared VPC it cannot
        yield f"subnet {existing['subnet']} lacks Private Google Access, which GKE's private nodes need"
    names = get_range_names(subnet)
    for field, cidr in {"pods": spec.network.pods, "services": spec.network.services}.items():
        if cidr not in names:
            present = ", ".join(names) or "none"
            yield f"spec.network.{field}: {cidr} is no secondary range of subnet {existing['subnet']}, which has {present}"


def _cluster(cluster: Any) -> SeenCluster:
    """Describe the cluster. Pulumi reports no status; a cluster without an endpoint is still being created."""
    authority = next((each.cluster_ca_certificate for each in cluster.master_auths or ()), "")
    blocks = [block.cidr_block for each in cluster.master_authorized_networks_configs or () for block in each.cidr_blocks or ()]
    return SeenCluster(
        version=cluster.master_version,
        working=bool(cluster.endpoint),
        server=f"https://{cluster.endpoint}" if cluster.endpoint else "",
        authority=base64.b64decode(authority or "").decode(),
        allowed=tuple(blocks),
        pools=tuple(
            SeenPool(name=pool.name, version=pool.version, count=int(pool.node_count) * len(pool.node_locations))
            for pool in cluster.node_pools or ()
        ),
    )


def _find_network_resources(cluster: str, project: str, region: str) -> Iterator[Found]:
    questions = {
        "network": partial(compute.get_network, name=f"{cluster}-network"),
        "subnet": partial(compute.get_subnetwork, name=f"{cluster}-subnet", region=region),
        "router": partial(compute.get_router, name=f"{cluster}-router", region=region, network=f"{cluster}-network"),
    }
    for part, item in answers(questions, _NOT_FOUND).items():
        if item.description == f"{CLUSTER_TAG}={cluster}":
            kind: Any
            kind, collection, token = _NETWORK_RESOURCES[part]
            ident = f"projects/{project}/{collection.format(region)}/{cluster}-{part}"
            yield Found(kind=kind, id=ident, name=f"{cluster}-{part}", token=f"gcp:compute/{token}")


def _find_node_account(cluster: str, project: str) -> Iterator[Found]:
    """Find the nodes' service account and role binding. The display name holds the tag, as Pulumi reports no description."""
    # By its id alone, the plugin asks `projects/-`, where Google answers 403 for an account that does not exist.
    domain = ".".join(reversed(project.split(":")))  # `example.com:shop` has `shop.example.com`
    name = f"projects/{project}/serviceAccounts/{account_id(cluster)}@{domain}.iam.gserviceaccount.com"
    account = one(_NOT_FOUND, serviceaccount.get_account, account_id=name)
    if account is None or account.display_name != f"{CLUSTER_TAG}={cluster}":
        return
    yield Found(kind="resource", id=account.name, name="nodes", token=_ACCOUNT, costs=False)
    bindings = json.loads(projects.get_iam_policy(project=project).policy_data).get("bindings", ())
    if any(each["role"] == NODE_ROLE and account.member in each["members"] for each in bindings):
        yield Found(kind="resource", id=f"{project} {NODE_ROLE} {account.member}", name="nodes-role", token=_MEMBER, costs=False)


def _find_leaked_endpoint_groups(network: str, region: str) -> Iterator[Found]:
    """Find the endpoint groups that Ingresses left, which block the network's deletion (kubernetes/ingress-gce#1195)."""
    zones = compute.get_zones(region=region).names
    # Without a filter, the function fails at any group of the project that has no subnet, such as a hybrid one.
    ask = partial(compute.get_network_endpoint_groups, filter='name eq "k8s.*"')
    for zone, answer in answers({zone: partial(ask, zone=zone) for zone in zones}).items():
        for group in answer.network_endpoint_groups or ():
            if group.network.endswith(network) and group.name.startswith("k8s"):
                ident = f"{network.partition('/global/')[0]}/zones/{zone}/networkEndpointGroups/{group.name}"
                yield Found(kind="group", id=ident, name=group.name, token=_ENDPOINTS, parent=network)
