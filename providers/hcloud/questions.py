"""Queries Hetzner Cloud for a cluster's resources and for the locations, sizes and images that the project can use."""

from __future__ import annotations

from dataclasses import replace
from ipaddress import ip_address, ip_network
from typing import Any

import pulumi_hcloud as hcloud

from sloth.api import (
    CLUSTER_TAG,
    FOREIGN_ID,
    ID_TAG,
    NODE_TAG,
    Catalogue,
    Cloud,
    ClusterSpec,
    Found,
    Machine,
    PublicAddress,
    Size,
    Wanted,
    hardware,
    image_for,
    list_keeping_pools,
    reached,
)

from .program import LABELS
from .protected import describe_protection

_CLUSTER, _NODE = LABELS[CLUSTER_TAG], LABELS[NODE_TAG]
_PRIMARY_IP = "primaryIp:PrimaryIp"


def survey(cloud: Cloud, spec: ClusterSpec) -> list[Found]:
    """List the cluster's resources, with one query per kind.

    Resources of Kubernetes controllers lack sloth's label, but are attached to the cluster's servers.
    """
    ours = f"{_CLUSTER}={spec.name}"
    servers = hcloud.get_servers(with_selector=ours).servers
    ids = {int(server.id) for server in servers}
    networks = hcloud.get_networks(with_selector=ours).networks
    inside = {int(network.id) for network in networks}
    balancers = [
        item
        for item in hcloud.get_load_balancers().load_balancers
        if _belongs_to_cluster(item, spec.name) or _get_target_server_ids(item) & ids or item.network_id in inside
    ]
    volumes = [item for item in hcloud.get_volumes().volumes if _belongs_to_cluster(item, spec.name) or item.server_id in ids]
    homes = _find_existing_network(cloud, spec) or networks
    machines = reached({item.id: _build_machine(cloud, item, homes) for item in servers})
    # The primary IP that a server was created with has no labels.
    ips = hcloud.get_primary_ips(with_selector=None if list_keeping_pools(spec, cloud.name) else ours).primary_ips
    # A primary IP that already outlives its server was set up by somebody else.
    adoptable = {ip.assignee_id: _describe_address(ip) for ip in ips if ip.type == "ipv4" and ip.auto_delete}
    others: dict[Any, tuple[str, list[Any]]] = {
        "volume": ("volume:Volume", volumes),
        "network": ("network:Network", networks),
        "firewall": ("firewall:Firewall", hcloud.get_firewalls(with_selector=ours).firewalls),
        "ssh key": ("sshKey:SshKey", hcloud.get_ssh_keys(with_selector=ours).ssh_keys),
        "placement group": ("placementGroup:PlacementGroup", hcloud.get_placement_groups(with_selector=ours).placement_groups),
    }
    return [
        *(
            _found(spec.name, "server", "server:Server", item, machines[item.id], address=adoptable.get(item.id))
            for item in servers
        ),
        *(
            _found(spec.name, "address", _PRIMARY_IP, ip, address=_describe_address(ip))
            for ip in ips
            if _belongs_to_cluster(ip, spec.name)
        ),
        *(_describe_balancer(spec.name, item, inside) for item in balancers),
        *(_found(spec.name, kind, token, item) for kind, (token, items) in others.items() for item in items),
    ]


def _find_existing_network(cloud: Cloud, spec: ClusterSpec) -> list[Any]:
    """List the network that the spec names, if there is one."""
    existing = cloud.options(spec).get("existing")
    return [item for item in hcloud.get_networks().networks if item.name == existing["network"]] if existing else []


def _describe_address(item: Any) -> PublicAddress:
    return PublicAddress(
        token=f"hcloud:index/{_PRIMARY_IP}",
        id=str(int(item.id)),
        ip=item.ip_address,
        is_attached=bool(item.assignee_id),
        location=item.location,
        tags={} if item.auto_delete else item.labels or {},  # without tags it is saved again, which turns `auto_delete` off
    )


def _found(
    cluster: str, kind: Any, token: str, item: Any, machine: Machine | None = None, *, address: PublicAddress | None = None
) -> Found:
    return Found(
        kind=kind,
        id=str(item.id),
        name=item.name,
        node=(item.labels or {}).get(_NODE, ""),
        token=f"hcloud:index/{token}",
        machine=machine,
        address=address,
        cluster_id=_get_cluster_id(item),
        external=not _belongs_to_cluster(item, cluster),
        protection=describe_protection(f"hcloud:index/{token}", item),
    )


def _describe_balancer(cluster: str, item: Any, networks: set[int]) -> Found:
    """Describe a load balancer. A load balancer that hcloud-ccm put into the cluster's network belongs to the cluster."""
    found = _found(cluster, "load balancer", "loadBalancer:LoadBalancer", item)
    if found.external and item.delete_protection:  # the controller manager leaves it too
        return replace(found, cluster_id=FOREIGN_ID, protection="")
    if not found.external or item.network_id not in networks:
        return found
    of_service = "hcloud-ccm/service-uid" in (item.labels or {})
    return replace(found, cluster_id=None, parent=str(int(item.network_id)), external=not of_service)


def _get_cluster_id(item: Any) -> str:
    return str((item.labels or {}).get(LABELS[ID_TAG], ""))


def _belongs_to_cluster(item: Any, cluster: str) -> bool:
    return bool((item.labels or {}).get(_CLUSTER) == cluster)


def _get_target_server_ids(balancer: Any) -> set[int]:
    return {int(target.server_id) for target in balancer.targets or () if target.server_id}


def _find_private_address(server: Any, networks: list[Any]) -> tuple[str, str]:
    """Return the server's address in its cluster's network, and the network's id, which a list of servers leaves at 0."""
    matching = [network for network in networks if _get_cluster_id(network) == _get_cluster_id(server)]
    for network in matching or networks:
        for link in server.networks or ():
            if link.ip and ip_address(link.ip) in ip_network(network.ip_range):
                return link.ip, str(int(network.id))
    return "", ""


def _build_machine(cloud: Cloud, item: Any, networks: list[Any]) -> Machine:
    private, network = _find_private_address(item, networks)
    return cloud.machine(
        (item.labels or {}).get(_NODE, ""),
        str(item.id),
        address=item.ipv4_address,
        private=private,
        network=network,
        running=item.status in ("running", "initializing", "starting"),
        region=item.location,  # Hetzner does not tell its data centres apart any more: a location is both region and zone
    )


def catalogue(cloud: Cloud, spec: ClusterSpec, wanted: Wanted) -> Catalogue:
    """Return all locations, server types and images. Pulumi reports no prices or limits."""
    sizes = {item.name: _describe_size(item) for item in hcloud.get_server_types().server_types}
    # An image's name has one id per architecture.
    arms = ["arm" if each == "arm64" else "x86" for each in wanted.architectures(sizes)]
    images = hcloud.get_images(with_architectures=sorted(arms), with_statuses=["available"], include_deprecated=True).images
    images = sorted(images, key=lambda item: not item.is_deprecated)  # these still boot, but a successor gets the name
    return Catalogue(
        locations=frozenset(item.name for item in hcloud.get_locations().locations),
        sizes=sizes,
        # Snapshots have no name.
        images={image_for(item.name or str(item.id), hardware(item.architecture)): str(item.id) for item in images},
    )


def _describe_size(item: Any) -> Size:
    places = frozenset(location.name for location in item.locations if location.available and not location.is_deprecated)
    # No locations at all would mean that the cloud does not tell: what is sold out everywhere has to be somewhere else.
    return Size(
        name=item.name,
        cpus=int(item.cores),
        memory=int(item.memory * 1024),
        architecture=hardware(item.architecture),
        locations=places or frozenset({"none"}),
    )
