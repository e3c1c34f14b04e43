"""Describes the data, other than volumes, that an existing host loses when its node is removed."""

from __future__ import annotations

from collections.abc import Collection

from sloth.model.progress_event_types import Event
from sloth.model.saved_cluster_state import Record
from sloth.runtime.run_context import RunContext


def describe_node_data(record: Record, names: Collection[str]) -> str:
    """Describe the data that the named nodes will lose if they run on existing hosts, or return "" if none does."""
    hosts = ", ".join(lease.name for lease in record.leases if lease.name in names and not lease.ordinal)
    if not hosts:
        return ""
    return (
        f"On {hosts}, the data of pods, containerd, etcd, K3s or RKE2 and sloth's own directories go with all that was put there."
    )


def announce_node_data(context: RunContext, names: Collection[str]) -> None:
    """Report the data that existing hosts will lose.

    The message is a note instead of a warning, because every removal of such a host loses this data.
    """
    text = describe_node_data(context.record, names)
    if text:
        context.adapters.emit(Event(kind="note", title=text))
