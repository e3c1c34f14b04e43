"""Queries Azure for an AKS cluster and for the available Kubernetes versions."""

from __future__ import annotations

import base64
from collections.abc import Iterator
from typing import Any, Protocol, cast

from pulumi_azure import containerservice, core, network

from sloth.api import CLUSTER_TAG, FOREIGN_ID, ID_TAG, Cloud, ClusterSpec, Found, Secret, Seen, SeenCluster, SeenPool, one

from . import PLUGIN, SYSTEM
from .neighbours import find_blockades, find_openings
from .node_group import SUBNETS, is_created_by_aks

_NOT_FOUND = "NotFound|not found"
_GROUP = "azure:core/resourceGroup:ResourceGroup"


class _Azure(Protocol):
    """The methods that the `azure` provider has in addition to the methods of every cloud."""

    def unseen_in(self, group: str, parent: str) -> list[Found]: ...


def survey(cloud: Cloud, spec: ClusterSpec) -> Seen:
    """List the resource group, the cluster, and every other resource that would be deleted with the group or the cluster."""
    name = f"{spec.name}-group"
    group = one(_NOT_FOUND, core.get_resource_group, name=name)
    if group is None:
        return Seen()
    owner = _get_owner_id(group, spec.name)
    found = [Found(kind="group", id=group.id, name=name, token=_GROUP, cluster_id=owner, reusable=owner != FOREIGN_ID)]
    if owner == FOREIGN_ID:
        return Seen(resources=tuple(found))
    azure = cast("_Azure", cloud)
    found += _find_others_in_group(name, group.id, spec.name)
    found += azure.unseen_in(name, group.id)
    cluster = one(_NOT_FOUND, containerservice.get_kubernetes_cluster, name=spec.name, resource_group_name=name)
    if cluster is None:
        return Seen(resources=tuple(found))
    owner = _get_owner_id(cluster, spec.name)
    found.append(
        Found(kind="resource", id=cluster.id, name=spec.name, token=PLUGIN.cluster_type, cluster_id=owner, parent=group.id)
    )
    for pool in cluster.agent_pool_profiles:
        if pool.name != SYSTEM:
            ident = f"{cluster.id}/agentPools/{pool.name}"
            found.append(Found(kind="resource", id=ident, name=pool.name, token=PLUGIN.pool_type, parent=cluster.id))
    found += _find_others_in_node_group(cluster.node_resource_group, cluster.id, spec.name)
    found += azure.unseen_in(cluster.node_resource_group, cluster.id)
    return Seen(cluster=_cluster(cluster), resources=tuple(found))


def _get_owner_id(item: Any, cluster: str) -> str:
    tags = item.tags or {}
    return str(tags.get(ID_TAG, "")) if tags.get(CLUSTER_TAG) == cluster else FOREIGN_ID


def _list_group_resources(group: str) -> list[Any] | None:
    """List the resources in a group. Returns None if the role lacks the permission, which matters only for `down`."""

    def ask() -> list[Any]:
        answer = one(_NOT_FOUND, core.get_resources, resource_group_name=group)  # a failed cluster may have no node group
        return list(answer.resources or ()) if answer else []

    contents: list[Any] | None = one("AuthorizationFailed", ask)
    return contents


def _find_others_in_group(group: str, parent: str, cluster: str) -> Iterator[Found]:
    """List the group's resources except the cluster. If listing is denied, Pulumi cannot delete the group either."""
    for item in _list_group_resources(group) or ():
        if (_get_resource_type(item), item.name) == ("managedclusters", cluster):
            continue
        if (
            _get_resource_type(item) == "virtualmachines" and _get_owner_id(item, cluster) != FOREIGN_ID
        ):  # a namesake with its own nodes
            yield Found(kind="server", id=item.id, name=item.name, parent=parent, cluster_id=FOREIGN_ID)
        else:
            yield _describe_external_resource(item, parent)


def _find_others_in_node_group(group: str, parent: str, cluster: str) -> Iterator[Found]:
    """List the resources that AKS did not create. AKS deletes the node resource group and all contents with the cluster."""
    contents = _list_group_resources(group)
    if contents is None:
        yield Found(kind="group", id=group, name="that the role may not list", parent=parent, external=True)
    for item in contents or ():
        if not is_created_by_aks(cluster, item.type, item.name, item.tags or {}):
            yield _describe_external_resource(item, parent)
        elif _get_resource_type(item) == "virtualnetworks":
            yield from _find_others_in_network(item.name, group, parent)


def _find_others_in_network(name: str, group: str, parent: str) -> Iterator[Found]:
    """List the subnets and peerings that others added to AKS's network. The listing of the resource group omits both."""
    found = one(_NOT_FOUND, network.get_virtual_network, name=name, resource_group_name=group)
    if found is None:
        return
    for subnet in sorted(set(found.subnets or ()) - SUBNETS):
        yield Found(kind="subnet", id=f"{found.id}/subnets/{subnet}", name=subnet, parent=parent, external=True)
    for peering in found.vnet_peerings or ():
        ident = f"{found.id}/virtualNetworkPeerings/{peering}"
        yield Found(kind="resource", id=ident, name=peering, parent=parent, external=True)


def _get_resource_type(item: Any) -> str:
    return str(item.type).rpartition("/")[2].lower()


def _describe_external_resource(item: Any, parent: str) -> Found:
    """Describe an external resource. The type token is omitted, because the role for AKS may not delete the resource."""
    kind: Any = "volume" if _get_resource_type(item) in ("disks", "snapshots") else "resource"
    return Found(kind=kind, id=item.id, name=item.name, parent=parent, external=True)


def versions(cloud: Cloud, spec: ClusterSpec) -> dict[str, str]:
    """Map each available minor version to its end of support. Azure lists only patches, oldest first, and no dates."""
    region = cloud.region(cloud.places(spec)[0])
    patches = containerservice.get_kubernetes_service_versions(location=region, include_preview=False).versions
    return {(minor := patch.rpartition(".")[0]): PLUGIN.support.get(minor, "") for patch in reversed(patches)}


def network_problems(cloud: Cloud, spec: ClusterSpec) -> Iterator[str]:
    """Check that the existing subnet blocks other hosts in the network and allows the cluster's own traffic."""
    existing = cloud.options(spec)["existing"]
    where = {"resource_group_name": existing["resourceGroup"], "virtual_network_name": existing["network"]}
    subnet = network.get_subnet(name=existing["subnet"], **where)
    if not subnet.network_security_group_id:
        yield f"subnet {subnet.name} has no security group, so every neighbour would reach the nodes: docs/clouds/aks.md"
        return
    parts = subnet.network_security_group_id.split("/")
    group = network.get_network_security_group(name=parts[-1], resource_group_name=parts[4])
    prefixes = [prefix for prefix in subnet.address_prefixes if ":" not in prefix]
    rules, pods = group.security_rules, spec.network.pods
    for problem in (*find_openings(rules, prefixes, allowed=[*prefixes, pods]), *find_blockades(rules, prefixes, pods)):
        yield f"security group {group.name} of subnet {subnet.name}: {problem}"


def _cluster(cluster: Any) -> SeenCluster:
    """Describe the cluster. Pulumi reports no status; a cluster without credentials is still being created or has failed."""
    pools = [
        SeenPool(name=pool.name, version=pool.orchestrator_version, count=pool.count) for pool in cluster.agent_pool_profiles
    ]
    about: dict[str, Any] = {
        "version": cluster.current_kubernetes_version or cluster.kubernetes_version,
        "allowed": tuple(cluster.api_server_authorized_ip_ranges or ()),
        "pools": tuple(pools),
    }
    if not cluster.kube_configs:
        return SeenCluster(**about, working=False)
    login = cluster.kube_configs[0]
    return SeenCluster(
        **about,
        server=login.host,
        authority=_decode_pem(login.cluster_ca_certificate),
        certificate=_decode_pem(login.client_certificate),
        key=Secret(_decode_pem(login.client_key)),
    )


def _decode_pem(encoded: str) -> str:
    return base64.b64decode(encoded).decode()
