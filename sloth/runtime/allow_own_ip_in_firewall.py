"""Allows this machine's address in the cloud firewalls before a command changes a cluster, if `spec.access` has `auto`.

docs/decisions/0066-add-then-remove.md has the reasons.
"""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from contextlib import contextmanager, suppress
from dataclasses import replace

from sloth import registry
from sloth.clouds import detect_own_public_ip as lookup
from sloth.clouds.resolve_firewall_sources import AUTO, get_auto_cidr, keep_applied_access, resolve_access, with_auto_cidr
from sloth.contracts.cloud_plugin_base import Cloud
from sloth.contracts.provider import Admits, Ends
from sloth.errors import ConfigError, Interrupted, SlothError
from sloth.managed.saved_pool_layout import build_managed_plan, find_service_and_cloud, read_layout
from sloth.model.cluster_id import get_cluster_id
from sloth.model.maintenance_settings import get_local_node_name
from sloth.model.progress_event_types import Activity, Event
from sloth.model.saved_cluster_state import Record
from sloth.model.spec import ClusterSpec
from sloth.runtime.machines_from_state import RecordedMachines
from sloth.runtime.run_context_protocol import OpenRun

# What a command meets when firewalls drop its packets.
_FIREWALL_ERROR_CODES: tuple[str, ...] = ("connect/unreachable", "kubernetes/no-server", "upgrade/no-server", "volumes/unknown")
_FIREWALL_ERROR_CODES += ("kube/no-way", "kube/no-route", "kube/unreachable")
_DISPLACED = "another computer may have taken this machine's place in the cloud's firewall (`auto` in spec.access)"


def allow_current_address(context: OpenRun) -> None:
    """Update the firewalls if the address that `auto` stands for has changed.

    A failure is only a warning, because the command may still get through.
    """
    lookup.forget()  # a server or a watch runs for weeks
    if not context.record.founded or get_local_node_name():  # a node's address must not replace the operator's
        return
    with _warn_of_failure(context):
        if context.is_managed:
            _allow_at_managed_service(context)
        else:
            _allow_at_providers(context)


def reallow_recorded_address(context: OpenRun, record: Record) -> bool:
    """Allow the address in the run's initial `record` again, because another computer may have replaced the address.

    Returns whether a cloud now allows the address. Does not save the state, because a phase may be running.
    """
    is_admitted = False
    here = _find_own_address(context.loaded.spec, record)
    for name in _list_providers(record):
        if here and get_auto_cidr(record, name) == here and _can_query_provider(context, name):
            title = Activity(f"{name}: no control-plane node responds; making sure that the firewall allows {here}")
            context.adapters.emit(Event(kind="note", title=title))
            with _warn_of_failure(context):
                is_admitted |= _allow_at_provider(context, name, here)
    return is_admitted


@contextmanager
def _warn_of_failure(context: OpenRun) -> Iterator[None]:
    try:
        yield
    except Interrupted:
        raise
    except SlothError as error:
        context.warn(
            f"this machine's address was not allowed through the cloud's firewall: {error.summary}\n{error.detail}".rstrip()
        )


def record_allowed_address(context: OpenRun) -> None:
    """Record the address with which a complete `up` has configured the firewalls."""
    if context.rehearsal or not _has_auto_access(context.loaded.spec):
        return
    for name in _list_providers(context.record):
        if isinstance(context.machines(name), Admits):
            with suppress(ConfigError):
                _save_record(context, with_auto_cidr(context.record, name, lookup.public_address()))


def _allow_at_providers(context: OpenRun) -> None:
    record = context.record
    names = [name for name in _list_providers(record) if get_auto_cidr(record, name) or _is_cloud(name)]
    if not names:
        return
    here = ""
    try:
        here = lookup.public_address() if _has_auto_access(context.loaded.spec) else ""
    finally:
        # Unknown from here on, until a cloud has confirmed it: this run may set other rules, or be killed.
        moved = [name for name in names if get_auto_cidr(record, name) != here and _can_query_provider(context, name)]
        for name in moved:
            _save_record(context, with_auto_cidr(context.record, name, ""))
    for name in moved if here else ():
        if get_auto_cidr(record, name):
            _announce_new_address(context, name, get_auto_cidr(record, name), here)
        if _allow_at_provider(context, name, here):
            _save_record(context, with_auto_cidr(context.record, name, here))


def _allow_at_provider(context: OpenRun, provider: str, here: str) -> bool:
    machines = context.make_machines(provider)  # its own, because a command may yet change the spec or the artifacts
    try:
        return isinstance(machines, Admits) and machines.admit(_find_applied_spec(context, provider, here), here)
    finally:
        if isinstance(machines, Ends):
            machines.end()


def _can_query_provider(context: OpenRun, provider: str) -> bool:
    if not _is_cloud(provider):
        return True
    machines = context.make_machines(provider)
    if isinstance(machines, Ends):
        machines.end()
    return not isinstance(machines, RecordedMachines)


def _allow_at_managed_service(context: OpenRun) -> None:
    layout = read_layout(context.record)
    # `up` sets the list itself before it calls the API.
    if AUTO not in context.loaded.spec.access.api or layout.deleting or context.command.reconciles_cluster:
        return
    here = lookup.public_address()
    if here in layout.access:
        return
    from sloth.managed.cluster_phases import FindCluster, current_layout  # slow to import for other clusters

    cluster = context.attempt([FindCluster()], context.cluster())
    if cluster.seen.cluster is None:
        return
    spec = _find_applied_spec(context, find_service_and_cloud(cluster.spec)[1].name, here)
    access = spec.access.api
    _announce_new_address(context, spec.kubernetes.distribution, ", ".join(x for x in layout.access if x not in access), here)
    plan = build_managed_plan(
        spec, replace(current_layout(cluster), access=access), cluster.seen.cluster, cluster_id=get_cluster_id(context.record)
    )
    if context.service.admit(plan, here):
        _save_record(context, replace(layout, access=access).into(context.record))


def _find_applied_spec(context: OpenRun, provider: str, here: str) -> ClusterSpec:
    """Return the spec of the last `up`, with `auto` resolved, so that no edit of the spec is applied as a side effect."""
    from sloth.config.load import load_recorded_spec

    wanted = context.loaded.spec
    applied = load_recorded_spec(context.record.nodes_document).spec if context.record.document else wanted
    if all(pool.provider != provider for pool in applied.pools):  # the `up` that brought it was interrupted
        applied = wanted
    applied = replace(applied, access=keep_applied_access(applied.access, wanted.access))
    return replace(applied, access=resolve_access(applied, lambda: here))


def _announce_new_address(context: OpenRun, where: str, before: str, here: str) -> None:
    title = f"{where}: admitting this machine's address {here}" + (f" in place of {before}" if before else "")
    context.adapters.emit(Event(kind="note", title=title))


def may_be_blocked_by_firewall(spec: ClusterSpec, record: Record) -> bool:
    """Return whether the firewalls of the cluster's machines may lack this machine's address."""
    at_cloud = any(map(_is_cloud, _list_providers(record)))
    return record.founded and _has_auto_access(spec) and (at_cloud or bool(describe_address_change(spec, record)))


def describe_address_change(spec: ClusterSpec, record: Record) -> str:
    """Describe that the clouds allow a different address than this machine's. Return "" if they do not, or if that is unknown."""
    lookup.forget()
    here, admitted = _find_own_address(spec, record), _list_allowed_addresses(spec, record)
    if not here or admitted == [here]:
        return ""
    return f"this machine's address is now {here}, and the cloud's firewall allows {', '.join(admitted)} (`auto` in spec.access)"


def explain_address_change(
    errors: Sequence[SlothError], spec: ClusterSpec, record: Record, *, is_unconfirmed: bool = True
) -> None:
    """Add this machine's new address to the connection errors that it explains.

    `is_unconfirmed` means that only the record shows which address is allowed.
    """
    shut_out = [error for error in errors if error.code in _FIREWALL_ERROR_CODES]
    moved = describe_address_change(spec, record) if shut_out else ""
    for error in shut_out:
        if moved:
            error.detail = f"{error.detail}\n{moved}".strip()
            error.hint = "sloth up"
        elif is_unconfirmed and _list_allowed_addresses(spec, record) and _DISPLACED not in error.detail:
            error.detail = f"{error.detail}\n{_DISPLACED}: `sloth up` allows it again".strip()


def warn_of_address_change(context: OpenRun) -> None:
    """Warn about the firewall after a command that has reported unreachable nodes but ended without an error."""
    if not context.transport.has_failed:
        return
    if moved := describe_address_change(context.loaded.spec, context.record):
        context.warn(f"{moved}: `sloth up` allows it")
    elif is_access_unconfirmed(context) and _list_allowed_addresses(context.loaded.spec, context.record):
        context.warn(f"{_DISPLACED}: `sloth up` allows it again")


def is_access_unconfirmed(context: OpenRun) -> bool:
    """Return whether the run has reached no node and, because it is read-only, has not checked the cloud's firewall."""
    only_reads = context.adapters.state is not context.guard.state
    return only_reads and not context.transport.round_trips


def _list_allowed_addresses(spec: ClusterSpec, record: Record) -> list[str]:
    """List the recorded addresses that `auto` stands for. The list is empty on a node, which connects through the mesh."""
    if not _has_auto_access(spec) or get_local_node_name():
        return []
    return sorted({get_auto_cidr(record, name) for name in _list_providers(record)} - {""})


def _find_own_address(spec: ClusterSpec, record: Record) -> str:
    """Return this machine's public address, or "" if the lookup fails or the record has no address to compare it with."""
    try:
        return lookup.public_address() if _list_allowed_addresses(spec, record) else ""
    except ConfigError:
        return ""


def _is_cloud(provider: str) -> bool:
    return isinstance(registry.provider(provider), Cloud)


def _has_auto_access(spec: ClusterSpec) -> bool:
    return AUTO in (*spec.access.ssh, *spec.access.api)


def _list_providers(record: Record) -> list[str]:
    return list(dict.fromkeys(lease.provider for lease in record.leases))


def _save_record(context: OpenRun, record: Record) -> None:
    if record != context.record:
        context.record = context.adapters.state.save(record)
