"""Checks whether the servers that the cloud no longer lists were deleted, and decides which node resources to keep."""

from __future__ import annotations

from collections.abc import Collection, Iterable, Mapping
from typing import Any

from sloth.clouds.match_pool_to_catalogue import Placements
from sloth.errors import MachinesError
from sloth.model.cloud_drift import CloudReader
from sloth.model.cloud_plugin_types import Found
from sloth.model.saved_cluster_state import Record
from sloth.pulumi.decide_which_drift_to_undo import TAGS
from sloth.pulumi.gather_ownership_evidence import Inventory
from sloth.pulumi.translate_progress_events import get_logical_name


def require_servers_deleted(nodes: Collection[str], state: Iterable[Mapping[str, Any]], reader: CloudReader) -> None:
    """Look up these nodes' servers at the cloud by their IDs in Pulumi's state. Raises MachinesError unless all are gone."""
    for resource in state:
        node = get_logical_name(resource["urn"])
        if node not in nodes:
            continue
        try:
            if not reader.read(resource["type"], [resource["id"]]):
                continue
            inputs = resource.get("inputs") or {}
            evidence = f"it exists, and had the tags {next((inputs[key] for key in TAGS if key in inputs), '')}"
        except LookupError as error:
            evidence = f"it may exist: {error}"
        raise MachinesError(
            "cloud/not-listed",
            f"{node}: its server {resource['id']} is not listed among the cluster's",
            detail=evidence,
            where=node,
            hint="restore its tags in the cloud's console, or wait a minute; then run the command again",
        )


def select_unchanged_placements(
    cloud: str, record: Record, changing: Collection[str], found: Iterable[Found], inventory: Inventory
) -> Placements:
    """Return the placements of the nodes that are not in `changing`, whose resources stay unchanged.

    These nodes never get a new server, because this run has no user data for them. If the server of a node that stays in the
    cluster was deleted, the server remains in Pulumi's state. Raises MachinesError.
    """
    others = {name: placement for name, placement in record.placements(cloud).items() if name not in changing}
    held = {item.node for item in found if item.kind == "server"}
    lost = {name for name in others.keys() - held if record.node(name).is_staying}
    if lost:
        held |= lost.intersection(inventory.list_servers_in_state())
    if endangered := sorted({disk.node for disk in inventory.disks()} & (lost - held)):
        summary = f"{cloud} is not changed while volumes are without their machine: {', '.join(endangered)}"
        raise MachinesError("autoscaler/machine-missing", summary, hint="sloth up")
    return {name: placement for name, placement in others.items() if name in held}
