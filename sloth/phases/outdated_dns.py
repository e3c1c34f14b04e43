"""Restarts CoreDNS once, after sloth has added its DNS relay to nodes that sloth 0.4.0 or earlier set up."""

from __future__ import annotations

from dataclasses import dataclass, replace

from sloth.contracts.distribution import Distribution
from sloth.model.cluster import Cluster
from sloth.model.phase import Each, PhaseRun, Say
from sloth.model.step import Do, once
from sloth.node_setup.pod_dns import OUTDATED_FACT, OUTDATED_MARK, PROBE_RELAY
from sloth.phases.server import kubectl_of, working_server


@dataclass(frozen=True)
class RestartOutdatedDns:
    """A phase that gives CoreDNS new pods, because a pod keeps the upstream servers with which it was created."""

    distribution: Distribution
    title: str = "Cluster DNS"

    def run(self, cluster: Cluster) -> PhaseRun:
        """Start the rollout, and then remove the nodes' markers. `ClusterServices` waits for the rollout."""
        names = [node.name for node in cluster.answering if cluster.fact(node.name).get(OUTDATED_FACT)]
        server = working_server(cluster)
        if not names or server is None:
            return cluster
        # Test the relay first. If a firewall would keep new pods from reaching it, the running pods, which still work, are kept.
        yield Each(title=self.title, scripts={name: once([PROBE_RELAY]) for name in names})
        yield Say(text="CoreDNS restarts once, so that it follows the hosts' resolvers")
        rollout = f"{kubectl_of(self.distribution)} rollout restart deployment -n kube-system -l k8s-app=kube-dns"
        restart = Do(title="restart CoreDNS", run=rollout, hint="sloth up")
        yield Each(title=self.title, scripts={server.name: once([restart])})
        forget = Do(title="note that CoreDNS is current", run=f"rm -f {OUTDATED_MARK}")
        yield Each(title=self.title, scripts={name: once([forget]) for name in names})
        return replace(cluster, changed=cluster.changed | {server.name})
