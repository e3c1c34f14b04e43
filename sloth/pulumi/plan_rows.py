"""Converts Pulumi's resource changes to the rows of a plan."""

from __future__ import annotations

from collections.abc import Iterable, Mapping
from typing import Any

from sloth.model.cloud_drift import ADDED
from sloth.model.plan import Action, MachineChange
from sloth.model.sizes import GROWING, describe_disk, is_ordered_larger, list_disks
from sloth.pulumi.events import Change
from sloth.pulumi.placing import describe_placement
from sloth.pulumi.sizes import list_parts
from sloth.pulumi.task import node_of


def in_plan(provider: str, change: Change, nodes: Iterable[str], placements: Mapping[str, Mapping[str, Any]]) -> MachineChange:
    """Convert a change to a plan row. The resource belongs to one of the `nodes`, or is shared by all."""
    node = "" if ADDED in change.causes else node_of(change.name, set(nodes))
    placement = placements.get(node, {}) if change.name == node else {}
    action: Action = change.action  # type: ignore[assignment]  # CHANGES has the same words
    return MachineChange(
        node=node,
        action=action,
        kind="server" if change.name == node and node else kind_of(change.token),
        name=change.name,
        provider=provider,
        cause=change.causes,
        detail=_describe_growth(change, node, placements.get(node, {})) or describe_placement(placement),
        price=placement.get("price"),
        currency=placement.get("currency", ""),
    )


def _describe_growth(change: Change, node: str, placement: Mapping[str, Any]) -> str:
    """Describe how the disk of an updated server or volume grows, or return "" if it does not grow."""
    for disk, part in list_parts(node, placement).items():
        if change.action == "update" and change.name == part and is_ordered_larger(placement, disk):
            return f"{describe_disk(disk)} grows from {placement[GROWING][disk]} to {list_disks(placement)[disk]} GiB"
    return ""


def kind_of(token: str) -> str:
    """Return a readable kind for a Pulumi type token, such as `load balancer` for `hcloud:index/loadBalancer:LoadBalancer`."""
    word = token.rpartition(":")[2]
    return "".join(f" {letter.lower()}" if letter.isupper() and at else letter.lower() for at, letter in enumerate(word))
