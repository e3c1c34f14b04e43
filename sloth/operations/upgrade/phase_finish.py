"""Phase: check the cluster, and update the recorded version if every node that answers is upgraded and healthy."""

from __future__ import annotations

from dataclasses import dataclass, replace

from sloth.contracts.distribution import Distribution
from sloth.errors import KubernetesError
from sloth.model.cluster_run_snapshot import Cluster
from sloth.model.missed_changes import UPGRADE, add_missed_change, clear_missed_changes
from sloth.model.node_step_types import Script
from sloth.model.phase_and_request_types import Each, PhaseRun, UpdateRecord
from sloth.model.saved_cluster_state import Record
from sloth.operations.upgrade.checks import list_unfinished_work
from sloth.operations.upgrade.halt_on_failure import RESUME, halt_on_failure
from sloth.operations.upgrade.phase_inspect import parse_node_response, query_cluster_state, require_working_server
from sloth.operations.upgrade.phase_nodes import wait_for_workloads
from sloth.phases.nodes.rolling.halt_on_failure import wrap_request
from sloth.phases.nodes.rolling.health_gate import with_timeout
from sloth.phases.nodes.rolling.preflight_checks import map_server_addresses


@dataclass(frozen=True)
class FinishUpgrade:
    """A phase that verifies the upgrade and saves the new version. No other code changes the version in the state."""

    distribution: Distribution
    title: str = "Check after the upgrade"

    def run(self, cluster: Cluster) -> PhaseRun:
        """Check all nodes and workloads, then save the new version.

        Raises KubernetesError `upgrade/unfinished` with the missing parts, and `upgrade/halted` if workloads do not recover.
        """
        server = require_working_server(cluster)
        stopping = halt_on_failure("the cluster has problems", cluster)
        answers = yield from stopping(
            wrap_request(Each(title=self.title, scripts={server.name: self._read_final_state(cluster)}))
        )
        seen = parse_node_response(answers[server.name], server.name)
        present = {name: address for name, address in map_server_addresses(cluster).items() if cluster.answers(name)}
        behind = [name for name in cluster.silent_members if list_unfinished_work(seen, {name: ""}, cluster.version)]
        missing = list_unfinished_work(seen, present, cluster.version)
        if missing:
            raise KubernetesError(
                "upgrade/unfinished",
                f"the upgrade to {cluster.version} is not complete: {missing[0]}",
                detail="\n".join(missing),
                hint=RESUME,
            )

        def change(record: Record) -> Record:
            record = clear_missed_changes(add_missed_change(record, behind, UPGRADE), present, [UPGRADE])
            return replace(record, kubernetes_version=cluster.version, upgrade={})

        return replace(cluster, record=(yield UpdateRecord(change=change)))

    def _read_final_state(self, cluster: Cluster) -> Script[str]:
        yield with_timeout(wait_for_workloads(self.distribution, cluster), cluster.spec)
        return (yield from query_cluster_state(self.distribution, cluster))
