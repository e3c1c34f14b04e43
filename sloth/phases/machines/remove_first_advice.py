"""Advises removing old nodes first when a quota or an address conflict blocks the creation of their replacements."""

from __future__ import annotations

from contextlib import suppress

from sloth.errors import ConfigError, HostTakenError, SlothError
from sloth.model.pending_change import PendingChange
from sloth.model.saved_cluster_state import Record
from sloth.model.spec import ClusterSpec
from sloth.phases.plan_node_changes import list_leaving_nodes

_NO_ROOM = ("cloud/quota", "plan/addresses-exhausted")
_COMMAND = "sloth up --remove-first"


def advise_removing_first(error: SlothError, spec: ClusterSpec, record: Record) -> None:
    """Extend a quota or address error with the old nodes that are in the way, and the advice to remove them first."""
    goal = record.goal or PendingChange()
    if error.code == "cloud/capacity" and goal.spares:
        serving = " ".join(spare if spare in goal.idle_spares else node for spare, node in goal.spares.items())
        error.detail = f"{error.detail}\n{serving} still serves; to keep it: sloth nodes uncordon {serving}".strip()
    parts = error.problems if isinstance(error, ConfigError) and error.problems else (error,)
    if record.managed or not all(part.code in (*_NO_ROOM, "node/other-owner") for part in parts):
        return
    old: list[str] = []
    with suppress(ConfigError):
        old = [lease.name for lease in list_leaving_nodes(spec, record) if record.node(lease.name).joined]
    if error.code == "node/other-owner":
        old = [name for name in old if isinstance(error, HostTakenError) and name == error.own_node]
    servers = {lease.name for lease in record.leases if lease.role == "control-plane" and record.node(lease.name).joined}
    if not old:
        return
    if servers and servers.issubset(old):  # the only server cannot leave first
        if error.code == "node/other-owner":  # the usual advice, to uninstall the node, would delete the cluster's data
            error.detail = f"{old[0]} is the only control-plane node and cannot be renamed: restore its pool and host name"
            error.hint = "sloth plan"
        return
    order = f"new nodes join before {', '.join(old)} can leave, and no old node was changed"
    cost = f"`{_COMMAND}` removes the old nodes first: pods that fit nowhere else are down until the new ones are Ready"
    if error.code == "node/other-owner":
        error.detail = f"{order}\n{cost}"
    else:
        error.detail = f"{error.detail}\n{order}\nto keep that order, {error.hint}\n{cost}".strip()
    error.hint = _COMMAND
