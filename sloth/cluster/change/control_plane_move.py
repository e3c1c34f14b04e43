"""Plans and checks the move of a cluster's only control-plane node, before any machine is created."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from dataclasses import replace
from typing import Any

from sloth import registry
from sloth.addon_manager.locate_ingress_controller import list_keeping_pools
from sloth.cluster.change.batches import Batch
from sloth.cluster.change.request import UP, Request
from sloth.cluster.predict_volume_loss import include_leaving_hosts
from sloth.contracts.cloud_plugin_base import Cloud
from sloth.contracts.read_and_check_cloud_settings import words
from sloth.errors import ConfigError, KubernetesError
from sloth.mesh.invitations.invited_host_ssh_access import list_hosts
from sloth.model.node import Lease
from sloth.model.persistent_public_ip_tags import KEEP_ADDRESSES
from sloth.model.predicted_outage_types import Outages
from sloth.phases.discovery import find_server_phases
from sloth.phases.machines.track_size_changes import ReadPlacement
from sloth.phases.nodes.control_plane_move_checks import build_lost_server_error, build_move_blocked_error, list_dns_changes
from sloth.runtime.refuse_wrong_spec import enforce_protection
from sloth.runtime.run_context import RunContext

_PLACEMENT = ("size", "location")
_MACHINE = ("provider", "image", *_PLACEMENT)


def with_server_move(context: RunContext, request: Request) -> Request:
    """Extend a plain `up` with a move, if the spec was edited to a size or location that the only server does not have.

    Only an edit counts, because a spec that is older than its machine must not move the server. Raises SlothError.
    """
    record = context.record
    servers = [lease for lease in record.leases if lease.role == "control-plane"]
    pools = [pool for pool in context.loaded.spec.pools if pool.role == "control-plane" and pool.count]
    if not request.finishes_pending_change or request.order != "default" or len(servers) != 1:
        return request
    [server] = servers
    is_kept = [(pool.name, pool.provider, pool.count) for pool in pools] == [(server.pool, server.provider, 1)]
    is_successor = record.goal is not None and server.name in record.goal.add
    if not (is_kept and record.is_at_cloud(server.name) and record.node(server.name).joined) or is_successor:
        return request
    wanted, applied = (
        _read_pool_choices(document, server.pool, _PLACEMENT) for document in (context.loaded.raw, record.document)
    )
    edited = [field for field in wanted if wanted[field] and applied.get(field, wanted[field]) != wanted[field]]
    if not edited:
        return request
    reading = ReadPlacement(server)  # the user may have resized the machine in the cloud's console
    context.run([reading], context.cluster(as_recorded=True))
    if all(reading.placement[field] in wanted[field] for field in edited):
        return request
    if server.pool in list_keeping_pools(context.loaded.spec, server.provider) and not record.moving_server:
        raise _explain_kept_address(server, record.document)
    return replace(request, remove=[server.name], order="add-first")


def _explain_kept_address(server: Lease, applied: Mapping[str, Any]) -> ConfigError:
    name = server.name
    command = f"sloth nodes replace {name} --add-first"
    lines = [f"To move to a server with another address, run `{command}`."]
    if not _can_keep_address(server, applied):
        lines.append(f"{server.provider} cannot keep the present address, which was assigned before keepAddresses was applied.")
    else:
        if server.ordinal in (1, 2):  # a new node takes the lowest free number, so two moves restore only these names
            second = f"sloth nodes replace {server.pool}-{2 if server.ordinal == 1 else 1} --add-first"
            lines.append(f"To get the address back after that move, run `{second}`, which creates a new {name}.")
            lines.append("The address does not respond between the two moves, and cannot leave its location or region.")
        lines.append(f"To keep the address without a move, resize {name} in the cloud's console and run `sloth up` again.")
    reason = "its pool keeps its addresses, but the new server would get another address"
    return build_move_blocked_error(name, reason, f"{command} --dry-run", "\n".join(lines))


def _can_keep_address(server: Lease, applied: Mapping[str, Any]) -> bool:
    """Return whether the server's present address is kept already, or can still be adopted."""
    pools = applied.get("spec", {}).get("pools", ())
    if any(pool["name"] == server.pool and pool.get(KEEP_ADDRESSES) for pool in pools):
        return True
    cloud = registry.provider(server.provider)
    return isinstance(cloud, Cloud) and cloud.address_rules().adopts


def _read_pool_choices(document: Mapping[str, Any], name: str, fields: Sequence[str]) -> dict[str, tuple[str, ...]]:
    """Return the values that a spec allows for these fields of a pool, or nothing if the spec lacks that pool."""
    spec = document.get("spec", {})
    for pool in spec.get("pools", ()):
        if pool["name"] == name:
            defaults = spec.get("providers", {}).get(pool.get("provider")) or {}
            return {field: words(pool.get(field) or defaults.get(field)) for field in fields}
    return {}


def check_server_move(context: RunContext, batches: Sequence[Batch]) -> None:
    """Raise ConfigError if these batches would delete the last server too early, or would begin a move that is not safe."""
    for batch in batches:
        members = [x.name for x in batch.record.leases if x.role == "control-plane" and batch.record.node(x.name).joined]
        if len(members) == 1 and members[0] in batch.going and members[0] not in batch.plan.later:
            summary = f"{members[0]} is the only control-plane node, so it cannot leave before a new one has joined"
            raise ConfigError("plan/control-plane-replaced", summary, where="spec.pools", hint="sloth plan")
        if batch.plan.moving_server and members == [batch.plan.moving_server]:
            _require_movable(context, members[0])


def _require_movable(context: RunContext, name: str) -> None:
    record = context.record
    if record.upgrade:
        raise build_move_blocked_error(name, "an upgrade is not finished", "sloth explain plan/move-blocked")
    if record.authorities:
        raise build_move_blocked_error(name, "a rotation of the CAs is not finished", "sloth explain plan/move-blocked")
    if context.loaded.spec.kubernetes.virtual_ip:
        raise build_move_blocked_error(name, "both servers would claim the virtual IP", "sloth explain plan/move-blocked")
    include_leaving_hosts(context, [name])
    try:
        context.attempt(find_server_phases(context.tools), context.cluster(as_recorded=True))
    except KubernetesError as error:
        if error.code != "kubernetes/no-server":
            raise
        raise build_lost_server_error(name, record) from error


def require_intended_move(context: RunContext, request: Request, batches: Sequence[Batch], *, yes: bool) -> None:
    """Refuse to begin a move that may be the result of a typo or of an older checkout. Raises SlothError."""
    name = next((batch.plan.moving_server for batch in batches if batch.plan.moving_server), "")
    if not name or (context.record.goal and name in context.record.goal.remove):
        return
    if request.command != UP and name not in request.remove:
        raise build_move_blocked_error(
            name, "the spec replaces this server, and only a plain `sloth up` applies that edit", "sloth plan"
        )
    enforce_protection(context.options, context.loaded, f"{name} cannot move to a new server")
    if request.command == UP and yes and not request.as_planned:
        _refuse_move_for_rename(context, name)


def _refuse_move_for_rename(context: RunContext, name: str) -> None:
    """Raise ConfigError if a cloud server would be deleted in exchange for one identical server, which suggests a typo."""
    record = context.record
    [old] = [lease.pool for lease in record.leases if lease.name == name]
    pools = [pool for pool in context.loaded.spec.pools if pool.role == "control-plane" and pool.count]
    if not record.is_at_cloud(name) or [pool.count for pool in pools] != [1] or pools[0].name == old:
        return
    new = pools[0].name
    if _read_pool_choices(context.loaded.raw, new, _MACHINE) == _read_pool_choices(record.document, old, _MACHINE):
        detail = (
            f"The move would delete {name} and change the server's IP address.\n"
            f"If the name is a mistake, change it back to {old}. If you want the move, omit --yes or apply a saved plan."
        )
        raise build_move_blocked_error(
            name, f"the pool {old} is now named {new}, but describes the same machine", "sloth plan", detail
        )


def with_move_notice(context: RunContext, batches: Sequence[Batch], outages: Outages) -> Outages:
    """Add the cluster-wide effects of moving the only control-plane node to the predicted outages of the workloads."""
    plan = next((batch.plan for batch in batches if batch.plan.moving_server), None)
    if plan is None:
        return outages
    spec, old = context.loaded.spec, plan.moving_server
    new = [lease.name for lease in plan.leases if lease.role == "control-plane"]
    addresses = [host.address for name, host in list_hosts(spec).items() if name in new and host.address]
    lines = [
        f"the only server moves from {old} to {', '.join(new)}: applications are down while their volumes are copied",
        f"keep the old and the new server running until {old} has left, because etcd needs both",
        f"files on {old} outside volumes are not copied, such as your own files or a backup directory",
        f"the server's IP address changes, so update every DNS record and allowlist that contains the address of {old}",
        *list_dns_changes(spec, old, addresses),
    ]
    return replace(outages, assumptions=[*outages.assumptions, *lines])
