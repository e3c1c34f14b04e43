"""Keeps the nodes that are being replaced (`Plan.later`) in service while the new nodes join, and removes them afterwards.

See docs/decisions/0066-add-then-remove.md for the reasons.
"""

from __future__ import annotations

import time
from collections.abc import Callable, Generator, Mapping, Sequence
from dataclasses import dataclass, field, replace
from functools import partial
from typing import Any

from sloth.contracts.lifecycle import HasEtcd
from sloth.errors import Interrupted, SlothError
from sloth.model.cluster_run_snapshot import Cluster
from sloth.model.node import Lease, Node
from sloth.model.node_inspection_facts import Facts, Untouched
from sloth.model.node_step_types import Ask, Script, run_step
from sloth.model.phase_and_request_types import Each, Phase, PhaseRequest, PhaseRun, Say
from sloth.phases.check_state_has_encryption_keys import refuse_unknown_keys
from sloth.phases.connect_to_leaving_nodes import find_running_nodes
from sloth.phases.find_control_plane_node import build_api_request, find_working_server
from sloth.phases.gather_node_facts import build_inspection_script, parse_inspection_facts
from sloth.phases.injected_tools import Tools
from sloth.phases.kubernetes.create_or_join_control_plane import build_facts_after_join
from sloth.phases.kubernetes.etcd_quorum_guard import guard_removal
from sloth.phases.kubernetes.save_admin_kubeconfig import Kubeconfig
from sloth.phases.log_in_and_rotate_host_keys import Connect
from sloth.phases.machines.publish_api_dns_name import Dns
from sloth.phases.nodes.await_replacements import wait_for_successors
from sloth.phases.nodes.control_plane_move_checks import build_lost_server_error, list_dns_changes, require_images_preserved
from sloth.phases.nodes.remove import RemoveNodes

# An old node's facts with these prefixes are dropped. They report drift, which would make sloth prepare the node again from a
# pool that may no longer be in the spec.
_DRIFT_FACT_PREFIXES = ("unit.", "drift.")


@dataclass(frozen=True)
class KeepOldNodes:
    """A phase that adds the working old nodes to the run's nodes, so that they get the new peers but no other changes."""

    tools: Tools
    title: str = "Keep old nodes"
    now: Callable[[], float] = field(default=time.time, repr=False)

    def run(self, cluster: Cluster) -> PhaseRun:
        """Inspect the old nodes and keep those that work. Raises KubernetesError `etcd/quorum`, or ConfigError."""
        server, moving = find_working_server(cluster), cluster.plan.moving_server
        if not cluster.plan.later or not (server or moving):
            return cluster
        listed = cluster.fact(server.name).get("kube.nodes") if server else ""
        states = dict(word.rpartition(":")[::2] for word in listed.split())
        # An unknown status does not mean that a node is dead, so every running node counts if the API did not respond.
        ready = [
            lease
            for lease in cluster.plan.remove
            if lease.name in cluster.plan.later and (not states or states.get(lease.name) == "Ready")
        ]
        nodes = yield from find_running_nodes(ready, cluster)
        answers = yield from self._inspect_old_nodes(nodes, cluster)
        cluster = _with_old_nodes(cluster, [node for node in nodes if _is_worth_keeping(node, answers[node.name])], answers)
        if server:
            yield from self._guard_quorum(server, cluster)
        elif moving not in cluster.plan.later:
            raise build_lost_server_error(moving, cluster.record)
        if moving in cluster.plan.later:
            refuse_unknown_keys(cluster)  # the inspection has not seen the old server
            yield from require_images_preserved(cluster.node(moving), self.tools, cluster)
        return cluster

    def _inspect_old_nodes(
        self, nodes: Sequence[Node], cluster: Cluster
    ) -> Generator[PhaseRequest, Any, Mapping[str, Facts | Exception]]:
        whole = replace(cluster, nodes=(*cluster.nodes, *nodes))
        yield from Connect(self.tools.login_for).run(whole)
        scripts = {
            node.name: _inspect_node(build_inspection_script(node, whole, self.tools.distribution.probe()), self.now)
            for node in nodes
            if cluster.answers(node.name)
        }
        answers: Mapping[str, Facts | Exception] = yield Each(
            title="inspect old nodes", scripts=scripts, gather=True, may_fail=True
        )
        for name, answer in answers.items():
            if isinstance(answer, Interrupted) or not isinstance(answer, (Facts, SlothError)):
                raise answer
            if isinstance(answer, SlothError):  # a leaving node must not block its own removal
                yield Say(text=f"{answer.summary}: {name} and the new nodes will not reach each other", warning=True)
        return {**cluster.silent, **answers}

    def _guard_quorum(self, server: Node, cluster: Cluster) -> Generator[PhaseRequest, Any, None]:
        """Check the quorum before the first change, instead of letting the guard refuse after the new nodes have joined."""
        kept = {node.name for node in cluster.nodes}
        servers = [lease.name for lease in cluster.plan.remove if lease.role == "control-plane"]
        if kept.intersection(servers) and isinstance(self.tools.distribution, HasEtcd):
            yield from guard_removal(self.tools.distribution, server, sorted(servers, key=kept.__contains__), cluster)


def _inspect_node(text: str, now: Callable[[], float]) -> Script[Facts]:
    result = yield from run_step(Ask(title="inspect the node", run=text))
    return parse_inspection_facts(
        result, now()
    )  # an old server signs the new kubelets' certificates, which requires a correct clock


def _is_worth_keeping(node: Node, answer: Facts | Exception) -> bool:
    """Return whether an old node is worth keeping in service.

    A worker serves its pods even if SSH fails. A control-plane node must be reachable, because an etcd member that does not get
    the new member as a mesh peer would block the new member's join.
    """
    if isinstance(answer, Exception):
        return not node.is_control_plane
    return answer.get("kube.state") == "joined" and answer.get("kube.etcd") != "down"


def _with_old_nodes(cluster: Cluster, nodes: Sequence[Node], answers: Mapping[str, Facts | Exception]) -> Cluster:
    facts, unreachable = dict(cluster.facts), {}
    for node in nodes:
        answer = answers[node.name]
        if isinstance(answer, Exception):
            unreachable[node.name] = answer
        else:
            values = {key: value for key, value in answer.values.items() if not key.startswith(_DRIFT_FACT_PREFIXES)}
            facts[node.name] = Untouched(values=values, asked_at=answer.asked_at, predicted=answer.predicted)
    plan = replace(cluster.plan, later=tuple(node.name for node in nodes))
    return replace(cluster, plan=plan, nodes=(*cluster.nodes, *nodes), facts=facts).with_silent(unreachable)


def _list_new_servers(cluster: Cluster) -> list[Node]:
    return [node for node in cluster.control_plane if node.name in cluster.plan.successors]


@dataclass(frozen=True)
class RetireOldNodes:
    """A phase that removes the old nodes once their successors can run the pods, and then updates the remaining nodes."""

    tools: Tools
    again: Sequence[Phase]  # the phases of `up` that depend on the list of nodes, beginning with the inspection
    title: str = "Remove old nodes"

    def run(self, cluster: Cluster) -> PhaseRun:
        """Remove the old nodes. Raises KubernetesError, after which the next `up` resumes the removal."""
        kept = {node.name for node in cluster.nodes}
        old = [lease for lease in cluster.plan.remove if lease.name in kept]
        if not old:
            return cluster
        names = [lease.name for lease in old]
        absent = [name for name in cluster.plan.successors if name in cluster.silent or not cluster.record.node(name).joined]
        if absent:  # the successors are unreachable, or are waiting for an unreachable control-plane node
            unreachable = [name for name in absent if name in cluster.silent] or cluster.silent_servers
            return cluster.with_waiting(f"the removal of {', '.join(names)}", unreachable)
        work = partial(wait_for_successors, cluster.plan.successors, names)
        title = "wait for DaemonSets on the new nodes"
        yield build_api_request(title, find_working_server(cluster), cluster, work, changes=False, awaits=True)
        new_servers = _list_new_servers(cluster)
        if moving := cluster.plan.moving_server:
            addresses = [node.machine.address for node in new_servers if node.machine.address]
            for line in list_dns_changes(cluster.spec, moving, addresses):
                yield Say(text=line, warning=True)
        tools = self.tools
        removal = RemoveNodes(
            tools.distribution, tools.login_for, tools.transfers, release=self._stop_routing_to_node, joined=new_servers
        )
        cluster = yield from removal.remove(old, cluster)
        return (yield from self._update_remaining_nodes(cluster))

    def _stop_routing_to_node(self, lease: Lease, cluster: Cluster) -> PhaseRun:
        """Remove a drained node from the API's DNS name and the load balancers, while the node still forwards traffic."""
        if lease.role == "control-plane":
            if find_working_server(cluster) is None:
                cluster = replace(cluster, facts=build_facts_after_join(cluster, _list_new_servers(cluster)))
            cluster = yield from Dns().run(cluster)
        return (yield from Kubeconfig(self.tools.distribution).run(cluster))

    def _update_remaining_nodes(self, before: Cluster) -> PhaseRun:
        inspect, *rest = self.again
        plan = replace(before.plan, remove=(), later=())
        cluster = yield from inspect.run(replace(before, plan=plan, fresh=frozenset(), new_hosts=frozenset()))
        if any(fact.predicted for fact in cluster.facts.values()):
            return before  # In a dry run, the nodes do not reflect the predicted changes, so every step would be planned twice.
        for phase in rest:
            cluster = yield from phase.run(cluster)
        return replace(cluster, plan=before.plan)
