"""Phases: restore a backup, or continue with one surviving control-plane node.

All control-plane nodes are stopped and their data is moved aside. Then a single node receives the data and writes a marker. Until
the marker exists, the next run starts over; afterwards the other nodes join as new etcd members. The same command therefore
completes an interrupted run. After a failure, `phase_roll_back` returns to the old data.
"""

from __future__ import annotations

from collections.abc import Generator, Mapping, Sequence
from dataclasses import dataclass, replace
from functools import partial
from shlex import quote
from typing import Any

from sloth.backup.rollback import get_rollback_point, with_rollback_point
from sloth.backup.scripts import RESTORE, RUN
from sloth.backup.state_entries import UnfinishedRestore, get_unfinished_restore, with_next_revision, with_unfinished_restore
from sloth.contracts.distribution import Distribution
from sloth.contracts.distribution_backup_protocol import RollsBack, require_backups
from sloth.contracts.lifecycle import HasKubectl, KeepsSecretKeys
from sloth.model import missed_changes
from sloth.model.cluster_run_snapshot import Cluster
from sloth.model.node import Node
from sloth.model.node_step_types import Ask, Do, Retry, Script, run_step, script_from_steps
from sloth.model.pending_change import PendingChange
from sloth.model.phase_and_request_types import Each, PhaseRequest, PhaseRun, Say, UpdateRecord
from sloth.model.saved_cluster_state import Record
from sloth.model.secrets_at_rest_key_rotation import merge_after_restore, parse
from sloth.operations.backup.phase_record_restored_addons import mark_addons_rolled_back
from sloth.operations.backup.phase_roll_back import RESTORED_MARKER, find_rollback_point, save_rollback_point
from sloth.operations.backup.phase_verify import DecryptedBackup, build_unpack_steps
from sloth.operations.backup.release_stale_pod_cidrs import delete_nodes_with_old_cidr
from sloth.operations.backup.restore_skip_unreachable_nodes import with_missed_restore, with_reachable_node
from sloth.phases.nodes.apply_missed_changes import find_untrusted_workers

_FOLDER = f"{RESTORE}/restore"
_STALE_WATCHES = (
    "etcd's revisions went back, so DNS and controllers that kept running on workers may miss changes: restart them, "
    "first with `kubectl -n kube-system rollout restart daemonset,deployment`"
)


@dataclass(frozen=True)
class AdoptSecretKeys:
    """Give an empty cluster the backup's encryption keys, so that its hosts are prepared as the next `up` expects them."""

    distribution: Distribution
    backup: DecryptedBackup | None
    title: str = "Keys of the backup"

    def run(self, cluster: Cluster) -> PhaseRun:
        """Adopt the keys if the cluster is empty. A cluster with data keeps its keys until that data is moved aside."""
        is_empty = all(cluster.fact(node.name).get("kube.state") == "none" for node in cluster.nodes)
        if self.backup is None or cluster.record.encryption is not None or not is_empty:
            return cluster
        return (yield from _adopt_encryption_keys(self.distribution, self.backup, cluster))


@dataclass(frozen=True)
class BeginRestore:
    """Record the restore, so that `sloth up` does not continue with incomplete data."""

    restore: UnfinishedRestore
    title: str = "Begin the restore"

    def run(self, cluster: Cluster) -> PhaseRun:
        """Record a new restore, or continue an unfinished restore of the same backup."""
        now = get_unfinished_restore(cluster.record)
        record = cluster.record
        if not now or (now.name, now.survivor) != (self.restore.name, self.restore.survivor):
            begun = with_unfinished_restore(record, with_reachable_node(self.restore, cluster))
            record = with_rollback_point(begun, find_rollback_point(cluster, self.restore))
        back = get_rollback_point(record)
        record = with_missed_restore(record, cluster, back.generation if back else self.restore.id)
        if record == cluster.record:
            return cluster
        return replace(cluster, record=(yield UpdateRecord(change=lambda _: record)))


@dataclass(frozen=True)
class RestoreData:
    """Restore the data on one control-plane node alone; stop and empty the others."""

    distribution: Distribution
    backup: DecryptedBackup | None  # None = the data of the surviving node
    title: str = "Restore the data"

    def run(self, cluster: Cluster) -> PhaseRun:
        """Restore the data, unless the node's marker file shows that this restore has already done so."""
        restore = get_unfinished_restore(cluster.record)
        assert restore is not None  # noqa: S101  Begin comes first
        first = cluster.node(restore.node)
        seen = yield Each(title="check whether the restore is done", scripts={first.name: _is_restored(restore)})
        if not seen[first.name]:
            cluster = yield from self._put_back(restore, first, cluster)
            yield Each(title="record that the restore is done", scripts={first.name: _write_restored_marker(restore)})
        others = [node.name for node in cluster.control_plane if node.name != first.name]
        if not seen[first.name]:
            cluster = replace(
                cluster, record=(yield _record_first_member(first.name)), changed=cluster.changed | {first.name, *others}
            )
        back = get_rollback_point(cluster.record)
        if back and back.was_serving:
            return (yield from save_rollback_point(cluster, replace(back, holders=[first.name, *others])))
        # A control plane that works is never given up for one that did not.
        return (yield from save_rollback_point(cluster, None))

    def _put_back(self, restore: UnfinishedRestore, first: Node, cluster: Cluster) -> PhaseRun:
        saves = require_backups(self.distribution)
        if self.backup:  # first, so that a full disk or a damaged upload stops no service
            yield Each(
                title="upload the backup", scripts={first.name: script_from_steps(build_unpack_steps(self.backup, _FOLDER))}
            )
        back = get_rollback_point(cluster.record)
        if back and not (restore.survivor and back.attempt):  # a survivor goes on with what it has served
            cluster = yield from save_rollback_point(cluster, replace(back, attempt=back.attempt + 1))
        stop = [node for node in cluster.control_plane if node.name != first.name or not restore.survivor]
        yield Each(title="stop the control plane", scripts={node.name: saves.halt(node, cluster) for node in stop})
        back = get_rollback_point(cluster.record)
        if back:
            cluster = yield from save_rollback_point(cluster, replace(back, holders=[first.name]))
        if restore.survivor:
            script = saves.force_alone(first, cluster)
        else:
            assert self.backup is not None  # noqa: S101  only a survivor needs none
            cluster = yield from _adopt_encryption_keys(self.distribution, self.backup, cluster)
            record = yield UpdateRecord(change=partial(with_next_revision, snapshot=self.backup.manifest.revision))
            cluster = replace(cluster, record=record)
            script = self._build_restore_script(first, cluster)
        yield Each(title=f"restore {first.name}", scripts={first.name: script})
        running = [node for node in cluster.workers if cluster.fact(node.name).get("kube.state") == "joined"]
        yield from _delete_lost_nodes(self.distribution, running, cluster)
        if cluster.spec.network.cni != "mesh" and isinstance(self.distribution, HasKubectl):  # `mesh` ignores that field
            script = delete_nodes_with_old_cidr(self.distribution.kubectl(), first.name, cluster)
            yield Each(title="check the pod CIDRs", scripts={first.name: script})
        return cluster

    def _build_restore_script(self, first: Node, cluster: Cluster) -> Script[None]:
        yield from require_backups(self.distribution).restore(first, cluster, _FOLDER)
        yield Do(title="delete the decrypted backup", unless=f"[ ! -e {RESTORE} ]", run=f"rm -rf {RESTORE}")


@dataclass(frozen=True)
class RejoinWorkers:
    """Rejoin workers that kept running with the restored control plane."""

    distribution: Distribution
    title: str = "Rejoin workers"

    def run(self, cluster: Cluster) -> PhaseRun:
        """Rejoin the workers that were members. A worker that the control plane does not trust is reset and joins again."""
        workers = [node for node in cluster.workers if cluster.fact(node.name).get("kube.state") == "joined"]
        saves = require_backups(self.distribution)
        strangers = yield from self._find_untrusted_workers(workers, cluster)
        stay = [node for node in workers if node not in strangers]
        if strangers:
            yield Each(title="remove other members", scripts={node.name: saves.halt(node, cluster) for node in strangers})
            yield from _delete_lost_nodes(self.distribution, stay, cluster)
        yield Each(title=self.title, scripts={node.name: saves.revive(node, cluster) for node in stay})
        if stay and self._has_lower_revisions(cluster):
            yield Say(text=_STALE_WATCHES, warning=True)
        back = [node.name for node in cluster.answering_workers]
        record = yield UpdateRecord(
            change=lambda record: missed_changes.clear_missed_changes(record, back, [missed_changes.RESTORE])
        )
        return replace(cluster, record=record, changed=cluster.changed | {node.name for node in strangers})

    def _has_lower_revisions(self, cluster: Cluster) -> bool:
        restore = get_unfinished_restore(cluster.record)
        if restore is None or restore.survivor or not isinstance(self.distribution, RollsBack):
            return False
        return not self.distribution.node_state(cluster.node(restore.node), cluster).raises_revisions

    def _find_untrusted_workers(self, workers: Sequence[Node], cluster: Cluster) -> Generator[PhaseRequest, Any, list[Node]]:
        restore = get_unfinished_restore(cluster.record)
        if restore is None:
            return []
        if restore.survivor:  # it trusts whom it trusted before
            workers = [node for node in workers if missed_changes.RESTORE in cluster.record.node(node.name).missed]
        return (yield from find_untrusted_workers(self.distribution, cluster.node(restore.node), workers, cluster))


@dataclass(frozen=True)
class FinishRestore:
    """A phase that marks the restore as finished, and ends the pending change of earlier runs."""

    document: Mapping[str, Any] | None = None  # the spec, if more of it is to be applied: `up` can finish that
    title: str = "Finish the restore"

    def run(self, cluster: Cluster) -> PhaseRun:
        """Update the state. Runs last, when every node is Ready."""
        pending = PendingChange(commands=("up",), document=self.document) if self.document else None
        restore = get_unfinished_restore(cluster.record)
        holder = restore.node if restore else ""

        def finish(record: Record) -> Record:
            return replace(
                with_unfinished_restore(mark_addons_rolled_back(cluster, without_pending_change(record, holder)), None),
                goal=pending,
            )

        return replace(cluster, record=(yield UpdateRecord(change=finish)))


def without_pending_change(record: Record, holder: str = "") -> Record:
    """Return the state without the pending change.

    The spec alone then decides about the nodes that were to be removed or replaced. `holder` is the node that has the restored
    data. A pending removal of that node, as after an interrupted move, is also cancelled.
    """
    if record.goal is None:
        return record
    removed = record.goal.remove if record.goal.is_edit_pending else ()  # else the spec has no room for them any more
    staying = {name: {"leaving": False} for name in (*record.goal.replace, *removed, holder) if name in record.nodes}
    return replace(record.with_nodes(staying), goal=None)


def _adopt_encryption_keys(distribution: Distribution, backup: DecryptedBackup, cluster: Cluster) -> PhaseRun:
    """Save the backup's encryption keys in the state. They may be older than the current keys."""
    if not isinstance(distribution, KeepsSecretKeys):
        return cluster
    now = parse(cluster.record.encryption)
    wanted = merge_after_restore(backup.encryption, now)
    if wanted is None or wanted == now:
        return cluster
    kept = wanted.dump()
    return replace(cluster, record=(yield UpdateRecord(change=lambda record: replace(record, encryption=kept))))


def _is_restored(restore: UnfinishedRestore) -> Script[bool]:
    ask = Ask(title="check whether the data is restored", run=f"cat {RESTORED_MARKER} 2>/dev/null", check=False)
    return (yield from run_step(ask)).out.strip() == restore.id


def _delete_lost_nodes(distribution: Distribution, workers: Sequence[Node], cluster: Cluster) -> PhaseRun:
    """Delete the nodes that no longer exist from the restored data, without draining them. Unreachable workers stay."""
    restore = get_unfinished_restore(cluster.record)
    if restore and isinstance(distribution, HasKubectl):
        names = [restore.node, *(node.name for node in workers), *cluster.silent_members]
        script = _delete_unlisted_nodes(distribution.kubectl(), names)
        yield Each(title="remove lost nodes", scripts={restore.node: script})
    return cluster


def _delete_unlisted_nodes(kubectl: str, names: Sequence[str]) -> Script[None]:
    known = " ".join(f"-e node/{name}" for name in names)
    yield Do(
        title="remove lost nodes",
        run=f"listed=$({kubectl} get nodes -o name) || exit; "
        f'echo "$listed" | grep -vxF {known} | xargs -r {kubectl} delete --wait=false >/dev/null',
        retry=Retry(attempts=10, delay=3.0, reason="the API server has just started"),
        hint="run the same command again",
    )


def _write_restored_marker(restore: UnfinishedRestore) -> Script[None]:
    write = (
        f"mkdir -p -m 0700 {RUN} && echo {quote(restore.id)} >{RESTORED_MARKER}.new "
        f"&& sync {RESTORED_MARKER}.new && mv {RESTORED_MARKER}.new {RESTORED_MARKER}"
    )
    yield Do(title="record that the data is restored", run=write)


def _record_first_member(first: str) -> UpdateRecord:
    def change(record: Record) -> Record:
        return replace(record.with_node(first, joined=True), kubeconfig=None)

    return UpdateRecord(change=change)
