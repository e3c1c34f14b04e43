"""Phase: prepare every host for Kubernetes, except those with a current stamp."""

from __future__ import annotations

from dataclasses import dataclass, replace

from sloth.contracts.distribution import Distribution
from sloth.model.cluster import Cluster
from sloth.model.phase import Each, PhaseRun
from sloth.model.step import Put, Step, Upload, once
from sloth.phases.architectures import recorded
from sloth.phases.stamp import digest, stamped

STAMP = "prepare"


@dataclass(frozen=True)
class Prepare:
    """Runtime, binaries, images, kubelet unit and load balancer, on all nodes in parallel, one round trip each."""

    distribution: Distribution
    title: str = "Prepare hosts"

    def run(self, cluster: Cluster) -> PhaseRun:
        """Run the distribution's preparation on nodes whose stamp is outdated."""
        cluster = yield from recorded(cluster)
        scripts = {}
        for node in cluster.nodes:
            steps = list(self.distribution.prepare(node, cluster.at(node.name)))
            if not cluster.fact(node.name).stamped(STAMP, digest(steps)):
                scripts[node.name] = once(stamped(STAMP, steps, managed_paths(steps)))
        yield Each(title=self.title, scripts=scripts)
        return replace(cluster, changed=cluster.changed | frozenset(scripts))


def managed_paths(steps: list[Step]) -> list[str]:
    """Files whose manual changes the stamp must detect."""
    return [step.path for step in steps if isinstance(step, Put) or (isinstance(step, Upload) and not step.have)]
