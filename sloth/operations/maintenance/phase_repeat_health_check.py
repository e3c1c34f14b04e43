"""Defines the phase that repeats the health check of a failed batch."""

from __future__ import annotations

from collections.abc import Iterator
from dataclasses import dataclass, replace

from sloth.contracts.distribution import Distribution
from sloth.errors import Interrupted, SlothError
from sloth.model.cluster_run_snapshot import Cluster
from sloth.model.node_step_types import Script, run_steps
from sloth.model.phase_and_request_types import Each, PhaseRun
from sloth.model.text_formatting import make_printable
from sloth.operations.upgrade.phase_nodes import wait_for_workloads
from sloth.phases.find_control_plane_node import get_kubectl_command, require_working_server
from sloth.phases.nodes.rolling.batch import build_etcd_health_command
from sloth.phases.nodes.rolling.health_gate import wait_for_healthy_nodes, wait_for_healthy_workloads
from sloth.phases.nodes.rolling.read_cluster_status import Overview, query_overview
from sloth.phases.nodes.uncordon import uncordon_ready_nodes
from sloth.phases.nodes.upgrade_node import CORDON_REASON

_CHECK_TIMEOUT = 20.0  # the next run checks again
_MAX_CAUSES_SHOWN = 5


@dataclass
class RepeatCheck:
    """Uncordon the Ready nodes of the unfinished job, and run the health checks. `awaited` receives the failed conditions."""

    distribution: Distribution
    awaited: str = ""
    title: str = "Repeat the check"

    def run(self, cluster: Cluster) -> PhaseRun:
        """Run the checks on a control-plane node. Raises SlothError if the API cannot be queried."""
        server = require_working_server(cluster).name
        answers = yield Each(title=self.title, scripts={server: self._run_health_checks(cluster)})
        self.awaited = make_printable(answers[server])
        return cluster

    def _run_health_checks(self, cluster: Cluster) -> Script[str]:
        kubectl, update = get_kubectl_command(self.distribution), cluster.record.update
        why = update.note if update else CORDON_REASON
        before = yield from query_overview(kubectl, (), why)
        yield from uncordon_ready_nodes([name for name, node in before.nodes.items() if node.drained], cluster, kubectl, why)
        nodes = wait_for_healthy_nodes(
            kubectl, [lease.name for lease in cluster.record.leases], "", build_etcd_health_command(self.distribution, cluster)
        )
        workloads = wait_for_workloads(self.distribution, cluster)
        if update:
            workloads = wait_for_healthy_workloads(kubectl, update.failing, update.workloads)
        checks = {"etcd or a pod of kube-system is not ready": nodes, "the workloads have not recovered": workloads}
        for failure, wait in checks.items():
            try:
                yield from run_steps([replace(wait, timeout=_CHECK_TIMEOUT)])
            except Interrupted:
                raise
            except SlothError:
                seen = yield from query_overview(kubectl, (), why)
                absent = list(_list_unavailable_nodes(cluster, seen))
                causes = absent or ([failure] if wait is nodes or not seen.failing else [])
                return _join_causes([*causes, *_list_failing_workloads(seen)])
        return "; ".join(_list_unavailable_nodes(cluster, before))  # Kubernetes shows a lost node as Ready for 50 s


def _list_unavailable_nodes(cluster: Cluster, seen: Overview) -> Iterator[str]:
    for name in (lease.name for lease in cluster.record.leases):
        if not cluster.answers(name):
            yield f"{name} is unreachable"
        elif name not in seen.nodes or not seen.nodes[name].ready:
            yield f"{name} is not Ready"


def _list_failing_workloads(seen: Overview) -> Iterator[str]:
    for each in sorted((each for each in seen.workloads if each.failing), key=lambda each: each.ready):
        yield f"{each.name} has {each.ready} of {each.wanted} pods ready" if each.ready else f"{each.name} is down"


def _join_causes(causes: list[str]) -> str:
    more = [f"{len(causes) - _MAX_CAUSES_SHOWN} more"] if len(causes) > _MAX_CAUSES_SHOWN else []
    return "; ".join([*causes[:_MAX_CAUSES_SHOWN], *more])
