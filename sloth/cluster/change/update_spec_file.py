"""Builds and writes the edit of the spec file that accompanies a change of nodes."""

from __future__ import annotations

from dataclasses import replace

from sloth.cluster.change.request import Request
from sloth.cluster.write_spec_and_read_drafts import write_spec_files
from sloth.config.edit_spec_file import Edit, edit_pool_nodes
from sloth.config.load import Loaded
from sloth.model.progress_event_types import Event
from sloth.model.saved_cluster_state import Record
from sloth.runtime.run_context import RunContext


def with_spec_edit(request: Request, loaded: Loaded, record: Record | None) -> Request:
    """Attach the spec edit that the request needs, including any edit that a killed run did not write.

    Raises UsageError or ConfigError.
    """
    counts, going = dict(request.counts), [*request.remove]
    if record and record.goal and record.goal.is_edit_pending and not loaded.copied:
        counts = {**record.goal.counts, **counts}
        going += [name for name in record.goal.remove if record.node(name).leaving]
    pools = loaded.spec.pools
    counts = {pool.name: counts[pool.name] for pool in pools if counts.get(pool.name, pool.count) != pool.count}
    hosts = [(pool.name, host.name) for pool in pools for host in pool.hosts if f"{pool.name}-{host.name}" in going]
    return replace(request, edit=edit_pool_nodes(loaded, counts, hosts)) if counts or hosts else request


def write_spec_edit(context: RunContext, change: Edit) -> None:
    """Write the edit to the spec file, or only report the edit in a dry run. Raises ConfigError."""
    if context.options.dry_run is not None:
        context.options.dry_run.add("\n".join(f"the spec is edited: {note}" for note in change.notes))
        return
    write_spec_files(change.texts, change.before)
    for note in change.notes:
        context.adapters.emit(Event(kind="note", title=note))
