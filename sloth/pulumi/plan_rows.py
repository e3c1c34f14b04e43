"""Converts Pulumi's resource changes to the rows of a plan."""

from __future__ import annotations

from collections.abc import Iterable, Mapping
from typing import Any

from sloth.model.cloud_drift import ADDED
from sloth.model.disk_sizes import GROWING, describe_disk, is_disk_growth_requested, list_disks
from sloth.model.plan import Action, MachineChange
from sloth.pulumi.node_placement import describe_placement
from sloth.pulumi.read_sizes_and_prevent_shrinking import map_disks_to_resources
from sloth.pulumi.stack_with_plan import find_owner_node
from sloth.pulumi.translate_progress_events import Change


def to_plan_row(
    provider: str, change: Change, nodes: Iterable[str], placements: Mapping[str, Mapping[str, Any]]
) -> MachineChange:
    """Convert a change to a plan row. The resource belongs to one of the `nodes`, or is shared by all."""
    node = "" if ADDED in change.causes else find_owner_node(change.name, set(nodes))
    placement = placements.get(node, {}) if change.name == node else {}
    action: Action = change.action  # type: ignore[assignment]  # CHANGES has the same words
    return MachineChange(
        node=node,
        action=action,
        kind="server" if change.name == node and node else describe_resource_kind(change.token),
        name=change.name,
        provider=provider,
        cause=change.causes,
        detail=_describe_growth(change, node, placements.get(node, {})) or describe_placement(placement),
        price=placement.get("price"),
        currency=placement.get("currency", ""),
    )


def _describe_growth(change: Change, node: str, placement: Mapping[str, Any]) -> str:
    """Describe how the disk of an updated server or volume grows, or return "" if it does not grow."""
    for disk, part in map_disks_to_resources(node, placement).items():
        if change.action == "update" and change.name == part and is_disk_growth_requested(placement, disk):
            return f"{describe_disk(disk)} grows from {placement[GROWING][disk]} to {list_disks(placement)[disk]} GiB"
    return ""


def describe_resource_kind(token: str) -> str:
    """Return a readable kind for a Pulumi type token, such as `load balancer` for `hcloud:index/loadBalancer:LoadBalancer`."""
    word = token.rpartition(":")[2]
    return "".join(f" {letter.lower()}" if letter.isupper() and at else letter.lower() for at, letter in enumerate(word))
