"""Installs sloth's packet filter on the cloud machines that need one.

A machine needs the filter if it has a cloud identity, or if the cloud does not filter the traffic from its neighbours. The filter
is never removed, because a machine keeps its network and identity.
"""

from __future__ import annotations

from collections.abc import Generator, Sequence
from typing import Any

from sloth.clouds.track_machine_cloud_identity import IDENTITY, find_cloud
from sloth.model.cluster_run_snapshot import Cluster
from sloth.model.node import Node
from sloth.model.node_step_types import Put, Step, script_from_steps
from sloth.model.phase_and_request_types import Each, PhaseRequest
from sloth.node_setup.cloud_packet_filter import (
    install_filter_steps,
    render_credential_block_chain,
    render_private_network_chains,
    ssh_lockout_check_step,
)
from sloth.phases.completion_marker import digest_steps, with_stamp

STAMP = "filter"


def install_filters(nodes: Sequence[Node], cluster: Cluster) -> Generator[PhaseRequest, Any, None]:
    """Install the filters before the nodes are prepared. The mesh phase has already installed nftables."""
    if scripts := {node.name: script_from_steps(steps) for node in nodes if (steps := cloud_filter_steps(node, cluster))}:
        yield Each(title="install the packet filter", scripts=scripts)


def cloud_filter_steps(node: Node, cluster: Cluster) -> list[Step]:
    """List the steps that bring the node's filter up to date."""
    spec, provider = cluster.spec, node.lease.provider
    cloud = find_cloud(provider)
    if cloud is None:
        return []
    placement = cluster.record.placements(provider).get(node.name, {})
    chains = [render_credential_block_chain(cloud.token_addresses)] if placement.get(IDENTITY) else []
    guards = []
    if cloud.has_unfiltered_neighbours(spec):
        chains.append(render_private_network_chains(spec, cloud.cidr(spec), cloud.balancer_subnet(spec)))
        guards = [] if placement.get("public", True) else [ssh_lockout_check_step(spec)]
    if not chains:
        return []
    steps = install_filter_steps(chains)
    fact = cluster.fact(node.name)
    if fact.stamped(STAMP, digest_steps(steps)) and fact.get("filter") != "lost":
        return []
    return [*guards, *with_stamp(STAMP, steps, [step.path for step in steps if isinstance(step, Put)])]
