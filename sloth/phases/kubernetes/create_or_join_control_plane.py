"""Creates the control plane, or joins the missing members one at a time, because etcd accepts only one learner.

In a new local cluster, the other nodes are prepared while the first node starts, and then all join at once. See
docs/decisions/0028-quick-start.md.
"""

from __future__ import annotations

from collections.abc import Callable, Sequence
from contextlib import suppress
from dataclasses import dataclass, replace

from sloth.certificates.sign_kubelet_certificates import sign_kubelet_certificates
from sloth.contracts.distribution import Distribution, JoinInfo
from sloth.errors import KubernetesError, ManyErrors, SlothError, raise_all
from sloth.model.cluster_run_snapshot import Cluster
from sloth.model.node import Node
from sloth.model.node_inspection_facts import Facts
from sloth.model.phase_and_request_types import Each, PhaseRun, UpdateRecord
from sloth.phases.drain import drain_if_alive
from sloth.phases.find_control_plane_node import find_working_server
from sloth.phases.kubernetes.etcd_quorum_guard import guard_and_snapshot, remove_abandoned_members
from sloth.phases.prepare_hosts_for_kubernetes import build_prepare_scripts, can_start_together


@dataclass(frozen=True)
class ControlPlane:
    """A phase that ensures that all control-plane nodes have joined the cluster."""

    distribution: Distribution
    # Returns the newest restorable backup, or "". Called only if the whole control plane is lost.
    newest_backup: Callable[[], str] = str
    title: str = "Control plane"

    def run(self, cluster: Cluster) -> PhaseRun:
        """Create the cluster if it does not exist, and join the other control-plane nodes in the plan's order."""
        cluster = yield from record_reported_joins(cluster, cluster.control_plane)
        missing = list_unjoined_nodes(cluster, cluster.control_plane)
        server = find_working_server(cluster)
        if server is None:
            server = _choose_first_server(self.distribution, cluster, self.newest_backup)
            missing = [node for node in missing if node.name != server.name]
            others = [*missing, *cluster.workers] if can_start_together(self.distribution, cluster) else []
            start = {server.name: self.distribution.first_server(server, cluster)}
            yield Each(
                title=f"start Kubernetes on {server.name}",
                scripts=start | build_prepare_scripts(self.distribution, others, cluster),
            )
            cluster = yield from mark_nodes_joined(cluster, [server])
            if missing and others:
                missing = []
                cluster = yield from join_nodes_in_parallel(self.distribution, server, others, cluster, "nodes")
                cluster = replace(cluster, facts=build_facts_after_join(cluster, cluster.workers))
        for node in missing:
            cluster = yield from evict_predecessor(self.distribution, server, node, cluster)
            yield from remove_abandoned_members(self.distribution, server, node, cluster)
            made = yield Each(
                title=f"create a join token for {node.name}",
                scripts={server.name: self.distribution.join_info(server, cluster.at(node.name))},
            )
            info: JoinInfo = made[server.name]
            own = cluster.at(node.name)
            yield Each(title=f"join {node.name}", scripts={node.name: self.distribution.join(node, own, info)})
            cluster = yield from mark_nodes_joined(cluster, [node])
        return replace(cluster, facts=build_facts_after_join(cluster, [server]))


def join_nodes_in_parallel(
    distribution: Distribution, server: Node, nodes: Sequence[Node], cluster: Cluster, what: str
) -> PhaseRun:
    """Join the nodes in parallel with a single token. The nodes that join are saved in the state even if others fail."""
    made = yield Each(title="create a join token", scripts={server.name: distribution.join_info(server, cluster)})
    scripts = {node.name: distribution.join(node, cluster.at(node.name), made[server.name]) for node in nodes}
    answers = yield Each(title=f"join {what}", scripts=scripts, gather=True)
    members = [node for node in nodes if not isinstance(answers[node.name], Exception)]
    cluster = yield from mark_nodes_joined(cluster, members)
    failures = [answer for answer in answers.values() if isinstance(answer, Exception)]
    if failures:  # the run ends here, so the nodes that joined must work without the others
        with suppress(SlothError, ManyErrors):
            yield from sign_kubelet_certificates(
                distribution, [server, *members], replace(cluster, facts=build_facts_after_join(cluster, [server]))
            )
    raise_all(f"{what} did not join", failures)
    return cluster


def list_unjoined_nodes(cluster: Cluster, nodes: Sequence[Node]) -> list[Node]:
    """List the given nodes that are reachable but have not joined."""
    return [node for node in nodes if cluster.answers(node.name) and cluster.fact(node.name).get("kube.state") != "joined"]


def record_reported_joins(cluster: Cluster, nodes: Sequence[Node]) -> PhaseRun:
    """Mark the nodes that report having joined as joined in the state. An interrupted run may not have saved the joins."""
    members = [node.name for node in nodes if cluster.fact(node.name).get("kube.state") == "joined"]
    unknown = [name for name in members if not cluster.record.node(name).joined]
    return replace(cluster, record=(yield _build_joined_update(unknown))) if unknown else cluster


def mark_nodes_joined(cluster: Cluster, nodes: Sequence[Node]) -> PhaseRun:
    names = [node.name for node in nodes]
    record = yield _build_joined_update(names)
    return replace(cluster, record=record, changed=cluster.changed | frozenset(names))


def _build_joined_update(names: Sequence[str]) -> UpdateRecord:
    return UpdateRecord(change=lambda record: record.with_nodes({name: {"joined": True} for name in names}))


def evict_predecessor(distribution: Distribution, server: Node, node: Node, cluster: Cluster) -> PhaseRun:
    """Remove a node's old entry from Kubernetes and etcd if the node had joined before but no longer has its data."""
    lost = cluster.record.node(node.name).joined and cluster.fact(node.name).get("kube.state") == "none"
    if lost:
        if node.is_control_plane:
            yield from guard_and_snapshot(distribution, server, [node.name], cluster)
        yield from drain_if_alive(distribution, server, node.name, cluster)
        yield Each(
            title=f"remove the lost member {node.name}",
            scripts={server.name: distribution.evict(server, node.name, cluster)},
        )
    return cluster


def _choose_first_server(distribution: Distribution, cluster: Cluster, newest_backup: Callable[[], str]) -> Node:
    """Choose the node on which to create a new cluster. Refuses if an earlier cluster existed, whose data would be lost."""
    members = [node.name for node in cluster.control_plane if cluster.record.node(node.name).joined]
    if not members:
        return cluster.control_plane[0]
    if stopped := [name for name in members if not cluster.node(name).machine.running]:  # Only a dry run leaves machines stopped.
        raise KubernetesError(
            "kubernetes/no-server",
            f"cannot plan while the control plane of {cluster.spec.name} is stopped: {', '.join(stopped)}",
            detail="a plan starts no machine; their data is kept",
            hint="sloth status",
        )
    broken = [name for name in members if cluster.fact(name).get("kube.state") == "broken"]
    lines = [f"{name}: {'broken' if name in broken else 'its data is gone'}" for name in members]
    hint = f"sloth ssh {broken[0]} -- journalctl -u {distribution.kubelet_unit('control-plane')} -n 50" if broken else ""
    raise explain_lost_control_plane(cluster.spec.name, lines, newest_backup(), hint)


def explain_lost_control_plane(cluster: str, lines: Sequence[str], backup: str, hint: str = "") -> KubernetesError:
    return KubernetesError(
        "kubernetes/control-plane-lost",
        f"{cluster} has no working control-plane node",
        detail="\n".join([*lines, f"newest backup: {backup or 'none that can be used'}"]),
        hint=hint or ("sloth backup restore" if backup else "sloth backup list"),
    )


def build_facts_after_join(cluster: Cluster, nodes: Sequence[Node]) -> dict[str, Facts]:
    """Return the cluster's facts, updated for nodes that have joined since the inspection."""
    known = {node.name: cluster.fact(node.name) for node in nodes}
    return {**cluster.facts, **{name: replace(x, values={**x.values, "kube.state": "joined"}) for name, x in known.items()}}
