"""Hints for a node that is permanently lost. The advice depends on whether sloth can create a new machine for the node."""

from __future__ import annotations

from sloth.model.node import Lease

# Stands beside every advice to replace a node or a pool.
REPLACING_DELETES = "a node that is replaced or removed loses the data on its disks and volumes"

# These take the place of that advice where the record may be wrong and the node healthy.
EXPLAIN_IMPORT = "sloth explain state/outdated-import"
REFRESH = "sloth state refresh"
TRUST_IMPORT = "If the plan shows only what you want: sloth up --trust-import"


def advise_replacement(lease: Lease, *, has_volumes: bool = False) -> str:
    """Return a hint on how to replace the node. The hint ends with a command that asks before it changes anything."""
    flag = " --allow-data-loss" if has_volumes else ""
    if lease.ordinal:
        return f"sloth up --replace {lease.name}{flag}"
    return f"put another host in its place in the spec, then `sloth up{flag}`"


def advise_abandoning_node(lease: Lease) -> str:
    """Return a hint on the quickest way to go on without the node. A control plane cannot shrink by one node."""
    return advise_replacement(lease) if lease.role == "control-plane" else f"sloth nodes remove {lease.name}"
