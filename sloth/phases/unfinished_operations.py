"""Finds the unfinished operations in the state, and decides whether a command must wait for them.

`run_context` calls `refuse_if_blocked` for every command. `backup restore` and `down` never wait, so every cluster can at least
be restored or deleted. An imported state without a run history counts as unfinished until it has been brought up to date, or
until the user trusts it.
"""

from __future__ import annotations

from collections.abc import Collection, Iterator
from contextlib import suppress
from dataclasses import dataclass

from sloth import registry
from sloth.backup.query_node_volumes import list_kept_volumes
from sloth.backup.state_entries import get_unfinished_restore
from sloth.backup.state_entries import is_unchecked_import as is_unchecked_import  # noqa: PLC0414
from sloth.certificates.distribution_protocols import SealsTokenKeys
from sloth.errors import ConfigError, KubernetesError, SlothError, StateError
from sloth.model.command_preconditions import Gate, UnfinishedWork
from sloth.model.lost_node_hints import REFRESH, TRUST_IMPORT
from sloth.model.overridable_refusal import Waiver
from sloth.model.saved_cluster_state import Record
from sloth.model.spec import ClusterSpec
from sloth.model.volume_data_location import WaitingCopy
from sloth.phases.plan_node_changes import plan_node_changes


@dataclass(frozen=True)
class Unfinished:
    """An unfinished operation. `error.hint` is the command that finishes it."""

    kind: UnfinishedWork
    error: KubernetesError
    nodes: frozenset[str] = frozenset()  # replacing these nodes finishes the operation


def refuse_if_blocked(
    spec: ClusterSpec, record: Record, gate: Gate, *, replacing: Collection[str] = (), changes: bool = True
) -> None:
    """Raise SlothError if a command must wait for an unfinished operation.

    `replacing` lists the nodes that the command replaces. `changes` is False for a preview.
    """
    blocker = find_blocker(spec, record, gate, replacing=replacing)
    error: SlothError | None = blocker.error if blocker else None
    if not error and changes and is_unchecked_import(record) and gate.needs_checked_import:
        error = build_unchecked_import_error(record)
    if error:
        raise error


def build_unchecked_import_error(record: Record) -> StateError:
    """Build the error that refuses a change with an unchecked imported state.

    If the cluster has a state replica, the run's guard updates the state from that replica instead.
    """
    question = (
        f"The imported state of {record.cluster} may be outdated, and the cluster cannot confirm it.\n"
        f"`{REFRESH}` updates it; `sloth plan` shows what would change.\nApply it as it is?"
    )
    return StateError(
        "state/outdated-import",
        f"the imported state of {record.cluster} may be outdated: nothing was changed",
        detail=f"No state replica in the cluster has confirmed it.\n{TRUST_IMPORT}",
        hint="sloth plan" if record.managed else REFRESH,
    ).with_waiver(Waiver("--trust-import", question))


def find_blocker(spec: ClusterSpec, record: Record, gate: Gate, *, replacing: Collection[str] = ()) -> Unfinished | None:
    """Return the unfinished operation that must be finished before the command can run, or None if the command can run now.

    The result is always the first unfinished operation, because the command that finishes the first operation is never blocked.
    """
    if not gate.waits_for:
        return None
    unfinished = [found for found in find_unfinished(spec, record) if not (found.nodes and found.nodes.issubset(replacing))]
    return unfinished[0] if any(found.kind in gate.waits_for for found in unfinished) else None


def find_unfinished(spec: ClusterSpec, record: Record) -> Iterator[Unfinished]:
    """Yield all unfinished operations, in an order in which they can be finished."""
    if restore := get_unfinished_restore(record):
        source = f"--survivor {restore.node}" if restore.survivor else restore.name
        summary = f"the restore of {restore.name} is not finished"
        error = KubernetesError("backup/restore-unfinished", summary, where=restore.node, hint=f"sloth backup restore {source}")
        yield Unfinished(UnfinishedWork.RESTORE, error)
    if replacement := find_unfinished_replacement(spec, record):
        yield replacement
    # The rotation of the service account key waits for unfinished rotations of the CAs and the join tokens. While one of those is
    # unfinished, the key rotation must not block it in turn.
    is_next = not (record.authorities or record.join_tokens)
    is_sealed = record.service_account_key and isinstance(registry.distribution(spec.kubernetes.distribution), SealsTokenKeys)
    token_key = UnfinishedWork.SEALED_TOKEN_KEY if is_next and is_sealed else UnfinishedWork.TOKEN_KEY
    rotations = (
        (UnfinishedWork.AUTHORITIES, record.authorities, "CAs", "sloth certs rotate --ca"),
        (UnfinishedWork.TOKENS, record.join_tokens, "join tokens", "sloth certs rotate --join-tokens"),
        (UnfinishedWork.SSH_KEY, record.ssh_next or record.ssh_old_public or None, "the SSH key", "sloth certs rotate --ssh-key"),
        (token_key, record.service_account_key, "the service account key", "sloth certs rotate --service-account-key"),
    )
    for kind, new_keys, what, command in rotations:
        if new_keys is not None:
            error = KubernetesError("certs/rotation-unfinished", f"a rotation of {what} is not finished", hint=command)
            yield Unfinished(kind, error)
    if record.upgrade:
        summary = f"an upgrade of {record.cluster} is not finished"
        yield Unfinished(
            UnfinishedWork.UPGRADE, KubernetesError("upgrade/unfinished", summary, hint="sloth upgrade apply --resume")
        )
    if record.update:
        summary = f"an update of the nodes of {record.cluster} is not finished"
        yield Unfinished(UnfinishedWork.UPDATE, KubernetesError("update/unfinished", summary, hint="sloth nodes update --resume"))


def find_unfinished_replacement(spec: ClusterSpec, record: Record) -> Unfinished | None:
    """Return the unfinished `nodes replace --keep-volumes`, if any. A backup for a node that left the spec blocks nothing."""
    copies = [waiting for waiting in find_unrestored_backups(spec, record) if waiting.has_node]
    if not copies:
        return None
    nodes = frozenset(waiting.copy.node for waiting in copies)
    leaving = frozenset(name for name in nodes if record.node(name).leaving)
    error = KubernetesError(
        "volumes/half-replaced",
        f"the replacement of {', '.join(sorted(nodes))} is not finished",
        detail="\n".join(f"the backup of {waiting.copy.title} waits for the new {waiting.copy.node}" for waiting in copies),
        hint=copies[0].hint,
    )
    return Unfinished(UnfinishedWork.OLD_NODE if leaving else UnfinishedWork.COPIES, error, leaving)


def find_unrestored_backups(spec: ClusterSpec, record: Record) -> list[WaitingCopy]:
    """List the volume backups made by `--keep-volumes`, each with the command that restores the backup."""
    copies = [kept.copy for kept in list_kept_volumes(record)]
    if not copies:
        return []
    nodes = {copy.node for copy in copies}
    with suppress(ConfigError):  # the next command that needs the plan reports the error
        nodes &= {lease.name for lease in (*record.leases, *plan_node_changes(spec, record).leases)}
    finish = f"sloth nodes replace {' '.join(sorted(nodes))} --keep-volumes"
    return [
        WaitingCopy(copy, finish)
        if copy.node in nodes
        else WaitingCopy(copy, _build_add_node_hint(spec, copy.node), has_node=False)
        for copy in copies
    ]


def _build_add_node_hint(spec: ClusterSpec, node: str) -> str:
    name = node.rpartition("-")[0]
    if any(pool.name == name and not pool.hosts for pool in spec.pools):
        return f"sloth nodes add {name}"
    return f"put {node} back into the spec, then `sloth up`"
