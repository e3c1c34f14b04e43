"""Runs one batch of a rolling operation: drains the nodes, runs the work, and waits until the nodes are healthy."""

from __future__ import annotations

from collections.abc import Callable, Generator, Mapping, Sequence
from dataclasses import KW_ONLY, dataclass, replace
from typing import Any

from sloth.contracts.distribution import Distribution
from sloth.contracts.lifecycle import HasEtcd
from sloth.errors import raise_all
from sloth.model.cluster_run_snapshot import Cluster
from sloth.model.node import Node
from sloth.model.node_step_types import Script, Wait
from sloth.model.phase_and_request_types import Each, PhaseRequest, PhaseRun
from sloth.model.text_formatting import format_short_list
from sloth.node_setup.kubectl.uncordon import uncordon_nodes
from sloth.phases.drain import build_drain_request, build_drain_rules, get_drain_timeout
from sloth.phases.find_control_plane_node import get_kubectl_command
from sloth.phases.nodes.rolling.health_gate import build_pause_steps, wait_for_healthy_nodes, with_timeout
from sloth.phases.nodes.temporary_drain import TemporaryDrain
from sloth.phases.nodes.uncordon import uncordon_on_failure
from sloth.phases.pod_security_warnings import warn_refused_workloads


@dataclass(frozen=True)
class RollingBatch:
    """Takes a batch of nodes out of service and returns the nodes to service, through the control-plane node `server`."""

    distribution: Distribution
    server: Node
    _: KW_ONLY
    why: str  # the annotation value on the cordoned nodes
    resume: str  # the command that resumes the operation after a failure
    workloads: Wait  # the step that waits until the workloads have recovered
    version: str = ""  # the version that the kubelets must run afterwards; "" accepts any
    tell: Callable[[str], None] | None = None  # receives the messages about Jobs that a drain terminates

    def guard(self, part: PhaseRun, cluster: Cluster, names: Sequence[str]) -> PhaseRun:
        """Run `part` for these nodes. After any failure, the nodes that are Ready are uncordoned."""
        return uncordon_on_failure(
            part, names, self.server, cluster, kubectl=get_kubectl_command(self.distribution), why=self.why
        )

    def take(self, cluster: Cluster, work: Mapping[str, Script[None]], title: str) -> PhaseRun:
        """Drain the nodes, run their scripts in parallel, and then check and uncordon them."""

        def run() -> PhaseRun:
            yield from self.drain(cluster, list(work))
            answers = yield Each(title=title, scripts=work, gather=True)
            return (yield from self.finish(cluster, {name: answers[name] for name in work}))

        return self.guard(run(), cluster, list(work))

    def drain(self, cluster: Cluster, names: Sequence[str], *, reboots: bool = False) -> Generator[PhaseRequest, Any, None]:
        """Drain the nodes in parallel. A node that is cordoned for another reason is drained too, and stays cordoned."""
        how = {name: build_drain_rules(get_drain_timeout(name, cluster)) for name in names}
        yield from warn_refused_workloads(self.server, cluster, draining=names)
        yield build_drain_request(
            how, self.server, cluster, why=self.why, then=self.resume, work=TemporaryDrain(reboots, self.tell)
        )

    def finish(self, cluster: Cluster, answers: Mapping[str, object]) -> PhaseRun:
        """Check and uncordon the nodes whose script succeeded, and then raise the failures of the other nodes."""
        succeeded = [name for name, answer in answers.items() if not isinstance(answer, Exception)]
        if succeeded:
            title = f"check the cluster after {format_short_list(list(answers))}"
            yield Each(title=title, scripts={self.server.name: self._run_health_gate(cluster, succeeded)})
        raise_all("nodes failed", [answer for answer in answers.values() if isinstance(answer, Exception)])
        return replace(cluster, changed=cluster.changed | frozenset(succeeded))

    def pause(self, cluster: Cluster, names: Sequence[str], seconds: int) -> Generator[PhaseRequest, Any, None]:
        """Pause after a batch and check its nodes again, so that a failure during the pause also halts the operation."""
        yield from pause_between_batches(self.server, seconds)
        yield from self.finish(cluster, dict.fromkeys(names))

    def _run_health_gate(self, cluster: Cluster, names: Sequence[str]) -> Script[None]:
        kubectl = get_kubectl_command(self.distribution)
        yield with_timeout(
            wait_for_healthy_nodes(kubectl, names, self.version, build_etcd_health_command(self.distribution, cluster)),
            cluster.spec,
        )
        yield from uncordon_nodes(names, kubectl, self.why)
        yield with_timeout(self.workloads, cluster.spec)


def pause_between_batches(server: Node, seconds: int) -> Generator[PhaseRequest, Any, None]:
    """Pause between two batches."""
    if seconds:
        yield Each(title=f"pause {seconds} s", scripts={server.name: _run_pause_steps(seconds)})


def _run_pause_steps(seconds: int) -> Script[None]:
    # Yield the steps one by one instead of as a list, so that Ctrl-C is noticed between them. `yield from` would not work,
    # because a list iterator cannot receive results.
    for step in build_pause_steps(seconds):  # noqa: UP028
        yield step


def build_etcd_health_command(distribution: Distribution, cluster: Cluster) -> str:
    """Return a shell command that succeeds if all etcd members are healthy, or "" if there is no etcd."""
    if not isinstance(distribution, HasEtcd):
        return ""
    flags = distribution.etcd_access().flags(*(node.mesh_address for node in cluster.control_plane))
    return f"etcdctl endpoint health {flags} >/dev/null 2>&1"
