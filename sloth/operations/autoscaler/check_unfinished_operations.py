"""Decides whether scaling must wait because an administrator's operation on the cluster is unfinished."""

from __future__ import annotations

from operator import attrgetter

from sloth.config.load import load_recorded_spec
from sloth.errors import SlothError, StateError
from sloth.managed.unsupported_commands import NO_AUTOSCALER
from sloth.model.command_preconditions import READING, STRICT, Command
from sloth.model.saved_cluster_state import Record
from sloth.model.spec import ClusterSpec
from sloth.phases.unfinished_operations import refuse_if_blocked

_read_shared = attrgetter("access", "kubernetes.hostname", "kubernetes.load_balancer", "labels", "mesh", "network", "providers")
# Its surveys never wait. Before it scales, `require_no_unfinished_work` passes the strict gate.
AUTOSCALE = Command(
    "autoscaler",
    READING,
    on_managed=NO_AUTOSCALER,
    artifacts="on demand",
    secrets=("nodes",),
    needs_provider=True,
    borrows_lock=True,
)


def require_no_unfinished_work(spec: ClusterSpec, record: Record) -> None:
    """Raise StateError if scaling could delete a node before its replacement is Ready, or undo another run's changes."""
    try:
        refuse_if_blocked(spec, record, STRICT)  # a node that joins meanwhile would be left behind
    except SlothError as error:
        raise StateError("autoscaler/waiting", error.summary, hint=error.hint) from None
    if not (pending := record.goal):
        return
    if pending.replace or pending.spares or any(node.successors for node in record.nodes.values()) or _has_shared_edits(record):
        raise StateError("autoscaler/waiting", f"{pending.title} is not finished", hint="sloth up")


def _has_shared_edits(record: Record) -> bool:
    """Return whether an unfinished run has edited settings that scaling also writes: the mesh, and the resources at clouds."""
    if not record.document or record.document == record.nodes_document:
        return False
    old, new = (load_recorded_spec(document).spec for document in (record.document, record.nodes_document))
    options = {pool.name: pool.options for pool in old.pools}
    return _read_shared(old) != _read_shared(new) or any(
        options.get(pool.name, pool.options) != pool.options for pool in new.pools
    )
