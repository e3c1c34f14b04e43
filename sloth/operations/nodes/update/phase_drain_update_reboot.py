"""Phases: download updates, then drain, update and reboot the nodes batch by batch.

The state records the current batch. A node's remaining work is read from the node, so no reboot is repeated after sloth is
killed.
"""

from __future__ import annotations

from collections.abc import Generator, Mapping, Sequence
from dataclasses import dataclass, field, replace
from functools import partial
from typing import Any

from sloth.contracts.distribution import Distribution
from sloth.errors import ConnectError, KubernetesError, StepError
from sloth.model.cluster_run_snapshot import Cluster
from sloth.model.node import Node
from sloth.model.node_step_types import Step, Wait, script_from_steps
from sloth.model.os_updates import UpdateProgress, Updates
from sloth.model.phase_and_request_types import Each, PhaseRequest, PhaseRun, Say, UpdateRecord
from sloth.model.progress_event_types import Activity
from sloth.model.text_formatting import format_short_list
from sloth.node_setup.kubectl.api_and_node_readiness import KUBELET_PORT
from sloth.node_setup.os_updates import download_updates, install_updates
from sloth.operations.nodes.update.hold_kured_reboot_lock import set_kured_lock
from sloth.operations.nodes.update.options_and_node_selection import Request
from sloth.operations.nodes.update.phase_inspect import MAX_PARALLEL_DOWNLOADS, with_started_node
from sloth.operations.nodes.update.plan import UpdatePlan
from sloth.phases.find_control_plane_node import get_kubectl_command, require_working_server
from sloth.phases.kubernetes.etcd_quorum_guard import guard_restart, guard_temporary_stop
from sloth.phases.nodes.reboot import (
    OWN_REBOOT_DELAY,
    LoginFor,
    build_health_wait_steps,
    log_in_again,
    schedule_reboot,
    wait_for_boot,
)
from sloth.phases.nodes.rolling.batch import RollingBatch
from sloth.phases.nodes.rolling.halt_on_failure import Halt
from sloth.phases.nodes.rolling.health_gate import wait_for_healthy_workloads
from sloth.phases.nodes.rolling.split_into_batches import RolloutSettings
from sloth.phases.nodes.rolling.spread_dns import SpreadDns

Failures = dict[str, Exception]


@dataclass(frozen=True)
class DownloadUpdates:
    """Download the updates on all nodes first, so that a failing package mirror leaves no node drained."""

    updates: Mapping[str, Updates]
    title: str = "Download updates"

    def run(self, cluster: Cluster) -> PhaseRun:
        """Download the packages on each node that has updates. Raises StepError."""
        scripts = {name: script_from_steps(download_updates()) for name, updates in self.updates.items() if updates.packages}
        yield Each(title=self.title, scripts=scripts, width=MAX_PARALLEL_DOWNLOADS)
        return cluster


@dataclass(frozen=True)
class UpdateNodes:
    """Update the nodes one batch at a time, and stop at the first failure. Fills `finished` and `rebooted`."""

    distribution: Distribution
    login_for: LoginFor
    plan: UpdatePlan
    request: Request
    pace: RolloutSettings
    rebooted: list[str] = field(default_factory=list)  # also those that have not returned
    title: str = "Update nodes"
    finished: list[str] = field(default_factory=list)
    own: str = ""  # the node that runs this: the phase ends before its reboot, and leaves the update unfinished

    def run(self, cluster: Cluster) -> PhaseRun:
        """Update each batch. Raises KubernetesError `update/halted`, or the error of a refused drain or quorum check."""
        progress = self.plan.progress
        total = len(progress.remaining)
        if self.plan.order and not progress.begun:
            yield from guard_restart(
                self.distribution, cluster, require_working_server(cluster), None, then="run the same command again"
            )
        yield from set_kured_lock(cluster, locked=True)
        for group in self.plan.order:
            if group != self.plan.progress.begun and self.pace.may_begin and not self.pace.may_begin(group[0]):
                break
            cluster = yield from _save_progress(cluster, replace(progress, begun=group))
            stopping = Halt(partial(_make_halt_error, group), self.request.resume_command)
            batch = self._make_batch(cluster, group)
            cluster = yield from stopping(batch.guard(self._update_batch(batch, cluster, group), cluster, group))
            if self.own in self.rebooted:
                return cluster
            self.finished.extend(group)
            progress = replace(progress, remaining=tuple(name for name in progress.remaining if name not in group))
            yield Say(text=Activity(f"{total - len(progress.remaining)} of {total} nodes updated"))
        return (yield from EndUpdate(self.distribution).run(cluster))

    def _make_batch(self, cluster: Cluster, group: tuple[str, ...]) -> RollingBatch:
        progress, server, resume = self.plan.progress, require_working_server(cluster, avoid=group), self.request.resume_command
        workloads = wait_for_healthy_workloads(get_kubectl_command(self.distribution), progress.failing, progress.workloads)
        return RollingBatch(self.distribution, server, why=progress.note, resume=resume, workloads=workloads, tell=self.pace.tell)

    def _update_batch(self, batch: RollingBatch, cluster: Cluster, group: tuple[str, ...]) -> PhaseRun:
        server = batch.server
        failures: Failures = {}
        with_work = [name for name in group if self.plan.updates[name].has_work]
        if with_work:
            yield from self._check_quorum(cluster, server, with_work)
            yield from batch.drain(cluster, with_work)
            to_reboot, failures = yield from _install_on_nodes(with_work)
            if to_reboot:  # an installation takes minutes, in which a node may be uncordoned or a member fail
                yield from batch.drain(cluster, to_reboot, reboots=True)
                yield from self._check_quorum(cluster, server, to_reboot)
            if to_reboot == [self.own]:
                yield Each(title=f"schedule the reboot of {self.own}", scripts={self.own: schedule_reboot(OWN_REBOOT_DELAY)})
                self.rebooted.append(self.own)
                return cluster
            cluster, lost = yield from self._reboot(cluster, server, to_reboot)
            failures |= lost
        steps = [step for name in group if name not in failures for step in self._wait_for_node(cluster, name)]
        yield Each(title=f"wait for {format_short_list(group)}", scripts={server.name: script_from_steps(steps)})
        cluster = yield from batch.finish(cluster, {name: failures.get(name) for name in group})
        if self.pace.pause and group != self.plan.order[-1]:
            yield from batch.pause(cluster, group, self.pace.pause)
        return cluster

    def _check_quorum(self, cluster: Cluster, server: Node, names: Sequence[str]) -> Generator[PhaseRequest, Any, None]:
        """Check that etcd keeps its quorum while these nodes are down.

        `--accept-outage` allows the outage of a small control plane, but never of a control plane with failed members.
        """
        resume = self.request.resume_command
        for node in cluster.control_plane:
            if node.name not in names:
                continue
            if self.request.accept_outage:
                yield from guard_restart(self.distribution, cluster, server, node, then=resume)
            else:
                yield from guard_temporary_stop(
                    self.distribution, server, [node.name], cluster, hint=f"sloth recover && {resume}"
                )

    def _reboot(
        self, cluster: Cluster, server: Node, names: Sequence[str]
    ) -> Generator[PhaseRequest, Any, tuple[Cluster, Failures]]:
        """Reboot the nodes together, and wait until each is back."""
        failures: Failures = {}
        if not names:
            return cluster, failures
        begun = yield Each(title=f"reboot {format_short_list(names)}", scripts={name: schedule_reboot() for name in names})
        self.rebooted.extend(names)
        for name in names:
            node = cluster.node(name)
            before, time = begun[name]
            booted = partial(wait_for_boot, node, before, self.distribution.kubelet_unit(node.role))
            try:
                node, boot = yield from log_in_again(node, cluster, self.login_for, booted)
                steps = build_health_wait_steps(self.distribution, node, boot, time)
                yield Each(title=f"wait for {name}", scripts={server.name: script_from_steps(steps)})
            except (ConnectError, StepError) as error:
                failures[name] = error
            else:
                cluster = with_started_node(cluster, node)
        return cluster, failures

    def _wait_for_node(self, cluster: Cluster, name: str) -> list[Step]:
        """Return a control-plane node's steps that prove the node alive. Kubernetes shows a lost node as Ready for 50 s."""
        node = cluster.node(name)
        answers = Wait(
            title=f"wait until {name} responds through the mesh",
            until=f"curl -sk -m 3 -o /dev/null https://{node.mesh_address}:{KUBELET_PORT}/healthz",
            timeout=300.0,
            hint="sloth health",
        )
        if name in self.plan.progress.begun:  # the interrupted run may have rebooted it
            return [answers, *build_health_wait_steps(self.distribution, node, "", cluster.fact(name).get("booted"))]
        return [answers]


@dataclass(frozen=True)
class EndUpdate:
    """Spread the DNS pods again and release kured's lock after the batches, and remove the update from the state."""

    distribution: Distribution
    title: str = "End the update"

    def run(self, cluster: Cluster) -> PhaseRun:
        yield from SpreadDns(self.distribution).run(cluster)
        yield from set_kured_lock(cluster, locked=False)
        return (yield from _save_progress(cluster, None))


@dataclass(frozen=True)
class ForgetUpdate:
    """Remove the unfinished update from the record."""

    title: str = "Give up the update"

    def run(self, cluster: Cluster) -> PhaseRun:
        return (yield from _save_progress(cluster, None))


def _install_on_nodes(names: Sequence[str]) -> Generator[PhaseRequest, Any, tuple[list[str], Failures]]:
    """Install in parallel. Returns the nodes that need a reboot, and the failures."""
    scripts = {name: install_updates() for name in names}
    answers = yield Each(title=f"update {format_short_list(names)}", scripts=scripts, gather=True)
    to_reboot = []
    failures: Failures = {}
    for name in names:
        answer = answers[name]
        if isinstance(answer, Exception):
            failures[name] = answer
        elif answer.error or answer.unfinished:  # a reboot could interrupt dpkg
            summary = f"{name}: {answer.error or 'dpkg has not finished'}"
            failures[name] = KubernetesError("update/halted", summary, where=name, hint=f"sloth ssh {name} -- dpkg --audit")
        elif answer.reboot:
            yield Say(text=f"{name} needs a reboot: {answer.reboot}")
            to_reboot.append(name)
    return to_reboot, failures


def _save_progress(cluster: Cluster, progress: UpdateProgress | None) -> PhaseRun:
    record = yield UpdateRecord(change=lambda record: replace(record, update=progress))
    return replace(cluster, record=record)


def _make_halt_error(group: Sequence[str], cause: str, *, detail: str, where: str, hint: str) -> KubernetesError:
    summary = f"the update halted at {format_short_list(group)}: {cause}"
    return KubernetesError("update/halted", summary, detail=detail, where=where, hint=hint)
