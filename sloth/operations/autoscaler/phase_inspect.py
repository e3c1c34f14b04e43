"""Phases that inspect the cluster before scaling.

An unreachable node does not stop scaling, because new nodes are needed most when other nodes have failed.
"""

from __future__ import annotations

from collections.abc import Collection
from dataclasses import dataclass, replace

from sloth.contracts.distribution import Distribution
from sloth.model.cluster_run_snapshot import Cluster
from sloth.model.node import Machine
from sloth.model.phase_and_request_types import Each, Phase, PhaseRun, Say, SurveyMachines, Together
from sloth.model.plan import Plan
from sloth.node_setup.kubectl.api_and_node_readiness import check_node_alive
from sloth.phases.build_ssh_logins import LoginFor
from sloth.phases.find_control_plane_node import get_kubectl_command, require_working_server
from sloth.phases.gather_node_facts import Inspect
from sloth.phases.machines.create import build_node
from sloth.phases.machines.outdated_ssh_key_guard import refuse_replaced_key
from sloth.phases.nodes.leave_check import MarkLeaving


@dataclass(frozen=True)
class Only:
    """A wrapper that runs a phase of `up` on only the nodes `names`."""

    inner: Phase
    names: Collection[str]

    @property
    def title(self) -> str:
        return self.inner.title

    def run(self, cluster: Cluster) -> PhaseRun:
        nodes = tuple(node for node in cluster.nodes if node.name in self.names)
        done = yield from self.inner.run(replace(cluster, nodes=nodes, plan=Plan(leases=tuple(x.lease for x in nodes))))
        both = {node.name: node for node in (*cluster.nodes, *done.nodes)}
        return replace(done, nodes=tuple(both.values()), plan=cluster.plan, facts={**cluster.facts, **done.facts})


@dataclass(frozen=True)
class FindAllMachines:
    """A phase that finds every node in the state, even without a running machine, because such a node must remain a peer."""

    title: str = "Find machines"

    def run(self, cluster: Cluster) -> PhaseRun:
        leases = cluster.record.leases
        surveys = yield Together(
            orders=tuple(SurveyMachines(provider=x, complete=True) for x in dict.fromkeys(x.provider for x in leases))
        )
        machines = {lease.name: Machine(name=lease.name, id="", address="", running=False) for lease in leases}
        machines |= {machine.name: machine for survey in surveys for machine in survey}
        return replace(cluster, nodes=tuple(build_node(lease, machines[lease.name], cluster.spec) for lease in leases))


@dataclass(frozen=True)
class InspectMembers:
    """A phase that gathers the facts of reachable members. If no control-plane node responds, nothing is created or deleted."""

    distribution: Distribution
    title: str = Inspect.title

    def run(self, cluster: Cluster) -> PhaseRun:
        names = [node.name for node in cluster.nodes if cluster.record.node(node.name).joined]
        cluster = yield from Only(Inspect(self.distribution, lenient=True), names).run(cluster)
        require_working_server(cluster)
        return cluster


@dataclass(frozen=True)
class CheckSshKey:
    """A phase that refuses to create machines with a replaced SSH key.

    A control-plane node that accepts this run's key may have missed the rotation.
    """

    login_for: LoginFor
    title: str = "Check the SSH key"

    def run(self, cluster: Cluster) -> PhaseRun:
        yield from refuse_replaced_key(cluster, self.login_for)
        return cluster


@dataclass(frozen=True)
class MarkVanished:
    """A phase that marks autoscaled nodes as leaving if their machines are gone, as happens to spot machines.

    Kubernetes must agree with the cloud.
    """

    distribution: Distribution
    title: str = "Find lost machines"

    def run(self, cluster: Cluster) -> PhaseRun:
        server = require_working_server(cluster)
        for name in list_vanished_nodes(cluster):
            script = check_node_alive(name, cluster, get_kubectl_command(self.distribution), ready=False)
            if not (yield Each(title=f"check whether {name} is alive", scripts={server.name: script}))[server.name]:
                yield Say(text=f"{name}: its machine is gone", warning=True)
                cluster = yield from MarkLeaving((name,)).run(cluster)
        return cluster


def list_autoscaled_nodes(cluster: Cluster) -> set[str]:
    """Names of the nodes that the autoscaler may touch."""
    pools = {pool.name for pool in cluster.spec.pools if pool.autoscale}
    return {node.name for node in cluster.workers if node.lease.pool in pools}


def list_vanished_nodes(cluster: Cluster) -> list[str]:
    return sorted(
        list_autoscaled_nodes(cluster)
        & {x.name for x in cluster.nodes if not x.machine.id and cluster.record.node(x.name).joined}
    )
