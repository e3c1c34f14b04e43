"""Finds the servers and volumes that are in Pulumi's state but missing from the cloud's resource listing.

The listing may lag, or someone may have taken the resources over.
"""

from __future__ import annotations

import json
from collections.abc import Iterable, Iterator, Mapping, Sequence
from dataclasses import replace
from typing import Any

from sloth.contracts.cloud_plugin_base import Cloud
from sloth.model.cloud_drift import CloudReader
from sloth.model.cloud_plugin_types import FOREIGN_ID, Found, Kind
from sloth.model.cluster_id import get_cluster_id
from sloth.model.saved_cluster_state import Record
from sloth.pulumi import assign_servers_to_stacks
from sloth.pulumi.stack_with_plan import find_owner_node
from sloth.pulumi.translate_progress_events import get_logical_name


def find_unlisted(resources: Iterable[Mapping[str, Any]], record: Record, cloud: str, reader: CloudReader) -> Iterator[Found]:
    """Read the servers and volumes among these state `resources` from the cloud, and yield those that exist.

    A volume that has lost its name or tags no longer belongs to the cluster.
    """
    nodes = _map_volumes_to_nodes(record, cloud)
    nodes |= {node: node for node in record.placements(cloud) if record.node(node).host_keys}
    for resource in resources:
        part = get_logical_name(resource["urn"])
        if part not in nodes:
            continue
        item = Found(kind="volume", id=resource["id"], name=f"{record.cluster}-{part}", node=nodes[part], token=resource["type"])
        try:
            live = reader.read(item.token, [item.id]).get(item.id)
        except LookupError:
            live = {}  # it may exist, and shows none of its marks
        if live is None:
            continue
        if part == item.node:  # it goes, and must be in the question: kept, it would be left without its firewall
            yield replace(item, kind="server")
            continue
        is_intact = has_original_name_and_tags(resource.get("inputs"), live, name=item.name, cluster_id=get_cluster_id(record))
        yield item if is_intact else replace(item, cluster_id=FOREIGN_ID, external=True)


def describe_state_resources(resources: Iterable[Mapping[str, Any]], record: Record, cloud: Cloud) -> Iterator[Found]:
    """Describe the state's resources, except for those that are only a part of another."""
    nodes = set(record.placements(cloud.name))
    volumes = _map_volumes_to_nodes(record, cloud.name)
    for resource in resources:
        token, part = resource["type"], get_logical_name(resource["urn"])
        if token.startswith("pulumi:") or token in cloud.tagless:
            continue
        kind: Kind = "server" if token in cloud.sealed else "resource"
        if part in volumes:
            kind = "volume"
        yield Found(kind=kind, id=resource["id"], name=f"{record.cluster}-{part}", node=find_owner_node(part, nodes), token=token)


def _map_volumes_to_nodes(record: Record, cloud: str) -> dict[str, str]:
    """Map the logical names of data volumes to their nodes."""
    servers = (
        assign_servers_to_stacks.build_server_plan(node, placement, None) for node, placement in record.placements(cloud).items()
    )
    return {f"{server.name}-{volume.name}": server.name for server in servers for volume in server.volumes}


def find_moved_volumes(
    disks: Sequence[Found], ours: Iterable[Found], state: Sequence[Mapping[str, Any]], holder: str, reader: CloudReader
) -> list[Found]:
    """Return the volumes that someone has attached to another server, or all `disks` if they cannot be read."""
    try:
        live = reader.read(disks[0].token, [disk.id for disk in disks])
    except LookupError:
        return list(disks)
    ids = {get_logical_name(resource["urn"]): resource["id"] for resource in state} | map_server_ids(ours)
    stored = {resource["id"]: resource.get("inputs") or {} for resource in state if resource["type"] == disks[0].token}
    # A state may have learned a stranger's server, so its holder counts only if the node's server is unknown.
    stored |= {disk.id: {} for disk in disks if disk.node in ids}
    return [
        disk
        for disk in disks
        if is_on_other_server(stored.get(disk.id, {}), live.get(disk.id, {}), holder=holder, server=ids.get(disk.node))
    ]


def map_server_ids(ours: Iterable[Found]) -> dict[str, str]:
    """Map each node to its server's ID in the survey. Pulumi's state lacks that ID if the cloud's response was lost."""
    return {item.node: item.id for item in ours if item.kind == "server"}


def is_on_other_server(stored: Mapping[str, Any], live: Mapping[str, Any], *, holder: str, server: str | None) -> bool:
    """Return whether the volume's property `holder` names a server other than its node's `server`."""
    new = _read_attached_server_ids(live, holder) - _read_attached_server_ids(stored, holder)
    return any(ident != server and not ident.endswith(f"/{server}") for ident in new)  # Google gives links


def _read_attached_server_ids(properties: Mapping[str, Any], path: str) -> set[str]:
    key, _, part = path.partition(".")
    value = properties.get(key)
    entries = value if isinstance(value, list) else [value]
    return {str(entry.get(part) if part else entry) for entry in entries if entry}


def has_original_name_and_tags(stored: object, live: object, *, name: str, cluster_id: str) -> bool:
    """Whether a volume still has the name and the tags that sloth gave it."""
    return all(mark in json.dumps(live) for mark in (name, cluster_id, "sloth") if mark in json.dumps(stored))
