"""Phases: download updates, then drain, update and reboot the nodes in turn.

The record says whose turn it is. What a node still needs is read from the node, so no reboot is repeated after a kill.
"""

from __future__ import annotations

from collections.abc import Generator, Mapping, Sequence
from dataclasses import dataclass, field, replace
from functools import partial
from typing import Any

from sloth.contracts.distribution import Distribution
from sloth.errors import ConnectError, KubernetesError, StepError
from sloth.model.cluster import Cluster
from sloth.model.event import Activity
from sloth.model.node import Node
from sloth.model.phase import Each, Order, PhaseRun, Say, UpdateRecord
from sloth.model.step import Step, Wait, once
from sloth.model.updates import UpdateProgress, Updates
from sloth.model.words import name_some
from sloth.node_setup.kubectl.api import KUBELET_PORT
from sloth.node_setup.updates import download_updates, install_updates
from sloth.operations.nodes.update.kured import set_kured_lock
from sloth.operations.nodes.update.phase_look import DOWNLOADS, with_node
from sloth.operations.nodes.update.plan import UpdatePlan
from sloth.operations.nodes.update.request import Request
from sloth.phases.quorum import guard_pause, guard_restart
from sloth.phases.reboot import OWN_REBOOT_DELAY, LoginFor, begin_reboot, log_in_again, wait_for_boot, wait_until_back
from sloth.phases.rolling.batches import Pace
from sloth.phases.rolling.gate import workloads_are_well
from sloth.phases.rolling.halt import Halt
from sloth.phases.rolling.spread_dns import SpreadDns
from sloth.phases.rolling.turn import Turn
from sloth.phases.server import kubectl_of, server_of

Failures = dict[str, Exception]


@dataclass(frozen=True)
class DownloadUpdates:
    """Download the updates on all nodes first, so that a failing package mirror leaves no node drained."""

    updates: Mapping[str, Updates]
    title: str = "Download updates"

    def run(self, cluster: Cluster) -> PhaseRun:
        """Download the packages on each node that has updates. Raises StepError."""
        scripts = {name: once(download_updates()) for name, updates in self.updates.items() if updates.packages}
        yield Each(title=self.title, scripts=scripts, width=DOWNLOADS)
        return cluster


@dataclass(frozen=True)
class UpdateNodes:
    """Update the nodes one batch at a time, and stop at the first failure. Fills `finished` and `rebooted`."""

    distribution: Distribution
    login_for: LoginFor
    plan: UpdatePlan
    request: Request
    pace: Pace
    rebooted: list[str] = field(default_factory=list)  # also those that have not returned
    title: str = "Update nodes"
    finished: list[str] = field(default_factory=list)
    own: str = ""  # the node that runs this: the phase ends before its reboot, and leaves the update unfinished

    def run(self, cluster: Cluster) -> PhaseRun:
        """Update each batch. Raises KubernetesError `update/halted`, or the error of a refused drain or quorum check."""
        progress = self.plan.progress
        total = len(progress.remaining)
        if self.plan.order and not progress.begun:
            yield from guard_restart(self.distribution, cluster, server_of(cluster), None, then="run the same command again")
        yield from set_kured_lock(cluster, locked=True)
        for group in self.plan.order:
            if group != self.plan.progress.begun and self.pace.may_begin and not self.pace.may_begin(group[0]):
                break
            cluster = yield from _save(cluster, replace(progress, begun=group))
            stopping = Halt(partial(_make_halt_error, group), self.request.resume_command)
            batch = self._make_turn(cluster, group)
            cluster = yield from stopping(batch.guard(self._take_turn(batch, cluster, group), cluster, group))
            if self.own in self.rebooted:
                return cluster
            self.finished.extend(group)
            progress = replace(progress, remaining=tuple(name for name in progress.remaining if name not in group))
            yield Say(text=Activity(f"{total - len(progress.remaining)} of {total} nodes updated"))
        return (yield from EndUpdate(self.distribution).run(cluster))

    def _make_turn(self, cluster: Cluster, group: tuple[str, ...]) -> Turn:
        progress, server, resume = self.plan.progress, server_of(cluster, avoid=group), self.request.resume_command
        workloads = workloads_are_well(kubectl_of(self.distribution), progress.failing, progress.workloads)
        return Turn(self.distribution, server, why=progress.note, resume=resume, workloads=workloads, tell=self.pace.tell)

    def _take_turn(self, batch: Turn, cluster: Cluster, group: tuple[str, ...]) -> PhaseRun:
        server = batch.server
        failures: Failures = {}
        with_work = [name for name in group if self.plan.updates[name].has_work]
        if with_work:
            yield from self._guard(cluster, server, with_work)
            yield from batch.drain(cluster, with_work)
            to_reboot, failures = yield from _install(with_work)
            if to_reboot:  # an installation takes minutes, in which a node may be uncordoned or a member fail
                yield from batch.drain(cluster, to_reboot, reboots=True)
                yield from self._guard(cluster, server, to_reboot)
            if to_reboot == [self.own]:
                yield Each(title=f"schedule the reboot of {self.own}", scripts={self.own: begin_reboot(OWN_REBOOT_DELAY)})
                self.rebooted.append(self.own)
                return cluster
            cluster, lost = yield from self._reboot(cluster, server, to_reboot)
            failures |= lost
        steps = [step for name in group if name not in failures for step in self._wait_for_node(cluster, name)]
        yield Each(title=f"wait for {name_some(group)}", scripts={server.name: once(steps)})
        cluster = yield from batch.finish(cluster, {name: failures.get(name) for name in group})
        if self.pace.pause and group != self.plan.order[-1]:
            yield from batch.pause(cluster, group, self.pace.pause)
        return cluster

    def _guard(self, cluster: Cluster, server: Node, names: Sequence[str]) -> Generator[Order, Any, None]:
        """Check etcd's quorum. `--accept-outage` covers a small control plane, but never one with failed members."""
        resume = self.request.resume_command
        for node in cluster.control_plane:
            if node.name not in names:
                continue
            if self.request.accept_outage:
                yield from guard_restart(self.distribution, cluster, server, node, then=resume)
            else:
                yield from guard_pause(self.distribution, server, [node.name], cluster, hint=f"sloth recover && {resume}")

    def _reboot(self, cluster: Cluster, server: Node, names: Sequence[str]) -> Generator[Order, Any, tuple[Cluster, Failures]]:
        """Reboot the nodes together, and wait until each is back."""
        failures: Failures = {}
        if not names:
            return cluster, failures
        begun = yield Each(title=f"reboot {name_some(names)}", scripts={name: begin_reboot() for name in names})
        self.rebooted.extend(names)
        for name in names:
            node = cluster.node(name)
            before, time = begun[name]
            booted = partial(wait_for_boot, node, before, self.distribution.kubelet_unit(node.role))
            try:
                node, boot = yield from log_in_again(node, cluster, self.login_for, booted)
                steps = wait_until_back(self.distribution, node, boot, time)
                yield Each(title=f"wait for {name}", scripts={server.name: once(steps)})
            except (ConnectError, StepError) as error:
                failures[name] = error
            else:
                cluster = with_node(cluster, node)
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
            return [answers, *wait_until_back(self.distribution, node, "", cluster.fact(name).get("booted"))]
        return [answers]


@dataclass(frozen=True)
class EndUpdate:
    """Spread the DNS pods again and release kured's lock after the batches, and remove the update from the state."""

    distribution: Distribution
    title: str = "End the update"

    def run(self, cluster: Cluster) -> PhaseRun:
        yield from SpreadDns(self.distribution).run(cluster)
        yield from set_kured_lock(cluster, locked=False)
        return (yield from _save(cluster, None))


@dataclass(frozen=True)
class ForgetUpdate:
    """Remove the unfinished update from the record."""

    title: str = "Give up the update"

    def run(self, cluster: Cluster) -> PhaseRun:
        return (yield from _save(cluster, None))


def _install(names: Sequence[str]) -> Generator[Order, Any, tuple[list[str], Failures]]:
    """Install in parallel. Returns the nodes that need a reboot, and the failures."""
    scripts = {name: install_updates() for name in names}
    answers = yield Each(title=f"update {name_some(names)}", scripts=scripts, gather=True)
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


def _save(cluster: Cluster, progress: UpdateProgress | None) -> PhaseRun:
    record = yield UpdateRecord(change=lambda record: replace(record, update=progress))
    return replace(cluster, record=record)


def _make_halt_error(group: Sequence[str], cause: str, *, detail: str, where: str, hint: str) -> KubernetesError:
    summary = f"the update halted at {name_some(group)}: {cause}"
    return KubernetesError("update/halted", summary, detail=detail, where=where, hint=hint)
