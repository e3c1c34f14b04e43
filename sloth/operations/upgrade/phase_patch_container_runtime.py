"""Phase: install patches of containerd and runc while Kubernetes keeps its version."""

from __future__ import annotations

from dataclasses import dataclass

from sloth.contracts.distribution import Distribution
from sloth.model.cluster_run_snapshot import Cluster
from sloth.model.node_step_types import script_from_steps
from sloth.model.phase_and_request_types import Each, PhaseRun, Say
from sloth.operations.upgrade.phase_inspect import require_kubectl, require_working_server
from sloth.phases.fetch_running_etcd_version import record_component_versions
from sloth.phases.kubernetes.etcd_quorum_guard import find_other_server, guard_restart
from sloth.phases.nodes.rolling.health_gate import wait_for_healthy_nodes
from sloth.phases.prepare_hosts_for_kubernetes import build_prepare_scripts, mark_prepared


@dataclass(frozen=True)
class PatchRuntime:
    """A phase that patches containerd and runc on one node at a time, workers first.

    Pods keep running while containerd restarts, so no node is drained.
    """

    distribution: Distribution
    title: str = "Patch the container runtime"

    def run(self, cluster: Cluster) -> PhaseRun:
        """Patch and check each node. Stops at the first node that is not healthy afterwards."""
        for node in (*cluster.answering_workers, *cluster.answering_control_plane):
            recorded = cluster.record.node(node.name)
            if recorded.missed or not recorded.joined:  # it may need a drain or a join first
                yield Say(text=f"{node.name} is behind the others, and gets the patch from `sloth up`", warning=True)
                continue
            if scripts := build_prepare_scripts(self.distribution, [node], cluster):
                if node.is_control_plane:
                    other = find_other_server(node, cluster)
                    yield from guard_restart(self.distribution, cluster, other, node, then="sloth upgrade apply")
                yield Each(title=f"patch {node.name}", scripts=scripts)
                cluster = mark_prepared(self.distribution, node, cluster)
            # Also for a node that has the patch: an earlier run may have stopped at it.
            gate = wait_for_healthy_nodes(require_kubectl(self.distribution), [node.name], cluster.version)
            yield Each(title=f"check {node.name}", scripts={require_working_server(cluster).name: script_from_steps(gate)})
        # Recorded last: until then the same command continues, and `up` puts the former patches back.
        return (yield from record_component_versions(cluster.with_waiting("its container runtime", cluster.silent_members)))
