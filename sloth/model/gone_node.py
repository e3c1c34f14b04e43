"""What to do about a node that is gone for good, which depends on whether sloth can create machines for it."""

from __future__ import annotations

import re

from sloth.model.node import Lease

# Stands beside every advice to replace a node or a pool.
REPLACING_DELETES = "a node that is replaced or removed loses the data on its disks and volumes"

# These take the place of that advice where the record may be wrong and the node healthy.
IMPORT_DOUBT = "the imported record may be older than the node"
EXPLAIN_IMPORT = "sloth explain state/outdated-import"
REFRESH = "sloth state refresh"
TRUST_IMPORT = "If the plan shows only what you want: sloth up --trust-import"

# Commands that delete a machine, or turn the whole cluster's data back.
_DESTROYING = re.compile(
    r"sloth (nodes (replace|remove)|(up|recover) --replace|down|backup restore)\b(?!.* --(keep-volumes|namespace))"
)


def destroys(advice: str) -> bool:
    """Whether the text names such a command."""
    return bool(_DESTROYING.search(advice))


def advise_replacement(lease: Lease, *, has_volumes: bool = False) -> str:
    """Return the way to a successor. It ends with a command that asks before it changes anything."""
    flag = " --allow-data-loss" if has_volumes else ""
    if lease.ordinal:
        return f"sloth up --replace {lease.name}{flag}"
    return f"put another host in its place in the spec, then `sloth up{flag}`"


def advise_giving_up(lease: Lease) -> str:
    """Return the shortest way to go on without it. A control plane cannot shrink by one node."""
    return advise_replacement(lease) if lease.role == "control-plane" else f"sloth nodes remove {lease.name}"
