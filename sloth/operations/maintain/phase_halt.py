"""Defines the phase that repeats the health check of a failed batch."""

from __future__ import annotations

from collections.abc import Iterator
from dataclasses import dataclass, replace

from sloth.contracts.distribution import Distribution
from sloth.errors import Interrupted, SlothError
from sloth.model.cluster import Cluster
from sloth.model.phase import Each, PhaseRun
from sloth.model.step import Script, run_steps
from sloth.model.words import printable
from sloth.operations.upgrade.phase_nodes import wait_for_workloads
from sloth.phases.release import release_ready
from sloth.phases.rolling.gate import nodes_are_well, workloads_are_well
from sloth.phases.rolling.overview import Overview, query_overview
from sloth.phases.rolling.turn import ask_etcd
from sloth.phases.server import kubectl_of, server_of
from sloth.phases.upgrade_node import HOLDS

_SECONDS = 20.0  # the next run checks again
_MOST_NAMED = 5


@dataclass
class RepeatCheck:
    """Uncordon the Ready nodes of the unfinished job, and run the health checks. `awaited` receives the failed conditions."""

    distribution: Distribution
    awaited: str = ""
    title: str = "Repeat the check"

    def run(self, cluster: Cluster) -> PhaseRun:
        """Run the checks on a control-plane node. Raises SlothError if the API cannot be queried."""
        server = server_of(cluster).name
        answers = yield Each(title=self.title, scripts={server: self._check(cluster)})
        self.awaited = printable(answers[server])
        return cluster

    def _check(self, cluster: Cluster) -> Script[str]:
        kubectl, update = kubectl_of(self.distribution), cluster.record.update
        why = update.note if update else HOLDS
        before = yield from query_overview(kubectl, (), why)
        yield from release_ready([name for name, node in before.nodes.items() if node.drained], cluster, kubectl, why)
        nodes = nodes_are_well(kubectl, [lease.name for lease in cluster.record.leases], "", ask_etcd(self.distribution, cluster))
        workloads = wait_for_workloads(self.distribution, cluster)
        if update:
            workloads = workloads_are_well(kubectl, update.failing, update.workloads)
        checks = {"etcd or a pod of kube-system is not ready": nodes, "the workloads have not recovered": workloads}
        for failure, wait in checks.items():
            try:
                yield from run_steps([replace(wait, timeout=_SECONDS)])
            except Interrupted:
                raise
            except SlothError:
                seen = yield from query_overview(kubectl, (), why)
                absent = list(_list_absent(cluster, seen))
                causes = absent or ([failure] if wait is nodes or not seen.failing else [])
                return _join([*causes, *_list_failing(seen)])
        return "; ".join(_list_absent(cluster, before))  # Kubernetes shows a lost node as Ready for 50 s


def _list_absent(cluster: Cluster, seen: Overview) -> Iterator[str]:
    for name in (lease.name for lease in cluster.record.leases):
        if not cluster.answers(name):
            yield f"{name} is unreachable"
        elif name not in seen.nodes or not seen.nodes[name].ready:
            yield f"{name} is not Ready"


def _list_failing(seen: Overview) -> Iterator[str]:
    for each in sorted((each for each in seen.workloads if each.failing), key=lambda each: each.ready):
        yield f"{each.name} has {each.ready} of {each.wanted} pods ready" if each.ready else f"{each.name} is down"


def _join(causes: list[str]) -> str:
    more = [f"{len(causes) - _MOST_NAMED} more"] if len(causes) > _MOST_NAMED else []
    return "; ".join([*causes[:_MOST_NAMED], *more])
