"""Applies changed settings to the running control-plane nodes, one at a time.

New nodes start with the new settings. `Prepare` copies the changes to every node, and this phase applies them after the joins, so
that a lost member is replaced before another member restarts.
"""

from __future__ import annotations

from dataclasses import dataclass, replace

from sloth.contracts.distribution import Distribution
from sloth.contracts.lifecycle import Reconfigures
from sloth.model.cluster_run_snapshot import Cluster
from sloth.model.node_inspection_facts import Facts
from sloth.model.node_step_types import Ask, Script, run_step
from sloth.model.phase_and_request_types import Each, PhaseRun, Say
from sloth.phases.gather_node_facts import parse_inspection_facts
from sloth.phases.kubernetes.etcd_quorum_guard import find_other_server, guard_restart
from sloth.phases.unreachable import NEW_SETTINGS, postpone_until_servers_return


@dataclass(frozen=True)
class Settings:
    """A phase that restarts the control-plane nodes that use outdated settings. An upgrade applies the settings itself."""

    distribution: Distribution
    title: str = "Control plane settings"

    def run(self, cluster: Cluster) -> PhaseRun:
        """Apply the settings, checking the quorum before each restart. The run ends if a control plane fails to start."""
        distribution = self.distribution
        if not isinstance(distribution, Reconfigures) or cluster.record.upgrade:
            return cluster
        if cluster.record.authorities is not None:
            yield Say(text="a rotation of the CAs is not finished: sloth certs rotate --ca", warning=True)
        # A node that had no API server when it was inspected has since started with the settings from the spec.
        ran = [node for node in cluster.control_plane if cluster.fact(node.name).get("kube.api")]
        ran = [node for node in ran if node.name not in cluster.plan.later]  # these nodes have not received the new files
        # Query the changed nodes again, because earlier phases of this run may already have applied the settings.
        asks = {node.name: self._ask() for node in ran if node.name in cluster.changed}
        fresh: dict[str, Facts] = (yield Each(title="read its settings", scripts=asks)) if asks else {}
        seen = {name: {**cluster.fact(name).values, **facts.values} for name, facts in fresh.items()}
        for node in ran:
            facts = Facts(values=seen.get(node.name, cluster.fact(node.name).values))
            if distribution.settings_applied(facts, cluster):
                continue
            if cluster.silent_servers:
                return postpone_until_servers_return(cluster, NEW_SETTINGS)
            yield from guard_restart(distribution, cluster, find_other_server(node, cluster), node, then="sloth up")
            yield Each(title=f"configure {node.name}", scripts={node.name: distribution.apply_settings(node, cluster)})
            cluster = replace(cluster, changed=cluster.changed | {node.name})
        return cluster

    def _ask(self) -> Script[Facts]:
        result = yield from run_step(Ask(title="read the Kubernetes state", run=self.distribution.probe()))
        return parse_inspection_facts(result, 0.0)
