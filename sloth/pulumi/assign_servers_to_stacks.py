"""Assigns servers to stacks. Pure functions.

A stack has at most STACK_SIZE servers: beyond that the SDK's work grows with the square of their number, and so do the bytes that
the engine writes. The first stack contains the network and all control-plane nodes; most clusters have only this one.
"""

from __future__ import annotations

from collections import Counter
from collections.abc import Mapping, Sequence
from dataclasses import replace
from typing import Any

from sloth.addon_manager.cloud_addon_facts import BALANCERS, VOLUMES, list_node_named_pools, list_providers_with_addon
from sloth.clouds.track_machine_cloud_identity import IDENTITY, find_cloud, pool_identity
from sloth.clouds.track_node_cloud_permissions import firewalls_by_pool, roles_by_pool
from sloth.contracts.cloud_plugin_base import Cloud
from sloth.model.cloud_plugin_types import CloudPlan, ServerPlan, Volume
from sloth.model.disk_sizes import DISK, SYSTEM_DISK, is_disk_growth_requested, list_wanted_disks, parse_gib
from sloth.model.secret import Secret
from sloth.model.spec import AccessSpec, ClusterSpec

STACK_SIZE = 100  # servers
Placement = Mapping[str, Any]


def assign_stacks(names: Sequence[str], roles: Mapping[str, str], known: Mapping[str, Placement]) -> dict[str, int]:
    """Assign each new node to the first stack that has room. Control-plane nodes are always in stack 0."""
    used = Counter(int(placement.get("stack", 0)) for placement in known.values())
    large = len(names) + len(known) > STACK_SIZE
    answer = {}
    for name in names:
        number = 0
        if large and roles.get(name) != "control-plane":
            number = next(number for number in range(1, len(names) + len(known) + 2) if used[number] < STACK_SIZE)
        used[number] += 1
        answer[name] = number
    return answer


def build_placement_settings(spec: ClusterSpec, pool_name: str) -> dict[str, Any]:
    """Return the pool settings to save in a placement, so that a server's declaration does not change when its pool does."""
    pool = spec.pool(pool_name)
    options = pool.options
    cloud = find_cloud(pool.provider)
    disks = list_wanted_disks(cloud.sizing, cloud.options(spec), options) if cloud else {}
    return {
        "pool": pool.name,
        "role": pool.role,
        "public": options.get("public", True),
        "spot": options.get("spot", False),
        "volumes": [dict(volume) for volume in options.get("volumes", ())],
        **({DISK: disks[SYSTEM_DISK]} if SYSTEM_DISK in disks else {}),
        **({"sameName": True} if pool in list_node_named_pools(spec) else {}),
        **({IDENTITY: pool_identity(pool)} if pool_identity(pool) else {}),
    }


def build_server_plan(name: str, placement: Placement, user_data: Secret | None) -> ServerPlan:
    """Build a server from its placement."""
    return ServerPlan(
        name=name,
        pool=str(placement["pool"]),
        role=str(placement["role"]),
        size=str(placement["size"]),
        location=str(placement["location"]),
        image=str(placement["image"]),
        user_data=user_data or Secret("", known=False),
        public=bool(placement.get("public", True)),
        spot=bool(placement.get("spot", False)),
        same_name=bool(placement.get("sameName", False)),
        identity=str(placement.get(IDENTITY, "")),
        volumes=tuple(_build_volume(each, placement) for each in placement.get("volumes", ())),
        disk=int(placement.get(DISK, 0)),
        is_disk_growing=is_disk_growth_requested(placement, SYSTEM_DISK),
    )


def _build_volume(fields: Mapping[str, Any], placement: Placement) -> Volume:
    name, size = fields["name"], parse_gib(fields["size"])
    return Volume(name=name, size=size, mount=fields.get("mount", ""), is_growing=is_disk_growth_requested(placement, name))


def build_stack_plans(
    cloud: Cloud,
    spec: ClusterSpec,
    placements: Mapping[str, Placement],
    *,
    access: AccessSpec,
    ssh_public_key: str,
    user_data: Mapping[str, Secret],
    cluster_id: str = "",
) -> dict[int, CloudPlan]:
    """Return the plan of each stack, by stack number. The first stack always exists, because it contains the network."""
    servers = {name: build_server_plan(name, placement, user_data.get(name)) for name, placement in placements.items()}
    numbers = {name: int(placement.get("stack", 0)) for name, placement in placements.items()}
    members = tuple(name for name, one in servers.items() if one.role == "control-plane")
    balance = members if spec.kubernetes.load_balancer == "provider" and cloud.abilities.balancer else ()
    base = CloudPlan(
        cluster=spec.name,
        cluster_id=cluster_id if cloud.reads_id else "",
        network=cloud.cidr(spec),
        options=cloud.options(spec),
        servers=(),
        # Without servers, as when the last one leaves, the spec says where what they share is.
        locations=tuple(sorted({one.location for one in servers.values()})) or cloud.places(spec)[:1],
        ssh_public_key=ssh_public_key,
        access_ssh=access.ssh,
        access_api=access.api,
        open_ports=access.ports,
        mesh_port=spec.mesh.port,
        labels=spec.labels,
        ccm=cloud.name in list_providers_with_addon(spec, BALANCERS),
        csi=cloud.name in list_providers_with_addon(spec, VOLUMES),
        roles=roles_by_pool(cloud, spec, placements),
        groups=firewalls_by_pool(cloud, spec, placements),
        private=any(not one.public for one in servers.values()),
    )
    return {
        number: replace(
            base,
            servers=tuple(servers[name] for name in servers if numbers[name] == number),
            balance=balance if number == 0 else (),
        )
        for number in sorted({0, *numbers.values()})
    }


def stack_name(cloud: str, number: int) -> str:
    """Return the name of a cloud's stack: `hcloud` for the first, then `hcloud-1`, and so on."""
    return f"{cloud}-{number}" if number else cloud
