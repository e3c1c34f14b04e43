"""Implements `sloth nodes add|remove|replace`. Each builds a request for the shared workflow that changes nodes."""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import replace as changed

from sloth.cluster.change.node_change_workflow import change_nodes
from sloth.cluster.change.pending import is_repeated_command
from sloth.cluster.change.request import ReplacementOrder, Request
from sloth.cluster.change.result_text import describe_result
from sloth.cluster.change.update_spec_file import with_spec_edit
from sloth.cluster.data_loss_consent import Consent
from sloth.cluster.open_node_change_context import open_change_context
from sloth.config.load import Loaded
from sloth.errors import UsageError
from sloth.managed.unsupported_commands import NO_REMOVAL, NO_SINGLE_NODES, refuse_managed
from sloth.model.command_preconditions import Gate, UnfinishedWork
from sloth.model.common_command_options import Options, Outcome
from sloth.model.lost_node_hints import REPLACING_DELETES
from sloth.model.pending_change import format_command_key
from sloth.model.saved_cluster_state import Record
from sloth.phases.unfinished_operations import refuse_if_blocked
from sloth.runtime.load_spec_and_state import load, state_of


def add_nodes(options: Options, name: str, count: int, *, yes: bool, lose_volumes: bool = False) -> Outcome:
    """Raise a pool's count and create the nodes. Raises SlothError."""
    loaded = load(options)
    pool = next((pool for pool in loaded.spec.pools if pool.name == name), None)
    if pool is None:
        raise UsageError(
            "usage/unknown-pool",
            f"the spec has no pool {name}",
            detail=f"its pools: {', '.join(pool.name for pool in loaded.spec.pools)}",
            hint="sloth config show",
        )
    if pool.hosts:
        raise UsageError(
            "usage/existing-hosts",
            f"pool {name} consists of existing hosts",
            hint=f"add the host to `hosts` of pool {name}, then `sloth up`",
        )
    record = _read_record(options, loaded)
    command, wanted = f"nodes add {name} --count {count}", pool.count + count
    if record.goal and is_repeated_command(record, command):
        wanted = max(pool.count, record.goal.counts[name])
    request = with_spec_edit(Request(command=command, counts={name: wanted}), loaded, record)
    return _with_spec_notes(
        _apply_node_change(options, loaded, request, Consent(yes=yes, allows_data_loss=lose_volumes)), request
    )


def remove_nodes(options: Options, names: Sequence[str], *, yes: bool, lose_volumes: bool = False) -> Outcome:
    """Delete these nodes and lower their pools' counts. Raises SlothError."""
    loaded = load(options)
    refuse_managed(loaded.spec, NO_REMOVAL)
    record = _read_record(options, loaded)
    refuse_if_blocked(loaded.spec, record, Gate(UnfinishedWork.NODES_MISSING))
    request = build_removal_request(loaded, record, names)
    if request.edit:
        for text in request.edit.loaded.warnings:
            if text not in loaded.warnings:
                options.user.warn(text)
    return _with_spec_notes(
        _apply_node_change(options, loaded, request, Consent(yes=yes, allows_data_loss=lose_volumes)), request
    )


def replace_nodes(
    options: Options, names: Sequence[str], *, yes: bool, lose_volumes: bool = False, order: ReplacementOrder = "default"
) -> Outcome:
    """Replace these nodes with new machines. With the order `add-first`, the new nodes get new names. Raises SlothError."""
    loaded = load(options)
    refuse_managed(loaded.spec, NO_SINGLE_NODES)
    record, names = _read_record(options, loaded), list(dict.fromkeys(names))
    command = format_command_key("nodes replace", names)
    if order != "add-first":
        request = Request(command=command, replace=names, order=order)
    elif all(lease.ordinal for lease in record.leases if lease.name in names):
        request = Request(command=f"{command} --add-first", remove=names, order=order)
    else:
        summary = "--add-first takes new names, but an existing host stays a node of the same name"
        raise UsageError("usage/not-together", summary, detail=REPLACING_DELETES, hint=f"sloth {command}")
    return _apply_node_change(
        options, loaded, with_spec_edit(request, loaded, record), Consent(yes=yes, allows_data_loss=lose_volumes)
    )


def build_removal_request(loaded: Loaded, record: Record, names: Sequence[str]) -> Request:
    """Return the request that removes these nodes, with its edit of the spec. Raises UsageError, ConfigError."""
    counts: dict[str, int] = {}
    for pool in loaded.spec.pools:
        nodes = [lease.name for lease in record.leases if lease.pool == pool.name]
        stay = sum(name not in names and not record.node(name).leaving for name in nodes)
        going = sum(name in names for name in nodes)
        if going and not pool.hosts and pool.count > stay:  # the file may have the lower count already
            counts[pool.name] = max(stay, pool.count - going)
    command = format_command_key("nodes remove", names)
    if record.goal and is_repeated_command(record, command):
        counts = {pool: max(count, record.goal.counts.get(pool, 0)) for pool, count in counts.items()}
    return with_spec_edit(Request(command=command, remove=list(dict.fromkeys(names)), counts=counts), loaded, record)


def _read_record(options: Options, loaded: Loaded) -> Record:
    return state_of(options, loaded.spec.name).load() or Record(cluster=loaded.spec.name)


def _apply_node_change(options: Options, loaded: Loaded, request: Request, consent: Consent) -> Outcome:
    with open_change_context(options, loaded, request) as context:
        result = change_nodes(context, request, consent)
    return describe_result(options, result)


def _with_spec_notes(done: Outcome, request: Request) -> Outcome:
    return changed(done, data={**done.data, "spec": list(request.edit.notes) if request.edit else []})
