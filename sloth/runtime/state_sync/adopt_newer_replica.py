"""Replaces this computer's state with a newer state replica, or explains why that is not possible."""

from __future__ import annotations

from collections.abc import Collection, Sequence
from dataclasses import replace
from fnmatch import fnmatchcase

from sloth.backup.last_drill import get_last_drill, with_last_drill
from sloth.backup.state_entries import get_full_run_history, get_keyring, lacks_private_key, list_deleted_cluster_ids
from sloth.contracts.state_backend_protocols import State
from sloth.errors import StateError
from sloth.model.cluster_id import get_cluster_id
from sloth.model.common_command_options import Options
from sloth.model.lost_node_hints import REFRESH
from sloth.model.saved_cluster_state import Record
from sloth.node_setup.state_copy import STATE_FILE
from sloth.runtime.load_spec_and_state import data_root, state_address
from sloth.runtime.pulumi import write_pulumi_state
from sloth.runtime.state_sync.local_only_data import restore_local_data
from sloth.runtime.state_sync.replica_format import unpack_replica
from sloth.runtime.state_sync.replica_sessions import Servers
from sloth.runtime.state_sync.stamp_state_with_run_id import derive_first_id
from sloth.state.diff_revisions import diff_records, format_differences
from sloth.state.export_file import Export

_MAX_LINES = 12


def fetch_replicas(servers: Servers, nodes: Collection[str], cluster: str) -> list[Export]:
    """Fetch each distinct state replica that `nodes` have, the newest first. Raises StateError."""
    heads = {node: report.head for node, report in list(servers.reports.items()) if node in nodes}
    copies = [
        _fetch_replica(servers, sorted(node for node in heads if heads[node] == head), cluster) for head in set(heads.values())
    ]

    def rank(copy: Export) -> tuple[int, int]:
        is_superseded = any(
            other.record.history != copy.record.history and is_descendant(other.record, copy.record) for other in copies
        )
        return not is_superseded, copy.record.history.at

    return sorted(copies, key=rank, reverse=True)


def _fetch_replica(servers: Servers, nodes: Sequence[str], cluster: str) -> Export:
    summary = f"{nodes[0]} has another state of {cluster}, and did not send it: nothing was changed"
    failure = StateError("state/unchecked", summary, where=nodes[0], hint="sloth status")
    for node in nodes:
        if not (packed := servers.read(node, STATE_FILE)):
            continue
        try:
            copy = unpack_replica(packed, node)
        except StateError as error:
            failure = error
            continue
        if copy.record.cluster != cluster:
            summary = f"{node} now belongs to the cluster {copy.record.cluster}, not to {cluster}"
            raise StateError("state/other-cluster", summary, where=node, hint="check the hosts' addresses in the spec")
        return copy
    raise failure


def is_descendant(newer: Record, older: Record) -> bool:
    """Return whether the state `newer` descends from the state `older`."""
    if get_cluster_id(older) not in ("", get_cluster_id(newer), *list_deleted_cluster_ids(newer)):
        return False
    if older.founded and not (older.history or older.imported_at):  # the first run with an id may have had the older record
        return get_full_run_history(newer).includes(derive_first_id(older))
    return get_full_run_history(newer).follows(get_full_run_history(older))


def adopt_replica(options: Options, state: State, copy: Export, *, asks: bool = False) -> Record:
    """Save a state replica as the next revision. The caller must hold the store's lock.

    If the replica would cause new actions on this computer, consent is required: `options.takes_cluster_state`, or the user's
    answer if `asks` is set. Raises StateError or UsageError.
    """
    from sloth.runtime.state_sync.replica_checks import require_consent  # most runs have the newest state

    own = state.load() or Record(cluster=copy.record.cluster)
    require_consent(options, copy, own, asks=asks)
    # The record comes last, so that a run which is killed in between is still behind.
    write_pulumi_state(own.cluster, data_root(options), state_address(options, own.cluster), copy.stacks, overwrites=True)
    saved = state.save(replace(_with_latest_drill(restore_local_data(copy.record, own), own), revision=own.revision))
    if lacks_private_key(saved) and get_keyring(own) and not lacks_private_key(own):
        options.user.warn("this computer lacks the new backup key of the cluster: sloth explain backup/no-private-key")
    return saved


def _with_latest_drill(record: Record, own: Record) -> Record:
    """Keep the later of the two records' backup drills. A drill does not touch the cluster, so the replica may lack it."""
    drills = [drill for drill in map(get_last_drill, (record, own)) if drill]
    return with_last_drill(record, max(drills, key=lambda drill: drill.at)) if drills else record


def describe_divergence(own: Record, copy: Record) -> str:
    found = diff_records(own, restore_local_data(copy, own))
    # The record of an earlier release describes no machines.
    rows = format_differences(
        [row for row in found if row["before"] or not fnmatchcase(row["path"], "nodes.*.machine.*")]
    ).splitlines()
    more = [f"and {len(rows) - _MAX_LINES} more"] if len(rows) > _MAX_LINES else []
    last_runs = [f"last change here: {own.history.describe()}", f"last change in the cluster: {copy.history.describe()}"]
    return "\n".join([*last_runs, "from here to the cluster:", *(f"  {row}" for row in (*rows[:_MAX_LINES], *more))])


def build_divergence_error(own: Record, copy: Record) -> StateError:
    summary = f"the state of {own.cluster} on this computer and that in the cluster have diverged"
    return StateError("state/diverged", summary, detail=describe_divergence(own, copy), hint=REFRESH)
