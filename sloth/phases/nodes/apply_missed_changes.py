"""Applies the changes that nodes missed while they were unreachable, as recorded in the state. These phases are part of `up`.

The state has a marker for each change that a node missed. A marker is deleted only after the change is applied, and every change
is safe to repeat, so the next run resumes an interrupted run.
"""

from __future__ import annotations

from collections.abc import Collection, Generator, Iterable, Sequence
from dataclasses import dataclass, replace
from functools import partial
from typing import Any

from sloth.certificates.renew_control_plane_phase import RenewCertificates
from sloth.certificates.renew_pod_tokens_on_node import renew_pod_tokens
from sloth.contracts.distribution import Distribution
from sloth.contracts.distribution_backup_protocol import require_backups
from sloth.contracts.lifecycle import Recognizes
from sloth.mesh.interface_name_and_paths import layout_of
from sloth.model import missed_changes
from sloth.model.cluster_run_snapshot import Cluster
from sloth.model.node import Node
from sloth.model.node_step_types import script_from_steps
from sloth.model.phase_and_request_types import Each, PhaseRequest, PhaseRun, UpdateRecord
from sloth.phases.find_control_plane_node import find_working_server, get_kubectl_command, require_working_server
from sloth.phases.hosts.copy_images_to_new_nodes import catch_up_images
from sloth.phases.injected_tools import Tools
from sloth.phases.mesh.key import new_key_step, without_mesh_stamp
from sloth.phases.nodes.upgrade_node import CORDON_REASON, upgrade_node
from sloth.phases.prepare_hosts_for_kubernetes import mark_prepared
from sloth.phases.rotate_ssh_keys import remove_old_keys
from sloth.phases.unreachable import postpone_until_servers_return


@dataclass(frozen=True)
class AdmitReturned:
    """A phase that does the work that must be finished before a returning node is let back into the mesh."""

    distribution: Distribution
    title: str = "Prepare returned nodes"

    def run(self, cluster: Cluster) -> PhaseRun:
        """Move a returning node's outdated etcd data aside, so that the node joins etcd as a new member.

        A node that missed a rotation of the mesh keys also generates a new mesh key.
        """
        stale = _find_nodes_that_missed(cluster, missed_changes.ETCD_DATA)
        cluster = yield from _reset_nodes(self.distribution, stale, cluster)
        cluster = yield from _clear_missed_markers(cluster, stale, [missed_changes.ETCD_DATA])
        for node in _find_nodes_that_missed(cluster, missed_changes.MESH_KEY):
            if cluster.fact(node.name).get("mesh.public_key"):  # a new machine gets a fresh key anyway
                script = script_from_steps(new_key_step(layout_of(cluster.record)))
                yield Each(title=f"generate a new mesh key on {node.name}", scripts={node.name: script})
                cluster = without_mesh_stamp(cluster, node.name)
        return cluster


@dataclass(frozen=True)
class CatchUp:
    """A phase that applies the remaining missed changes after the mesh is up.

    A node that has not joined has missed nothing, because it joins with the cluster's current settings.
    """

    tools: Tools
    title: str = "Catch up returned nodes"

    def run(self, cluster: Cluster) -> PhaseRun:
        """Apply the missed changes. No node is contacted unless a reachable node has missed something."""
        cluster = yield from remove_old_keys(
            _find_nodes_that_missed(cluster, missed_changes.SSH_KEY), cluster, self.tools.login_for
        )
        cluster = yield from _clear_missed_markers(
            cluster, _find_nodes_that_missed(cluster, missed_changes.MESH_KEY), [missed_changes.MESH_KEY]
        )
        if find_working_server(cluster) is None:
            return cluster
        # Handle a missed restore first, because the other tasks need a node that the control plane knows.
        tasks = (
            (missed_changes.RESTORE, self._rejoin_workers),
            (missed_changes.POD_TOKENS, self._renew_tokens),
            (missed_changes.UPGRADE, self._upgrade_workers),
        )
        for what, work in tasks:
            nodes = _find_nodes_that_missed(cluster, what)
            cluster = yield from work(_select_joined_nodes(nodes, cluster), cluster)
            cluster = yield from _clear_missed_markers(cluster, nodes, [what])
        cluster = yield from self._renew_certificates(cluster)
        for node in _list_changeable_nodes(cluster):
            cluster = yield from self._load_images(node, cluster)
        return cluster

    def _rejoin_workers(self, workers: Sequence[Node], cluster: Cluster) -> PhaseRun:
        """Rejoin the workers that missed a restore, which stops their pods that are not in the restored data.

        A worker that the restored control plane does not trust is reset instead, and a later phase joins it again.
        """
        if not workers:
            return cluster
        distribution = self.tools.distribution
        strangers = yield from find_untrusted_workers(distribution, require_working_server(cluster), workers, cluster)
        cluster = yield from _reset_nodes(distribution, strangers, cluster)
        scripts = {node.name: require_backups(distribution).revive(node, cluster) for node in workers if node not in strangers}
        yield Each(title="rejoin the restored cluster", scripts=scripts)
        return replace(cluster, changed=cluster.changed | frozenset(scripts))

    def _renew_tokens(self, workers: Sequence[Node], cluster: Cluster) -> PhaseRun:
        """Renew the tokens of the workers' pods. Do not wait for restarted pods, because some may need a later phase to work."""
        for node in workers:
            cluster = yield from renew_pod_tokens(
                self.tools.distribution, node, require_working_server(cluster), cluster, waits=False
            )
        return cluster

    def _upgrade_workers(self, workers: Sequence[Node], cluster: Cluster) -> PhaseRun:
        """Upgrade the workers one at a time.

        Failing workloads do not block the upgrade, because sloth does not know how many were failing before the node returned.
        """
        distribution = self.tools.distribution
        for node in workers:
            from sloth.phases.nodes.rolling.batch import RollingBatch
            from sloth.phases.nodes.rolling.health_gate import wait_for_healthy_workloads

            own = cluster.at(node.name)
            any_state = wait_for_healthy_workloads(get_kubectl_command(distribution), failing=1, total=1)
            batch = RollingBatch(
                distribution,
                require_working_server(cluster),
                why=CORDON_REASON,
                resume="sloth up",
                workloads=any_state,
                version=own.version,
            )
            work = {node.name: upgrade_node(distribution, node, own)}
            cluster = mark_prepared(distribution, node, (yield from batch.take(cluster, work, f"upgrade {node.name}")))
        return cluster

    def _renew_certificates(self, cluster: Cluster) -> PhaseRun:
        nodes = _find_nodes_that_missed(cluster, missed_changes.CERTIFICATES)
        if cluster.silent_servers:  # no other control-plane node may restart while one is unreachable
            for node in _select_joined_nodes([node for node in nodes if node.is_control_plane], cluster):
                cluster = postpone_until_servers_return(cluster, f"the renewal of the certificates of {node.name}")
                nodes.remove(node)
        if members := _select_joined_nodes(nodes, cluster):
            cluster = yield from RenewCertificates(self.tools.distribution).renew(members, cluster)
        return (yield from _clear_missed_markers(cluster, nodes, [missed_changes.CERTIFICATES]))

    def _load_images(self, node: Node, cluster: Cluster) -> PhaseRun:
        images = missed_changes.get_missed_images(cluster.record, node.name)
        if not images:
            return cluster
        if _select_joined_nodes([node], cluster):
            yield from catch_up_images(self.tools.distribution, self.tools.kept_images(), node.name, images, cluster)
            cluster = replace(cluster, changed=cluster.changed | {node.name})
        return (yield from _clear_missed_markers(cluster, [node], [missed_changes.IMAGE + image for image in images]))


def record_missed_change(cluster: Cluster, what: str, value: str = "", names: Iterable[str] | None = None) -> PhaseRun:
    """Record that the given nodes, or by default all unreachable nodes, have missed a change."""
    away = list(cluster.silent_members if names is None else names)
    if not away:
        return cluster
    record = yield UpdateRecord(change=lambda record: missed_changes.add_missed_change(record, away, what, value))
    return replace(cluster, record=record)


def find_untrusted_workers(
    distribution: Distribution, server: Node, workers: Sequence[Node], cluster: Cluster
) -> Generator[PhaseRequest, Any, list[Node]]:
    """Return the workers that the restored control plane does not trust."""
    if not workers or not isinstance(distribution, Recognizes):
        return []
    made = yield Each(title="create a join token", scripts={server.name: distribution.join_info(server, cluster)})
    scripts = {node.name: distribution.belongs(node, cluster, made[server.name]) for node in workers}
    known = yield Each(title="check which workers the cluster trusts", scripts=scripts)
    return [node for node in workers if not known[node.name]]


def _find_nodes_that_missed(cluster: Cluster, what: str) -> list[Node]:
    return [node for node in _list_changeable_nodes(cluster) if what in cluster.record.node(node.name).missed]


def _list_changeable_nodes(cluster: Cluster) -> list[Node]:
    """List the nodes that this run may change."""
    return [node for node in cluster.answering if not cluster.fact(node.name).is_untouched]


def _select_joined_nodes(nodes: Sequence[Node], cluster: Cluster) -> list[Node]:
    return [node for node in nodes if cluster.fact(node.name).get("kube.state") == "joined"]


def _reset_nodes(distribution: Distribution, nodes: Sequence[Node], cluster: Cluster) -> PhaseRun:
    """Stop Kubernetes and its pods on these nodes, and move their data and credentials aside. Later phases rejoin the nodes."""
    if not nodes:
        return cluster
    saves = require_backups(distribution)
    yield Each(
        title="move the data from before the restore aside", scripts={node.name: saves.halt(node, cluster) for node in nodes}
    )
    facts = {node.name: missed_changes.strip_kubernetes_facts(cluster.fact(node.name)) for node in nodes}
    return replace(cluster, facts={**cluster.facts, **facts}, changed=cluster.changed | frozenset(facts))


def _clear_missed_markers(cluster: Cluster, nodes: Sequence[Node], done: Collection[str]) -> PhaseRun:
    if not nodes:
        return cluster
    change = partial(missed_changes.clear_missed_changes, names=[node.name for node in nodes], done=done)
    return replace(cluster, record=(yield UpdateRecord(change=change)))
