"""Has the cluster's CA sign the certificates that kubelets present to the API server and to metrics-server.

No private key leaves its node, and no node chooses the names in its certificate. A control-plane node signs a node's public key
for the name and address that sloth allocated to that node.
"""

from __future__ import annotations

from collections.abc import Callable, Generator, Sequence
from dataclasses import dataclass, replace
from typing import Any

from sloth.certificates.check_node_clocks import CLOCK_LIMIT, require_issuer_clocks
from sloth.certificates.distribution_protocols import RenewsKubeletLogins, SignsKubelets
from sloth.contracts.distribution import Distribution
from sloth.model.cluster_run_snapshot import Cluster
from sloth.model.node import Node
from sloth.model.node_step_types import Script, Step, run_step, run_steps, script_from_steps
from sloth.model.phase_and_request_types import Each, PhaseRequest, PhaseRun

SIGNED = "kube.serving"  # fact: the kubelet's certificate is of this cluster's authority, and good for another month


def sign_missing_certificates(distribution: Distribution, members: Sequence[Node], cluster: Cluster) -> PhaseRun:
    """Sign a kubelet certificate for each of `members` that has none, or whose certificate expires soon.

    Costs nothing if there is no such node.
    """
    nodes = [node for node in members if not cluster.fact(node.name).get(SIGNED)]
    return (yield from sign_kubelet_certificates(distribution, nodes, cluster))


def sign_kubelet_certificates(distribution: Distribution, nodes: Sequence[Node], cluster: Cluster) -> PhaseRun:
    """Sign and install the kubelets' serving certificates, in three round trips for any number of nodes. No kubelet restarts."""
    if not isinstance(distribution, SignsKubelets) or not cluster.record.hardening:
        return cluster
    nodes = [node for node in nodes if distribution.needs_signing(node, cluster)]
    if not (
        yield from _sign_and_install(
            nodes, cluster, distribution.kubelet_key(), distribution.sign_kubelet, distribution.install_kubelet
        )
    ):
        return cluster
    facts = {x.name: replace(cluster.fact(x.name), values={**cluster.fact(x.name).values, SIGNED: "signed"}) for x in nodes}
    return replace(cluster, facts={**cluster.facts, **facts}, changed=cluster.changed | set(facts))


def _sign_and_install(
    nodes: Sequence[Node],
    cluster: Cluster,
    ask: Step,
    sign: Callable[[Node, str], Step],
    install: Callable[[Node, str], list[Step]],
) -> Generator[PhaseRequest, Any, bool]:
    """Give each node a certificate for its key. Return False if there is no node, or no control-plane node to sign."""
    servers = [node for node in cluster.control_plane if cluster.fact(node.name).get("kube.state") == "joined"]
    if not nodes or not servers:
        return False
    # A certificate is valid from the signer's time, so the API servers would refuse one from a clock that is ahead.
    signer = min(servers, key=lambda node: max(abs(cluster.fact(node.name).clock_offset), CLOCK_LIMIT))
    if cluster.fact(signer.name).clock_offset > 0:
        require_issuer_clocks([signer], cluster)
    keys = yield Each(title="read the kubelets' public keys", scripts={node.name: _read_step_output(ask) for node in nodes})
    steps = [sign(node, keys[node.name]) for node in nodes]
    signed = yield Each(title="sign the kubelets' certificates", scripts={signer.name: run_steps(steps)})
    scripts = {node.name: script_from_steps(install(node, got.out)) for node, got in zip(nodes, signed[signer.name], strict=True)}
    yield Each(title="install the kubelets' certificates", scripts=scripts)
    return True


def _read_step_output(ask: Step) -> Script[str]:
    return (yield from run_step(ask)).out


@dataclass(frozen=True)
class RenewKubelets:
    """A phase that signs a new kubelet certificate for every reachable node of the cluster."""

    distribution: Distribution
    nodes: Sequence[str] = ()  # only these; none given = all
    title: str = "Renew the kubelets' certificates"

    def run(self, cluster: Cluster) -> PhaseRun:
        members = [node for node in cluster.nodes if cluster.fact(node.name).get("kube.state") == "joined"]
        chosen = [node for node in members if not self.nodes or node.name in self.nodes]
        return (yield from sign_kubelet_certificates(self.distribution, chosen, cluster))


@dataclass(frozen=True)
class RenewKubeletLogins:
    """A phase that renews expired kubelet client certificates. It needs no API server, which the expiry may have brought down."""

    distribution: Distribution
    nodes: Sequence[str]
    title: str = "Renew the kubelets' client certificates"

    def run(self, cluster: Cluster) -> PhaseRun:
        plugin, nodes = self.distribution, [node for node in cluster.nodes if node.name in self.nodes]
        if isinstance(plugin, RenewsKubeletLogins):
            yield from _sign_and_install(
                nodes, cluster, plugin.kubelet_login_key(), plugin.sign_kubelet_login, plugin.install_kubelet_login
            )
        return replace(cluster, changed=cluster.changed | set(self.nodes))
