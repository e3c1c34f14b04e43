"""Queries an OpenStack cloud for a cluster's resources and for the zones, flavors and images that the project can use.

Only ports can be listed. Other functions find a single match by tag or name, and fail otherwise.
"""

from __future__ import annotations

import re
from collections.abc import Callable, Iterator, Sequence
from dataclasses import replace
from functools import partial
from types import SimpleNamespace
from typing import Any

from pulumi_openstack import blockstorage, compute, identity, images, loadbalancer, networking

from sloth.api import (
    CLUSTER_TAG,
    ID_TAG,
    Catalogue,
    Cloud,
    ClusterSpec,
    Found,
    Machine,
    Quota,
    Size,
    Wanted,
    id_among,
    one,
    reached,
)

# The plugin's ways to say "none". A cloud that lacks a service ("No suitable endpoint could be found") has none of it either.
NOT_FOUND = r"no results|could not find any|no [\w ]+ found|not found|\b404\b"
UUID = re.compile(r"[0-9a-f]{8}(-[0-9a-f]{4}){3}-[0-9a-f]{12}")
ADDRESS = "networking/floatingIp:FloatingIp"
UNSETTLED = "Invalid power_state"  # what `getInstanceV2` says of a server that is being made
# Stands for several matches, of which the plugin tells nothing.
AMBIGUOUS = SimpleNamespace(id="", listeners=(), pools=(), metadata=None)


def survey(cloud: Cloud, spec: ClusterSpec) -> list[Found]:
    """List the cluster's resources. Servers are found through the tag of their ports, and other resources by tag or name."""
    tag = [f"{CLUSTER_TAG}:{spec.name}"]
    listed = [one(NOT_FOUND, networking.get_port, port_id=id_) for id_ in networking.get_port_ids(tags=tag).ids]
    ports = [(port.name.removeprefix(f"{spec.name}-").removesuffix("-port"), port) for port in listed if port]
    wanted = (f"{pool.name}-{ordinal}" for pool in cloud.pools(spec) for ordinal in range(1, pool.most + 1))
    nodes = sorted({*dict(ports), *wanted})
    addresses = {
        node: _find_floating_ips(f"{spec.name}-{node}-address", tag, [port for of, port in ports if of == node]) for node in nodes
    }
    public = {port.id: item.address for node, port in ports for item in addresses[node] if _is_address_of_port(item, port)}
    return [
        *_find_ports_and_servers(cloud, spec, ports, public),
        *(_found("address", item, f"{spec.name}-{node}-address", ADDRESS, node) for node in nodes for item in addresses[node]),
        *_find_volumes(cloud, spec, nodes),
        *_find_shared_resources(spec, tag),
    ]


def find_other_servers(ours: Sequence[Found]) -> Iterator[Found]:
    """Find the servers that have a port of their own in these networks or security groups."""
    filters: list[dict[str, Any]] = [{"network_id": item.id} for item in ours if item.kind == "network"]
    filters += [{"security_group_ids": [item.id]} for item in ours if item.kind == "firewall"]
    ports = {ident for criteria in filters for ident in networking.get_port_ids(**criteria).ids or ()}
    for ident in sorted(ports - {item.id for item in ours}):
        port = one(NOT_FOUND, networking.get_port, port_id=ident)
        if not (port and (port.device_owner or "").startswith("compute:") and _read_power_state_and_zone(port.device_id)[0]):
            continue
        server = one(UNSETTLED, compute.get_instance_v2, id=port.device_id)
        name = server.name if server else port.device_id
        if not name.startswith("amphora-"):  # a load balancer's own machine, which only administrators see
            yield Found(kind="server", id=port.device_id, name=name)


def _find_single_match(function: Callable[..., Any], absent: str = NOT_FOUND, **criteria: Any) -> Any:
    """Call a lookup function, and return its only match, None if nothing matches, or a placeholder if several resources match."""
    matches = one("more than one|multiple results", lambda: [one(absent, function, **criteria)])
    return matches[0] if matches else AMBIGUOUS


def _find_floating_ips(description: str, tag: list[str], ports: list[Any]) -> list[Any]:
    """Find a node's floating IPs by description, because the node's name may be too long for a tag.

    Ports distinguish addresses with the same description.
    """
    ask = partial(_find_single_match, networking.get_floating_ip, description=description, tags=tag)
    item = ask()
    if item is not AMBIGUOUS:
        return [item] if item else []
    return [attached for port in ports if (attached := ask(port_id=port.id))] or [AMBIGUOUS]


def _is_address_of_port(address: Any, port: Any) -> bool:
    """Return whether the address is attached to the port, or was detached from a port of the same cluster."""
    if address is AMBIGUOUS:
        return False
    return bool(address.port_id == port.id if address.port_id else id_among(address.all_tags) == id_among(port.all_tags))


def _find_ports_and_servers(
    cloud: Cloud, spec: ClusterSpec, ports: list[tuple[str, Any]], public: dict[str, str]
) -> Iterator[Found]:
    """List each node's port and the server that the port is attached to."""
    states = {port.id: _read_power_state_and_zone(port.device_id) if port.device_id else ("", "") for _, port in ports}
    there = [(node, port) for node, port in ports if states[port.id][0]]
    machines = reached(
        {port.id: _build_machine(cloud, node, port, public.get(port.id, ""), states[port.id]) for node, port in there}
    )
    token = "openstack:compute/instance:Instance"  # noqa: S105 - the engine's name of a type
    for node, port in sorted(ports, key=lambda pair: pair[0]):
        found = _found("interface", port, port.name, "networking/port:Port", node)
        yield found
        if machine := machines.get(port.id):
            yield replace(found, kind="server", id=machine.id, name=f"{spec.name}-{node}", token=token, machine=machine)


def _build_machine(cloud: Cloud, node: str, port: Any, address: str, state: tuple[str, str]) -> Machine:
    private, running, where = next(iter(port.all_fixed_ips), ""), state[0] == "active", {"region": port.region, "zone": state[1]}
    return cloud.machine(
        node, port.device_id, address=address, private=private, network=port.network_id, running=running, **where
    )


def _read_power_state_and_zone(id_: str) -> tuple[str, str]:
    """Power state and zone of a server; empty if it does not exist."""
    try:
        found = one(NOT_FOUND, compute.get_instance_v2, id=id_)
    except Exception as error:
        if UNSETTLED not in str(error):
            raise
        return "unsettled", ""
    return (found.power_state, found.availability_zone) if found else ("", "")


def _find_volumes(cloud: Cloud, spec: ClusterSpec, nodes: list[str]) -> Iterator[Found]:
    for _, node, disk in cloud.disks(spec, nodes):
        if item := _find_single_match(blockstorage.get_volume_v3, name=f"{spec.name}-{disk}"):
            found = _found("volume", item, f"{spec.name}-{disk}", "blockstorage/volume:Volume", node)
            tags = item.metadata or {}
            yield replace(found, cluster_id=tags.get(ID_TAG, ""), external=tags.get(CLUSTER_TAG) != spec.name)


def _find_shared_resources(spec: ClusterSpec, tag: list[str]) -> Iterator[Found]:
    api, key, control = (f"{spec.name}-{part}" for part in ("balancer", "ssh-key", "placement"))
    if item := _find_single_match(networking.get_floating_ip, description=f"{api}-address", tags=tag):
        yield _found("address", item, f"{api}-address", ADDRESS)
    # Without a role for load balancers one may not even look at them, and need not.
    absent = NOT_FOUND if spec.kubernetes.load_balancer == "provider" else rf"{NOT_FOUND}|\b403\b"
    if item := _find_single_match(loadbalancer.get_loadbalancer_v2, absent, name=api, tags=tag):
        yield _found("load balancer", item, api, "loadbalancer/loadBalancer:LoadBalancer")
        # It cannot be deleted while it has these; what belongs to a pool goes with it.
        for part, token, items in (("listener", "listener:Listener", item.listeners), ("pool", "pool:Pool", item.pools)):
            for each in items:
                yield _found("load balancer", each, f"{api}-{part}", f"loadbalancer/{token}", costs=False, parent=item.id)
        for each in item.pools:
            yield from _list_members_and_monitor(api, one(NOT_FOUND, loadbalancer.get_pool_v2, pool_id=each.id))
    if router := _find_single_match(networking.get_router, tags=tag):
        yield _found("router", router, getattr(router, "name", f"{spec.name}-router"), "networking/router:Router")
        # Its interface is of the same project, its port to the outside of none; owners' names differ with the kind of router.
        for id_ in networking.get_port_ids(device_id=router.id, tenant_id=router.tenant_id).ids if router.id else ():
            kind = "openstack:networking/routerInterface:RouterInterface"
            yield Found(kind="gateway", id=id_, name=f"{router.name}-interface", token=kind, costs=False, parent=router.id)
    free: list[tuple[Any, str, Callable[..., Any], dict[str, Any]]] = [
        ("subnet", "networking/subnet:Subnet", networking.get_subnet, {"tags": tag}),
        ("network", "networking/network:Network", networking.get_network, {"tags": tag}),
        ("firewall", "networking/secGroup:SecGroup", networking.get_sec_group, {"tags": tag}),
        ("ssh key", "compute/keypair:Keypair", compute.get_keypair, {"name": key}),
        ("placement group", "compute/serverGroup:ServerGroup", compute.get_servergroup_v2, {"name": control}),
    ]
    for kind, token, function, criteria in free:
        if item := _find_single_match(function, **criteria):
            yield _found(kind, item, getattr(item, "name", criteria.get("name", f"{spec.name}-{kind}")), token)


def _list_members_and_monitor(api: str, pool: Any) -> Iterator[Found]:
    """Members and monitor of a pool."""
    parts = [("member", f"{pool.id}/{member.id}", member.name) for member in pool.members] if pool else []
    parts += [("monitor", pool.healthmonitor_id, f"{api}-monitor")] if pool and pool.healthmonitor_id else []
    for part, id_, name in parts:
        token = f"openstack:loadbalancer/{part}:{part.title()}"
        yield Found(kind="load balancer", id=id_, name=name, token=token, costs=False, parent=pool.id)


def _found(kind: Any, item: Any, name: str, token: str, node: str = "", **more: Any) -> Found:
    tags = getattr(item, "all_tags", None) or getattr(item, "tags", None)  # of the network service, or of a load balancer
    cluster_id = id_among(tags) if tags else None
    found = Found(kind=kind, id=item.id, name=name, node=node, token=f"openstack:{token}", cluster_id=cluster_id, **more)
    return replace(found, ambiguous=item is AMBIGUOUS)


def catalogue(cloud: Cloud, spec: ClusterSpec, wanted: Wanted) -> Catalogue:
    """Return the zones, flavors and images. OpenStack has no prices. The external network must exist."""
    networking.get_network(external=True, name=cloud.options(spec).get("externalNetwork"))
    flavors = {
        name: item for name in wanted.sizes if (item := one(NOT_FOUND, compute.get_flavor, name=name)) and item.name == name
    }
    named = {cloud.image(spec, pool) for pool in cloud.pools(spec)}  # the user's own id may be one that no list has
    found = {name: _find_image_id(name) for name in wanted.images if name in named or not _is_unlisted_image_id(name)}
    return Catalogue(
        locations=frozenset(compute.get_availability_zones().names),
        sizes={name: Size(name=name, cpus=item.vcpus, memory=item.ram) for name, item in flavors.items()},
        images={name: id_ for name, id_ in found.items() if id_},
    )


def _is_unlisted_image_id(name: str) -> bool:
    """Return whether `name` is an image id that is in no list.

    Hidden and community images still boot, and have separate lists.
    """
    lists = (images.get_image_ids(hidden=hidden, visibility=who).ids for hidden in (False, True) for who in (None, "community"))
    return bool(UUID.fullmatch(name)) and not any(name in ids for ids in lists)


def _find_image_id(name: str) -> str:
    """Id of the newest image with that name, ignoring case and separators."""
    if UUID.fullmatch(name):
        return name
    alike = "(?i)^" + "[ _.-]*".join(re.escape(word) for word in name.split("-")) + "$"
    ask = partial(one, NOT_FOUND, images.get_image, most_recent=True)
    item = ask(name=name) or ask(name_regex=alike)
    return str(item.id) if item else ""


def quotas(cloud: Cloud, spec: ClusterSpec, wanted: Wanted) -> list[Quota]:
    """Return the project's quotas without their usage, which only administrators can query (`get_limits_v2`)."""
    mine = compute.get_quota_set_v2(project_id=identity.get_auth_scope(name="sloth").project_id)
    limits = {"servers": mine.instances, "vCPUs": mine.cores, "memory (MiB)": mine.ram}
    return [Quota(what=what, limit=limit) for what, limit in limits.items() if limit >= 0]  # -1: no limit
