"""Phases: roll back to the old data after a failed restore, or drop that option once the restored control plane is complete."""

from __future__ import annotations

import time
from collections.abc import Generator, Mapping, Sequence
from dataclasses import dataclass, field, replace
from functools import partial
from typing import Any

from sloth.backup.move_node_data_aside import ASIDE, restore_old_data_step
from sloth.backup.rollback import RollbackPoint, get_rollback_point, with_rollback_point
from sloth.backup.scripts import RESTORE, RUN
from sloth.backup.state_entries import UnfinishedRestore, with_unfinished_restore
from sloth.contracts.distribution_backup_protocol import RollsBack
from sloth.errors import Interrupted, KubernetesError, SlothError, raise_all
from sloth.model.cluster_run_snapshot import Cluster
from sloth.model.missed_changes import is_excluded_from_mesh
from sloth.model.node import Node
from sloth.model.node_step_types import Ask, Do, Retry, Step, run_step
from sloth.model.phase_and_request_types import Each, PhaseRequest, PhaseRun, UpdateRecord
from sloth.model.saved_cluster_state import Record
from sloth.operations.backup.restore_skip_unreachable_nodes import list_unrestored_nodes, without_missed_restore

RESTORED_MARKER = f"{RUN}/restored"


def find_rollback_point(cluster: Cluster, restore: UnfinishedRestore) -> RollbackPoint:
    """Return the rollback point of the inspected cluster. After an unfinished restore, that restore's rollback point stays."""
    record = cluster.record
    members = [node.name for node in cluster.nodes if cluster.fact(node.name).get("kube.state") == "joined"]
    return get_rollback_point(record) or RollbackPoint(
        generation=time.strftime("%Y%m%dT%H%M%SZ-before-restore", time.gmtime(restore.begun)),
        members=[*members, *cluster.silent_members],
        was_serving=any(cluster.fact(node.name).get("kube.api") == "ok" for node in cluster.control_plane),
        joined=[name for name, known in record.nodes.items() if known.joined],
        encryption=record.encryption,
        kubeconfig=record.kubeconfig,
    )


def save_rollback_point(cluster: Cluster, back: RollbackPoint | None) -> PhaseRun:
    """Save the rollback point in the state, or delete the rollback point if `back` is None."""
    record = yield UpdateRecord(change=partial(with_rollback_point, back=back))
    return replace(cluster, record=record)


def has_old_data(record: Record) -> bool:
    """Return whether the unfinished restore can roll back to an earlier control plane."""
    back = get_rollback_point(record)
    return back is not None and any(lease.role == "control-plane" and lease.name in back.members for lease in record.leases)


@dataclass(frozen=True)
class KeepRestored:
    """A phase that drops the rollback point: all control-plane nodes serve the restored data, so a rollback would lose writes."""

    title: str = "Keep the restored data"

    def run(self, cluster: Cluster) -> PhaseRun:
        return (yield from save_rollback_point(cluster, None))


@dataclass
class RollBack:
    """Put the old data back on all nodes, then start etcd. The old and the restored etcd never run at the same time."""

    distribution: RollsBack
    notes: list[str] = field(default_factory=list)  # for the user
    title: str = "Put the old data back"

    def run(self, cluster: Cluster) -> PhaseRun:
        """Roll back all nodes. Raises SlothError or ManyErrors.

        The restore stays unfinished until all control-plane nodes are started.
        """
        back = get_rollback_point(cluster.record)
        assert back is not None  # noqa: S101  the caller has asked `has_old_data`
        absent = list_unrestored_nodes(cluster.record, back.generation)
        untouched = {*absent, *(name for name in cluster.record.nodes if is_excluded_from_mesh(cluster.record, name))}
        cluster = replace(cluster, nodes=tuple(node for node in cluster.nodes if node.name not in untouched))
        self.notes += [f"{name} was away and still has the old data; when it is back: sloth up" for name in absent]
        back = yield from self._check_restored_nodes(back, cluster)
        cluster = yield from save_rollback_point(cluster, back)
        # Without its note, the next run starts over. The decrypted backup may be what has filled the disk.
        tidy = Do(title="delete the decrypted backup", run=f"rm -rf {RESTORED_MARKER} {RESTORE}/restore {RESTORE}/*.tar.gz*")
        failures = yield from _try_on_nodes(tidy.title, {node.name: tidy for node in cluster.control_plane}, back.holders)
        cluster = yield from save_rollback_point(cluster, replace(back, attempt=0))
        states = {node.name: self.distribution.node_state(node, cluster) for node in cluster.nodes}
        # Workers are not touched before a node has the restored data.
        nodes = [node for node in (cluster.nodes if back.holders else cluster.control_plane) if node.name not in failures]
        put_back = {node.name: restore_old_data_step(states[node.name], node, cluster) for node in nodes}
        failures |= yield from _try_on_nodes("put the old data back", put_back, back.holders)
        members = [node for node in nodes if node.name in back.members and node.name not in failures]
        start = {node.name: Do(title="start with the old data", run=states[node.name].start) for node in members}
        failures |= yield from _try_on_nodes("start with the old data", start)
        servers = [lease.name for lease in cluster.record.leases if lease.role == "control-plane"]
        raise_all(self.title, [failure for name, failure in failures.items() if name in servers])
        _require_running([name for name in servers if name in back.members and name not in untouched], cluster)
        self.notes += [f"{name} was not restarted: {failure}" for name, failure in failures.items()]
        api_failures = yield from self._await_api(back, [node for node in members if node.is_control_plane], cluster)
        record = yield UpdateRecord(change=partial(_revert_record, back))  # also without an API, so that `recover` may run
        raise_all(self.title, api_failures)
        return replace(cluster, record=record)

    def _check_restored_nodes(self, back: RollbackPoint, cluster: Cluster) -> Generator[PhaseRequest, Any, RollbackPoint]:
        """Check whether the restored data was served. Fails before any change unless all nodes that may run that data respond."""
        _require_running(back.holders, cluster)
        scripts = {}
        for name in back.holders:
            ahead = self.distribution.node_state(cluster.node(name), cluster).ahead
            run = f"test -e {ASIDE}/{back.generation}/complete && {ahead}"
            scripts[name] = run_step(Ask(title="check whether the restored data was served", run=run, check=False))
        answers = yield Each(title="check for restored data", scripts=scripts)
        return replace(back, was_ahead=back.was_ahead or any(answer.ok for answer in answers.values()))

    def _await_api(
        self, back: RollbackPoint, servers: Sequence[Node], cluster: Cluster
    ) -> Generator[PhaseRequest, Any, list[Exception]]:
        """Wait for the API if the control plane was serving before. Return the failures if no node serves now."""
        if not back.was_serving:
            self.notes.append("the API did not respond before the restore, so sloth has not waited for it")
            return []
        # A member that was broken before is broken again.
        waits = {node.name: self.distribution.node_state(node, cluster).ready for node in servers}
        failures = yield from _try_on_nodes("wait for the old control plane", waits)
        serving = [name for name in waits if name not in failures]
        if not serving:
            return list(failures.values())
        self.notes += [f"{name}: its API server is unreachable" for name in failures]
        if back.was_ahead:
            # A watch from a revision in the future gets no events, and no error either.
            restart = Do(
                title="restart the workloads of kube-system",
                run=f"{self.distribution.kubectl()} -n kube-system rollout restart daemonset,deployment >/dev/null",
                retry=Retry(attempts=10, delay=3.0, reason="the API server has just started"),
            )
            failed = yield from _try_on_nodes(restart.title, {serving[0]: restart})
            which = "controllers in all namespaces" if failed else "controllers outside kube-system"
            self.notes.append(f"{which} may have watched the restored data: restart them")
        return []


def _try_on_nodes(
    title: str, steps: Mapping[str, Step], required: Sequence[str] = ()
) -> Generator[PhaseRequest, Any, dict[str, Exception]]:
    """Run a step on each node and return the failures. A failure on a `required` node is raised instead."""
    answers = yield Each(title=title, scripts={name: run_step(step) for name, step in steps.items()}, gather=True)
    failures = {name: answer for name, answer in answers.items() if isinstance(answer, Exception)}
    raise_all(title, [failure for name, failure in failures.items() if name in required or not _is_node_failure(failure)])
    return failures


def _is_node_failure(failure: Exception) -> bool:
    return isinstance(failure, SlothError) and not isinstance(failure, Interrupted)


def _require_running(names: Sequence[str], cluster: Cluster) -> None:
    missing = sorted(set(names) - {node.name for node in cluster.nodes})
    if missing:
        raise KubernetesError("backup/not-rolled-back", f"not running: {', '.join(missing)}", hint="sloth backup restore")


def _revert_record(back: RollbackPoint, record: Record) -> Record:
    record = without_missed_restore(record, list_unrestored_nodes(record, back.generation))
    for name in record.nodes:
        record = record.with_node(name, joined=name in back.joined)
    record = replace(record, encryption=back.encryption, kubeconfig=back.kubeconfig)
    return with_rollback_point(with_unfinished_restore(record, None), None)
