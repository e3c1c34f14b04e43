"""Checks whether an imported state still matches its cluster, for `up --trust-import`, `down` and restores.

The check is needed for a state that an earlier release exported, because such a state has no run history to compare.
`sloth.phases.unfinished_operations` refuses other changes until the state is trusted or has been brought up to date.
"""

from __future__ import annotations

import time
from collections.abc import Collection
from contextlib import suppress
from dataclasses import replace

from sloth.backup.catalogue import open_backup_location
from sloth.backup.names import is_kept_volume_file
from sloth.backup.query_node_volumes import list_kept_volumes
from sloth.backup.state_entries import get_unfinished_restore
from sloth.cluster.open_node_change_context import allow_own_address
from sloth.cluster.refresh.compare_state_with_cluster import Comparison, compare_state_with_cluster
from sloth.cluster.up_and_plan_requirements import UP
from sloth.config.load import Loaded
from sloth.contracts.state_backend_protocols import hold_lock
from sloth.errors import Interrupted, ManyErrors, SlothError, StateError, flat
from sloth.health.nodes import read_readiness
from sloth.health.rule_input_types import UNREACHABLE_CODE, View
from sloth.model.cluster_run_snapshot import Cluster
from sloth.model.command_preconditions import LOOKUP
from sloth.model.common_command_options import Options
from sloth.model.local_volume_types import Volume
from sloth.model.lost_node_hints import EXPLAIN_IMPORT, REFRESH, TRUST_IMPORT
from sloth.model.phase_and_request_types import Phase
from sloth.model.saved_cluster_state import Record
from sloth.model.text_formatting import format_short_list
from sloth.phases.collect_health_data import HealthProbe, build_health_view
from sloth.phases.discovery import connect_phases
from sloth.phases.gather_node_facts import Inspect
from sloth.phases.log_in_and_rotate_host_keys import Connect
from sloth.phases.machines.create import Machines
from sloth.phases.plan_node_changes import plan_node_changes as plan_nodes
from sloth.phases.rotate_ssh_keys import list_key_holders
from sloth.phases.unfinished_operations import is_unchecked_import
from sloth.phases.volumes.list_local_volumes import ListVolumes
from sloth.runtime.load_spec_and_state import load, peek_record, state_of
from sloth.runtime.run_context import RunContext, run_context

_MAX_SHOWN_DIFFERENCES = 12  # the maximum number of differences to show


def refuse_unrecorded_nodes(context: RunContext) -> None:
    """Raise StateError if Kubernetes has nodes that an imported state lacks.

    `down` would miss those nodes or their volumes. Other differences do not matter to `down`, and an unreachable cluster can
    still be deleted.
    """
    record = context.record
    if not is_unchecked_import(record):
        return
    nodes = _query_node_names(context)
    if not nodes:
        context.warn("the state was imported, and Kubernetes is unreachable: nodes that were added after the export may stay")
    if unrecorded := sorted(nodes - {lease.name for lease in record.leases}):
        advice = "To delete without recording them first: sloth down --force"
        raise StateError(
            "state/outdated-import",
            f"the imported state of {record.cluster} does not match the running cluster: nothing was deleted",
            detail="\n".join([f"it lacks {format_short_list(unrecorded)}", *_describe_node_volumes(context, unrecorded), advice]),
            hint=REFRESH,
        )


def describe_unrecorded_nodes(context: RunContext, effect: str) -> list[str]:
    """Return the warning for a command that continues although the imported state lacks some of the cluster's nodes."""
    nodes = _query_node_names(context) if is_unchecked_import(context.record) else set()
    if unrecorded := sorted(nodes - {lease.name for lease in context.record.leases}):
        summary = f"the imported state is outdated, and lacks {format_short_list(unrecorded)}: {effect}"
        return ["\n".join([summary, *_describe_node_volumes(context, unrecorded)])]
    return []


def _describe_node_volumes(context: RunContext, nodes: list[str]) -> list[str]:
    """Describe the volumes on nodes that exist in Kubernetes but not in the state."""
    found: list[Volume] = []
    try:
        context.attempt([*connect_phases(context.tools), ListVolumes(found.extend)], context.cluster(as_recorded=True))
    except Interrupted:
        raise
    except (SlothError, ManyErrors) as error:
        return [f"  their volumes are unknown: {flat([error])[0].summary}"]
    return [f"  {volume}" for volume in found if set(volume.nodes).intersection(nodes)]


def _query_node_names(context: RunContext) -> set[str]:
    """Return the names of the nodes in Kubernetes, or an empty set if the API does not respond."""
    cluster = _probe_nodes(context)
    return set(read_readiness(build_health_view(cluster, context.tools.distribution, time.time()))) if cluster else set()


def _probe_nodes(context: RunContext) -> Cluster | None:
    """Probe the nodes in the state, and return None if that fails."""
    try:
        phases = [*connect_phases(context.tools), HealthProbe(context.tools.distribution, impatient=True)]
        return context.attempt(phases, context.cluster(as_recorded=True))
    except Interrupted:
        raise
    except (SlothError, ManyErrors):
        return None


def _refuse_rejected_key(cluster: Cluster, view: View, ignored: Collection[str]) -> None:
    """Raise StateError if nodes reject the state's SSH key.

    This error has its own message, because refreshing the state would not fix the key.
    """
    holders = [name for name in list_key_holders(cluster) if cluster.record.node(name).was_reached]
    refusing = [
        name for name in holders if name not in ignored and view.fact(name).get(UNREACHABLE_CODE) == "connect/auth-refused"
    ]
    if refusing:
        raise StateError(
            "state/outdated-import",
            f"the SSH key of the imported state does not open {format_short_list(refusing)}: no machine was created",
            detail="The key may have been replaced after the export.",
            hint=EXPLAIN_IMPORT,
        )


def unchecked_import_warnings(record: Record) -> list[str]:
    """Return a warning for the plan if `up` would refuse to run because the state is marked as an unchecked import."""
    if not is_unchecked_import(record):
        return []
    return [f"the state was imported, and may be outdated: `{REFRESH}` updates it. {TRUST_IMPORT}"]


def accept_import(options: Options, replacing: Collection[str]) -> None:
    """Clear the state's import marker so that `up` can run, unless the state lacks something that the cluster needs.

    Raises SlothError.
    """
    loaded = load(options)
    record = peek_record(options, loaded.spec.name)
    if record is None or not record.imported_at:
        return
    if is_unchecked_import(record) and not get_unfinished_restore(record):
        allow_own_address(options, loaded)
        _require_current_state(options, loaded, record, replacing)
    for text in _unknown_backup_warnings(options, loaded, record):
        options.user.warn(text)
    _clear_import_marker(options, record.cluster)


def _require_current_state(options: Options, loaded: Loaded, record: Record, replacing: Collection[str]) -> None:
    """Refuse an imported state that lacks nodes, keys or an upgrade that the running cluster has.

    The state is also refused if the control plane is unreachable, because `up` might reach the control plane a moment later and
    apply a state that was never checked.
    """
    found = _refuse_incomplete_state(options, loaded, replacing)
    has_pools = {lease.pool for lease in record.leases} <= {pool.name for pool in loaded.spec.pools}
    if found and found.is_control_plane_unreachable and has_pools:
        _refuse_missing_machines(found)
        with run_context(options, loaded, UP) as context:  # Only an `UP` run starts servers and opens firewalls to a new address.
            tools = context.tools
            phases: list[Phase] = [
                Machines(tools.make_key, tools.login_for),
                Connect(tools.login_for),
                Inspect(tools.distribution, lenient=True),
            ]
            context.run(phases, context.cluster(as_recorded=True))
        found = _refuse_incomplete_state(options, loaded, replacing)
    if found and found.is_control_plane_unreachable:
        summary = f"the imported state of {record.cluster} could not be compared with the cluster: no control-plane node responds"
        raise StateError("state/outdated-import", summary, hint=REFRESH)


def _refuse_missing_machines(found: Comparison) -> None:
    """Refuse to start the stopped machines if that would also create a missing machine.

    The node of the missing machine may have been removed after the state was exported.
    """
    if missing := [name for name in list_key_holders(found.cluster) if name not in found.machines]:
        lines = [
            f"No control-plane node responds, and {format_short_list(missing)} would be created, perhaps after its removal.",
            "First start the control plane, or allow your address to reach its SSH port, in the provider's console.",
        ]
        raise _outdated_import_error(found.cluster.record, "could not be compared with the cluster", lines)


def _refuse_incomplete_state(options: Options, loaded: Loaded, replacing: Collection[str] = ()) -> Comparison | None:
    """Raise StateError if the cluster has nodes or keys that the state lacks. Return None for a managed cluster."""
    with run_context(replace(options, dry_run=None), loaded, LOOKUP, lock=False) as context:
        if context.is_managed:
            return None
        found = compare_state_with_cluster(context)
        _refuse_rejected_key(found.cluster, found.view, replacing)
    if gaps := found.describe_gaps(ignored=replacing):
        raise _outdated_import_error(context.record, "does not match the running cluster", gaps)
    if not found.is_control_plane_unreachable:
        _refuse_unreachable_servers(found, loaded, replacing)
    return found


def _refuse_unreachable_servers(found: Comparison, loaded: Loaded, replacing: Collection[str]) -> None:
    """Refuse to continue while a control-plane node that the spec keeps is unreachable.

    An upgrade may have reached only that node, or all nodes except that node.
    """
    record = found.cluster.record
    unreachable = {lease.name for lease in found.list_unreachable_members() if lease.role == "control-plane"}.difference(
        replacing
    )
    if unreachable:
        unreachable &= {lease.name for lease in plan_nodes(loaded.spec, record).leases}
    if unreachable:
        lines = [f"{name} is unreachable, and may run another version of Kubernetes" for name in sorted(unreachable)]
        hint = "sloth start" if unreachable.issubset(found.view.stopped) else EXPLAIN_IMPORT
        summary = f"the imported state of {record.cluster} could not be compared with the whole control plane"
        raise StateError("state/outdated-import", summary, detail="\n".join(lines), hint=hint)


def _clear_import_marker(options: Options, cluster: str) -> None:
    state = state_of(options, cluster)
    with hold_lock(state, "up"):
        record = state.load()
        if record and record.imported_at:
            state.save(replace(record, imported_at=0))


def _unknown_backup_warnings(options: Options, loaded: Loaded, record: Record) -> list[str]:
    """Return a warning for each volume backup that `--keep-volumes` made after the export, as it may be the only copy."""
    with suppress(SlothError):
        location = open_backup_location(options, loaded.spec)
        known = {kept.copy.file for kept in list_kept_volumes(record)}
        files = [name for name in location.names() if is_kept_volume_file(name, record.cluster) and name not in known]
        return [f"{location.address}/{name} is the backup of a volume that this state does not know: keep it" for name in files]
    return []


def _outdated_import_error(record: Record, what: str, lines: list[str]) -> StateError:
    more = [f"  and {len(lines) - _MAX_SHOWN_DIFFERENCES} more"] if len(lines) > _MAX_SHOWN_DIFFERENCES else []
    return StateError(
        "state/outdated-import",
        f"the imported state of {record.cluster} {what}: nothing was changed",
        detail="\n".join([*lines[:_MAX_SHOWN_DIFFERENCES], *more]),
        hint=REFRESH,
    )
