"""Prepares every host for Kubernetes, skipping the hosts whose completion marker is up to date."""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import dataclass, replace

from sloth.contracts.distribution import Distribution
from sloth.contracts.lifecycle import JoinsTogether, WaitsForApi
from sloth.health import install_node_metrics_timer
from sloth.model.cluster_run_snapshot import Cluster
from sloth.model.node import Node
from sloth.model.node_inspection_facts import Facts
from sloth.model.node_step_types import Put, Script, Step, Upload, script_from_steps
from sloth.model.phase_and_request_types import Each, PhaseRun
from sloth.node_setup.install_metrics_recorder import FOLDER as HISTORY_FOLDER
from sloth.node_setup.install_metrics_recorder import history_steps
from sloth.node_setup.node_artifacts import with_images_on_all_nodes
from sloth.node_setup.track_and_undo_host_changes import add_paths_to_inventory
from sloth.node_setup.wait_for_data_disks import DISK_CHECK
from sloth.phases.completion_marker import FOLDER as STAMPS
from sloth.phases.completion_marker import digest_steps, is_stamped, with_stamp
from sloth.phases.fetch_running_etcd_version import record_component_versions
from sloth.phases.hosts.disk_space import require_disk_space
from sloth.phases.hosts.install_cloud_packet_filter import cloud_filter_steps
from sloth.phases.hosts.record_changes_for_undo import build_prepare_inventory_steps, warn_about_replaced_files
from sloth.phases.hosts.update_nat_rule import nat_steps
from sloth.phases.machines.fetch_artifacts_for_cpu_arch import record_architectures

STAMP = "prepare"
HISTORY_STAMP = "history"
METRICS_STAMP = "metrics"


@dataclass(frozen=True)
class Prepare:
    """A phase that installs the container runtime, binaries, images, kubelet unit and load balancer.

    All nodes are prepared in parallel, with one round trip each.
    """

    distribution: Distribution
    title: str = "Prepare hosts"
    # Set if the `ControlPlane` phase follows. If all nodes can start together, only the first control-plane node is prepared
    # here, and `ControlPlane` prepares the others while that node starts.
    founder_first: bool = False
    before_restore: bool = False  # set if a restore follows, which restarts all nodes

    def run(self, cluster: Cluster) -> PhaseRun:
        """Run the distribution's preparation on the nodes whose completion marker is outdated."""
        cluster = yield from record_architectures(cluster)
        cluster = yield from record_component_versions(cluster)
        only_founder = self.founder_first and can_start_together(self.distribution, cluster)
        nodes = cluster.control_plane[:1] if only_founder else cluster.answering
        is_damaged = any(cluster.fact(node.name).get("kube.api") != "ok" for node in cluster.answering_control_plane)
        is_damaged = is_damaged or bool(cluster.silent_servers)  # restarting another control-plane node would lose the quorum
        scripts = build_prepare_scripts(self.distribution, nodes, cluster, without_api=self.before_restore and is_damaged)
        require_disk_space([node for node in nodes if node.name in scripts], cluster)
        yield from warn_about_replaced_files(self.distribution, cluster)
        yield Each(title=self.title, scripts=scripts)
        return replace(cluster, changed=cluster.changed | frozenset(scripts))


def can_start_together(distribution: Distribution, cluster: Cluster) -> bool:
    """Return whether all nodes can start together.

    This requires hosts without data, because the leftovers of an earlier join must be cleared node by node.
    """
    bare = all(cluster.fact(node.name).get("kube.state") == "none" for node in cluster.nodes)
    return bare and isinstance(distribution, JoinsTogether) and distribution.joins_together(cluster)


def build_prepare_scripts(
    distribution: Distribution, nodes: Sequence[Node], cluster: Cluster, *, without_api: bool = False
) -> dict[str, Script[None]]:
    """Return a script for each node whose completion markers are outdated or whose preparation has been undone."""
    # The timers have their own completion markers, so that a node can get them without being prepared again. They share the
    # preparation's round trip.
    steps = {
        node.name: [
            *_build_pending_steps(distribution, node, cluster, without_api=without_api),
            *cloud_filter_steps(node, cluster),
            *nat_steps(node, cluster),
            *_build_history_steps(node, cluster),
            *_build_metrics_steps(distribution, node, cluster),
        ]
        for node in nodes
    }
    return {name: script_from_steps(each) for name, each in steps.items() if each}


def mark_prepared(distribution: Distribution, node: Node, cluster: Cluster) -> Cluster:
    """Mark a node as prepared after an earlier phase ran its preparation script, so that `Prepare` does not repeat it."""
    fact = cluster.fact(node.name)
    stamp = {f"stamp.{STAMP}": f"{digest_steps(_build_full_prepare_steps(distribution, node, cluster))} ok"}
    facts = {**cluster.facts, node.name: replace(fact, values={**fact.values, **stamp})}
    return replace(cluster, facts=facts, changed=cluster.changed | {node.name})


def _build_full_prepare_steps(distribution: Distribution, node: Node, cluster: Cluster) -> list[Step]:
    return with_inventory_steps(distribution, node, cluster, list(distribution.prepare(node, cluster.at(node.name))))


def _has_every_image(distribution: Distribution, node: Node, cluster: Cluster) -> bool:
    """Return whether the node was prepared with all images, including those that its taints make unnecessary.

    This is the case if the node had no taints at the time.
    """
    if not cluster.delivery.untainted_images:
        return False
    steps = list(distribution.prepare(node, with_images_on_all_nodes(cluster.at(node.name))))
    return is_stamped(cluster.fact(node.name), STAMP, with_inventory_steps(distribution, node, cluster, steps))


def with_inventory_steps(distribution: Distribution, node: Node, cluster: Cluster, steps: list[Step]) -> list[Step]:
    """Return the preparation steps that the completion marker covers.

    On an existing host, they include the inventory steps that let `down` undo the preparation.
    """
    # Check the disks before taking the inventory. Otherwise, another cluster's data on a disk that is mounted later would count
    # as this node's data.
    checks = [step for step in steps if step.title == DISK_CHECK]
    changes = [step for step in steps if step.title != DISK_CHECK]
    return [*checks, *build_prepare_inventory_steps(distribution, node, cluster.at(node.name), steps), *changes]


def _build_pending_steps(distribution: Distribution, node: Node, cluster: Cluster, *, without_api: bool) -> list[Step]:
    steps = _build_full_prepare_steps(distribution, node, cluster)
    fact = cluster.fact(node.name)
    is_prepared = is_stamped(fact, STAMP, steps) or _has_every_image(distribution, node, cluster)
    if is_prepared and not _has_drifted(fact):
        return []
    if without_api and fact.get("kube.state") == "joined" and isinstance(distribution, WaitsForApi):
        # Write no completion marker, because the next `up` must restart the node if the restore ends early.
        return with_inventory_steps(
            distribution, node, cluster, list(distribution.prepare_without_api(node, cluster.at(node.name)))
        )
    return with_stamp(STAMP, steps, list_managed_paths(steps))


def _build_history_steps(node: Node, cluster: Cluster) -> list[Step]:
    steps = history_steps()
    steps = [*add_paths_to_inventory("history", node, [HISTORY_FOLDER, *list_managed_paths(steps)]), *steps]
    fact = cluster.fact(node.name)
    is_current = is_stamped(fact, HISTORY_STAMP, steps) and fact.get("history") != "stopped"
    return [] if is_current else with_stamp(HISTORY_STAMP, steps, list_managed_paths(steps))


def _build_metrics_steps(distribution: Distribution, node: Node, cluster: Cluster) -> list[Step]:
    fact = cluster.fact(node.name)
    if not _has_monitoring(cluster):
        return (
            [install_node_metrics_timer.build_remove_step(f"{STAMPS}/{METRICS_STAMP}")]
            if fact.get(f"stamp.{METRICS_STAMP}")
            else []
        )
    from sloth.phases.collect_health_data import list_certificate_files

    steps = install_node_metrics_timer.build_install_steps(
        list_certificate_files(distribution), control_plane=node.is_control_plane
    )
    steps = [*add_paths_to_inventory("metrics", node, list_managed_paths(steps)), *steps]
    is_current = is_stamped(fact, METRICS_STAMP, steps) and fact.get("metrics") != "stopped"
    return [] if is_current else with_stamp(METRICS_STAMP, steps, list_managed_paths(steps))


def _has_monitoring(cluster: Cluster) -> bool:
    """Return whether the monitoring addon is enabled or installed. Deleting an addon from the spec does not uninstall it."""
    return install_node_metrics_timer.ADDON in {
        *cluster.record.addons,
        *(each.name for each in cluster.spec.addons if each.enabled),
    }


def _has_drifted(fact: Facts) -> bool:
    """Return whether a joined node's kernel settings or services have drifted. Completion markers cover only files."""
    stopped = any(state in ("inactive", "failed") for state in fact.below("unit.").values())
    return fact.get("kube.state") == "joined" and (stopped or bool(fact.below("drift.")))


def list_managed_paths(steps: list[Step]) -> list[str]:
    """List the files whose manual changes the completion marker must detect."""
    return [step.path for step in steps if isinstance(step, Put) or (isinstance(step, Upload) and not step.have)]
